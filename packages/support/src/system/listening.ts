import type { Socket } from "node:net";

/** The errors of `connect` that mean that no process is listening. */
const NOT_LISTENING = new Set(["ECONNREFUSED", "ENOENT", "ENOTDIR", "ENOTSOCK"]);
/** The listener's backlog is full, it has just closed the connection, or the socket belongs to another user. */
const UNAVAILABLE = new Set(["EAGAIN", "ECONNRESET", "EACCES"]);

/**
 * Whether a process listens on a Unix socket, judged by an attempt to connect to it. The result is also true when this
 * user is denied access, because the address is unavailable in that case too.
 * @throws an error of the attempt that does not answer the question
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
