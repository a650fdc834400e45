import type { Socket } from "node:net";

/** The errors of `connect` that mean that no process is listening. */
const NOT_LISTENING = new Set(["ECONNREFUSED", "ENOENT", "ENOTDIR", "ENOTSOCK"]);
/** The listener's backlog is full, it has just closed the connection, or the socket belongs to another user. */
const UNAVAILABLE = new Set(["EAGAIN", "ECONNRESET", "EACCES"]);

/**
 * Resolves with true if a process is listening on a Unix socket. The result is also true if this user is denied access
 * to the socket, because the address is unavailable in that case too.
 * @param attempt an attempt to connect to the socket. If it succeeds, the connection is closed.
 * @throws the error of the attempt, if that error does not show whether a process is listening
 */
export async function isListening(attempt: Promise<Socket>): Promise<boolean> {
  try {
    (await attempt).destroy();
    return true;
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (NOT_LISTENING.has(code)) return false;
    if (UNAVAILABLE.has(code)) return true;
    throw error;
  }
}
