import { type ClientConnection, CsError } from "@corosync/ipc";
import { whenAborted } from "@corosync/support";

/**
 * Connects the client of a service to its engine. `connect()` of `@corosync/client` creates a connector for each
 * service; `soleConnection` creates one from an existing connection.
 */
export interface ServiceConnector {
  /**
   * Returns the connection that all callers share for simple requests. If reconnecting is enabled and the daemon is
   * unavailable, waits until the daemon is back. It never returns a connection that has already failed.
   *
   * @throws CsError when the service cannot be reached; the signal's reason when it aborts
   */
  shared(signal?: AbortSignal): Promise<ClientConnection>;
  /**
   * Opens a dedicated connection for which the engine keeps state, such as a group membership or a tracker. Resolves
   * after `handler.resume` has resolved.
   *
   * @throws CsError when the service cannot be reached, or the error of `resume`; the connection is then closed
   */
  session(handler: SessionHandler, signal?: AbortSignal): Promise<Session>;
}

/** Sets up a session, and is notified when its connection is lost or restored. */
export interface SessionHandler {
  /**
   * Sets up the session's state in the service's engine. Called on the first connection and after each reconnect. This
   * method must set `connection.onEvent` before it sends its first request. `signal` aborts when the session is closed.
   */
  resume(connection: ClientConnection, signal: AbortSignal): Promise<void>;
  /** Called when the connection was lost, and the connector is trying to reconnect. */
  disconnected?(error: CsError): void;
  /** Called after a reconnect, when `resume` has succeeded on the new connection. */
  reconnected?(): void;
  /**
   * Called before the connector's owner, such as a cluster object, closes the connection. The owner first awaits the
   * returned promise, which must not reject.
   */
  closing?(): Promise<void> | undefined;
  /**
   * Called when the session has ended. `error` is null if the session was ended with `close`. No method of the handler
   * is called afterwards.
   */
  ended(error: Error | null): void;
}

/** A dedicated connection to a service. If reconnecting is enabled, the connection is restored when it breaks. */
export interface Session {
  /** Ends the session. Resolves when the connection is closed and `ended` has been called. */
  close(): Promise<void>;
}

/**
 * The event that reports a lost connection, because the daemon has stopped or has closed the connection. Any state that
 * the program was tracking through events may be out of date from now on.
 */
export interface Disconnected {
  readonly type: "disconnected";
  readonly error: CsError;
}

/** The event that reports a restored connection. The events that follow come from the new connection. */
export interface Reconnected {
  readonly type: "reconnected";
}

/**
 * Creates a connector from a connection that is already open. The connector supports one session, and never reconnects.
 */
export function soleConnection(connection: ClientConnection): ServiceConnector {
  return {
    shared: () => (connection.isOpen ? Promise.resolve(connection) : rejectWithEnd(connection)),
    session: (handler, signal) => openSession(connection, handler, signal),
  };
}

async function rejectWithEnd(connection: ClientConnection): Promise<never> {
  throw (await connection.closed) ?? new CsError("CS_ERR_BAD_HANDLE", "the connection was closed");
}

async function openSession(
  connection: ClientConnection,
  handler: SessionHandler,
  signal: AbortSignal | undefined,
): Promise<Session> {
  const closing = new AbortController();
  const forget = whenAborted(signal, () => closing.abort(signal?.reason));
  const ended = connection.closed.then((error) => handler.ended(error));
  const close = async () => {
    closing.abort();
    await connection.close();
    await ended;
  };
  try {
    await handler.resume(connection, closing.signal);
  } catch (error) {
    void close();
    throw error;
  } finally {
    forget();
  }
  return { close };
}
