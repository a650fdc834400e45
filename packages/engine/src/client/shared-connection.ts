import type { ClientConnection } from "@corosync/ipc";
import { CsError } from "@corosync/ipc";
import { Waiters } from "@corosync/support";
import type { ServiceConnector, SessionHandler } from "./service-connector.ts";

/** Options for the connections that a `SharedConnection` hands out. */
export interface SharedConnectionOptions {
  /** Prepares each new connection before any caller gets it. The signal aborts when the session is closed. */
  readonly resume?: (connection: ClientConnection, signal: AbortSignal) => Promise<void>;
  /**
   * Called when the connection is lost, together with any state that the engine kept for it. Also called when
   * connecting fails.
   */
  readonly lost?: (error: CsError) => void;
}

/**
 * A connection to a service that several callers share. The connection is opened on first use, and reopened on the next
 * use after it has ended. Callers wait during a reconnect.
 */
export class SharedConnection {
  readonly #connector: Pick<ServiceConnector, "session">;
  readonly #options: SharedConnectionOptions;
  #session: SharedSession | null = null;

  constructor(connector: Pick<ServiceConnector, "session">, options: SharedConnectionOptions = {}) {
    this.#connector = connector;
    this.#options = options;
  }

  /**
   * Returns the shared connection, and opens it first if necessary. The caller never gets a connection that has already
   * failed, but waits until that is replaced or its session has ended.
   *
   * @throws CsError when the service cannot be reached; the signal's reason when it aborts
   */
  get(signal?: AbortSignal): Promise<ClientConnection> {
    const session = this.#session ?? this.#open();
    return session.connection(signal);
  }

  #open(): SharedSession {
    const session = new SharedSession(this.#options, () => {
      if (this.#session === session) this.#session = null;
    });
    this.#session = session;
    // The caller's signal is not passed, because other callers wait too. A failure is reported to all of them.
    this.#connector.session(session).catch((error: Error) => session.ended(error));
    return session;
  }
}

/** The error for the callers of a session that has ended. `cause` is null after a `close`. */
function errorOfEnd(cause: Error | null): CsError {
  if (cause === null) return new CsError("CS_ERR_BAD_HANDLE", "the connection was closed");
  if (cause instanceof CsError) return cause;
  return new CsError("CS_ERR_LIBRARY", "connect", { cause, advice: `${cause.message}.` });
}

/** One session of a `SharedConnection`, including its reconnects. After it ends, a new session replaces it. */
class SharedSession implements SessionHandler {
  /** Null while the session is connecting. */
  #connection: ClientConnection | null = null;
  readonly #waiters = new Waiters<ClientConnection>();
  readonly #options: SharedConnectionOptions;
  readonly #forget: () => void;
  /** Set when the session has ended. */
  #error: CsError | null = null;

  constructor(options: SharedConnectionOptions, forget: () => void) {
    this.#options = options;
    this.#forget = forget;
  }

  connection(signal: AbortSignal | undefined): Promise<ClientConnection> {
    if (this.#error !== null) return Promise.reject(this.#error);
    // If the connection is not open, the connector is about to call `disconnected` or `ended`.
    return this.#connection?.isOpen ? Promise.resolve(this.#connection) : this.#waiters.wait(signal);
  }

  async resume(connection: ClientConnection, signal: AbortSignal): Promise<void> {
    await this.#options.resume?.(connection, signal);
    this.#connection = connection;
    if (connection.isOpen) this.#waiters.resolve(connection);
  }

  disconnected(error: CsError): void {
    this.#connection = null;
    this.#options.lost?.(error);
  }

  /**
   * Called twice when the first connection fails: by the connector, and again with the error that the connector throws.
   */
  ended(cause: Error | null): void {
    if (this.#error !== null) return;
    this.#forget();
    const error = errorOfEnd(cause);
    this.#error = error;
    this.#waiters.reject(error);
    this.#options.lost?.(error);
  }
}
