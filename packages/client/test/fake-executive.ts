import type { OpenConnection } from "@corosync/client/internal";
import { protocol } from "@corosync/cpg/internal";
import { responseHeader } from "@corosync/engine";
import { writeResponseHeader } from "@corosync/engine/internal";
import {
  type ConnectionHandler,
  CsError,
  type MemoryTransport,
  memoryTransport,
  type ServerConnection,
} from "@corosync/ipc";
import { ACCEPTED } from "@corosync/ipc/internal";

const EVENT_ID = 1;
const EVENT_BYTES = 28;

/**
 * An executive that dies and restarts on command. It answers each request with its run number (1 at first, 2 after a
 * restart, ...) in the field where local_get has the node id. `sendEvent` sends an event.
 */
export class FakeExecutive implements ConnectionHandler {
  /** Attempts to connect while it was down. */
  refused = 0;
  opened = 0;
  closed = 0;
  /** Errors to refuse the next clients with, as negative errnos. */
  readonly refusals: number[] = [];
  incarnation = 0;
  #transport: MemoryTransport | null = null;
  readonly #connections = new Set<ServerConnection>();
  readonly #waiting: (() => void)[] = [];

  /** @param names of the services that are served; all when it is left out */
  constructor(public names: readonly string[] | null = null) {
    this.start();
  }

  readonly open: OpenConnection = (service) => {
    const served = this.names === null || this.names.includes(service);
    if (this.#transport !== null && served) return this.#transport.connect();
    this.refused++;
    for (const wake of this.#waiting.splice(0)) wake();
    return Promise.reject(new CsError("CS_ERR_LIBRARY", `connect to ${service}`));
  };

  start(): void {
    this.incarnation++;
    this.#transport = memoryTransport(this);
  }

  async stop(): Promise<void> {
    const transport = this.#transport;
    this.#transport = null;
    await transport?.server.close();
  }

  /** Resolves after `count` more connection attempts have failed. */
  async attempts(count: number): Promise<void> {
    const target = this.refused + count;
    while (this.refused < target)
      await new Promise<void>((resolve) => {
        this.#waiting.push(resolve);
      });
  }

  /** Disconnects every client, or the newest `count`, but keeps running. */
  drop(count = Infinity): void {
    for (const connection of [...this.#connections].slice(-count)) connection.close("the test wants it");
  }

  sendEvent(number: number): void {
    for (const connection of this.#connections) {
      const event = connection.event(EVENT_BYTES);
      event.setI32(responseHeader.at.id, EVENT_ID);
      event.setI32(responseHeader.at.size, EVENT_BYTES);
      event.setU32(responseHeader.size, number);
    }
  }

  accept(): number {
    return this.refusals.shift() ?? ACCEPTED;
  }

  connectionOpened(connection: ServerConnection): void {
    this.opened++;
    this.#connections.add(connection);
  }

  connectionClosed(connection: ServerConnection): void {
    this.closed++;
    this.#connections.delete(connection);
  }

  request(connection: ServerConnection): "done" {
    const response = connection.respond(protocol.localGetResponse.size);
    writeResponseHeader(response, protocol.RESPONSE_ID.localGet, null);
    response.setU32(responseHeader.size, this.incarnation);
    return "done";
  }
}
