import type { ClientConnection } from "@corosync/ipc";
import type { ServiceLink, Session, SessionHandler } from "./service-link.ts";

/** Creates a link over an open connection. It supports one session and never reconnects. */
export function soleConnection(connection: ClientConnection): ServiceLink {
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
  const either = signal === undefined ? closing.signal : AbortSignal.any([closing.signal, signal]);
  const ended = connection.closed.then((error) => handler.ended(error));
  const close = async () => {
    closing.abort();
    await connection.close();
    await ended;
  };
  try {
    await handler.resume(connection, either);
  } catch (error) {
    void close();
    throw error;
  }
  return { close };
}
