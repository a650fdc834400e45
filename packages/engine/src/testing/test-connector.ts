import { type ClientConnection, CsError, type MemoryTransport, memoryTransport } from "@corosync/ipc";
import type { ServiceConnector, Session, SessionHandler } from "../client/service-connector.ts";
import { soleConnection } from "../client/service-connector.ts";
import type { ServiceEngine } from "../engine.ts";
import { engineHandler } from "./engine-handler.ts";

/**
 * Connects a service's client to an engine in the same process, for tests. A test can call `break` to simulate lost
 * connections.
 */
export class TestConnector implements ServiceConnector {
  #engine: ServiceEngine;
  #handled: (requestId: number | null) => void;
  #transport: MemoryTransport;
  #shared: Promise<ClientConnection> | null = null;
  #connections: ClientConnection[] = [];
  /** For each session, a function that reconnects it. */
  readonly #reopen = new Set<() => Promise<void>>();
  #breaking = false;

  /**
   * @param handled is called after each request that the engine has handled, and with null when a client has
   *   disconnected. Use it to deliver the engine's multicasts.
   */
  constructor(engine: ServiceEngine, handled: (requestId: number | null) => void = () => undefined) {
    this.#handled = handled;
    this.#engine = engine;
    this.#transport = this.#serve();
  }

  shared(): Promise<ClientConnection> {
    this.#shared ??= this.connect();
    return this.#shared.then((connection) => soleConnection(connection).shared());
  }

  async session(handler: SessionHandler, signal?: AbortSignal): Promise<Session> {
    const untilClosed: SessionHandler = {
      resume: (connection, closing) => handler.resume(connection, closing),
      ended: (error) => {
        // The session outlives a connection that `break` ends.
        if (!this.#breaking) handler.ended(error);
      },
    };
    const open = async () => {
      const connection = await this.connect();
      return soleConnection(connection).session(untilClosed, signal);
    };
    let session = await open();
    const reopen = async () => {
      handler.disconnected?.(new CsError("CS_ERR_LIBRARY", "connection lost"));
      session = await open();
      handler.reconnected?.();
    };
    this.#reopen.add(reopen);
    return {
      close: () => {
        this.#reopen.delete(reopen);
        return session.close();
      },
    };
  }

  /**
   * Breaks all connections, and resolves when all sessions have reconnected. New connections go to the engine of
   * `other`, which defaults to this connector.
   */
  async break(other: TestConnector = this): Promise<void> {
    const { server } = this.#transport;
    const lost = this.#connections;
    this.#connections = [];
    this.#shared = null;
    this.#engine = other.#engine;
    this.#handled = other.#handled;
    this.#transport = this.#serve();
    this.#breaking = true;
    await Promise.all([server.close(), ...lost.map(({ closed }) => closed)]);
    this.#breaking = false;
    for (const reopen of this.#reopen) await reopen();
  }

  /** Closes all connections permanently from the service's side. Sessions do not reconnect. */
  async close(): Promise<void> {
    await this.#transport.server.close();
  }

  /** Opens a connection that is not shared. */
  async connect(): Promise<ClientConnection> {
    const connection = await this.#transport.connect();
    this.#connections.push(connection);
    return connection;
  }

  #serve(): MemoryTransport {
    return memoryTransport(engineHandler(this.#engine, (requestId) => this.#handled(requestId)));
  }
}
