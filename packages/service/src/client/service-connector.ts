import type { ClientConnection, CsError } from "@corosync/ipc";
import { whenAborted } from "@corosync/support";

/**
 * Connects the client of a service to its engine. `connect()` of `@corosync/client` creates a connector for each
 * service; `soleConnection` creates one from an existing connection.
 */
export interface ServiceConnector {
  /**
   * Returns the connection that all callers share for simple requests. If reconnecting is enabled and the executive is
   * unavailable, it waits until the executive is back.
   *
   * @throws CsError when the service cannot be reached; the signal's reason when it aborts
   */
  shared(signal?: AbortSignal): Promise<ClientConnection>;
  /**
   * Opens a connection that holds state in the engine, such as a group membership or a tracker. Resolves after
   * `handler.resume` has resolved.
   *
   * @throws CsError when the service cannot be reached, or the error of `resume`; the connection is then closed
   */
  session(handler: SessionHandler, signal?: AbortSignal): Promise<Session>;
}

/** Sets up a session, and is notified when its connection is lost or restored. */
export interface SessionHandler {
  /**
   * Sets up the session's state in the executive, on the first connection and after each reconnect. It must set
   * `connection.onEvent` before its first request. The signal aborts when the session is closed.
   */
  resume(connection: ClientConnection, signal: AbortSignal): Promise<void>;
  /** The connection was lost, and the connector is trying to reconnect. */
  disconnected?(error: CsError): void;
  /** `resume` has succeeded on a new connection. */
  reconnected?(): void;
  /** The owner of the connector is about to close the connection. It first awaits the result, which must not reject. */
  closing?(): Promise<void> | undefined;
  /** The session has ended; `error` is null after `close`. This is the last call. */
  ended(error: Error | null): void;
}

/** One connection to a service. If reconnecting is enabled, it is restored when it breaks. */
export interface Session {
  /** Ends the session. Resolves when the connection is closed and `ended` has been called. */
  close(): Promise<void>;
}

/** The executive is gone or has closed this connection. The tracked state is unknown from now on. */
export interface Disconnected {
  readonly type: "disconnected";
  readonly error: CsError;
}

/** The connection was restored. The events that follow come from the new connection. */
export interface Reconnected {
  readonly type: "reconnected";
}

/** Creates a connector over an open connection. It supports one session and never reconnects. */
export function soleConnection(connection: ClientConnection): ServiceConnector {
  return {
    shared: () => Promise.resolve(connection),
    session: (handler, signal) => openSession(connection, handler, signal),
  };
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
