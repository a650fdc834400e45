import { type ClientConnection, CsError, type MemoryCarrier, memoryCarrier } from "@corosync/ipc";
import type { ServiceLink, Session, SessionHandler } from "../client/service-link.ts";
import { soleConnection } from "../client/sole-connection.ts";
import type { ServiceEngine } from "../engine.ts";

/** A link to an engine in the same process. The test can break its connections. */
export class TestLink implements ServiceLink {
  #engine: ServiceEngine;
  #handled: (requestId: number | null) => void;
  #carrier: MemoryCarrier;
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
    this.#carrier = this.#serve();
  }

  shared(): Promise<ClientConnection> {
    this.#shared ??= this.#connect();
    return this.#shared;
  }

  async session(handler: SessionHandler, signal?: AbortSignal): Promise<Session> {
    const open = async () =>
      soleConnection(await this.#connect()).session(
        {
          resume: (connection, life) => handler.resume(connection, life),
          ended: (error) => this.#breaking || handler.ended(error),
        },
        signal,
      );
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

  /** Breaks all connections. New ones go to the engine of `other`. Resolves when all sessions have reconnected. */
  async break(other: TestLink = this): Promise<void> {
    const { server } = this.#carrier;
    const lost = this.#connections;
    this.#connections = [];
    this.#shared = null;
    this.#engine = other.#engine;
    this.#handled = other.#handled;
    this.#carrier = this.#serve();
    this.#breaking = true;
    await Promise.all([server.close(), ...lost.map(({ closed }) => closed)]);
    this.#breaking = false;
    for (const reopen of this.#reopen) await reopen();
  }

  /** The service closes every connection for good. */
  async close(): Promise<void> {
    await this.#carrier.server.close();
  }

  async #connect(): Promise<ClientConnection> {
    const connection = await this.#carrier.connect();
    this.#connections.push(connection);
    return connection;
  }

  #serve(): MemoryCarrier {
    const engine = this.#engine;
    return memoryCarrier({
      accept: () => 0,
      connectionOpened: (connection) => engine.connectionOpened?.(connection),
      request: (connection, request) => {
        const id = request.i32(0);
        const outcome = engine.requests[id]!.handle(connection, request);
        this.#handled(id);
        return outcome;
      },
      connectionClosed: (connection) => {
        engine.connectionClosed?.(connection);
        this.#handled(null);
      },
    });
  }
}
