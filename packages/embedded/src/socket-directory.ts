import { mkdirSync, realpathSync, statSync } from "node:fs";
import type { Listen } from "@corosync/executive";
import { AddressInUseError, listenStream, serviceAddress } from "@corosync/ipc";
import { shellPath } from "@corosync/support";

const ROOT_UID = 0;
/** The permission bits of users other than the owner and the group. */
const OTHERS = 0o007;

/**
 * Prepares the option `socketDirectory`, and returns the function that opens the socket of a service in it. A client
 * can read and change everything without the secret, and only the directory's permissions keep clients out.
 * @throws Error naming the option, when the directory cannot be created or is open to other users; the returned
 *   function rejects likewise when it cannot listen
 */
export function socketListener(socketDirectory: string): Listen {
  const refusal = (text: string, cause?: unknown) => new Error(`socketDirectory: ${text}`, { cause });
  let directory: string;
  try {
    mkdirSync(socketDirectory, { recursive: true, mode: 0o700 });
    // Another user could change a symbolic link after the check below.
    directory = realpathSync(socketDirectory);
  } catch (error) {
    throw refusal(`${(error as Error).message}. Name a directory that this user can write.`, error);
  }
  const { uid, mode } = statSync(directory);
  if (uid !== ROOT_UID && uid !== process.geteuid?.())
    throw refusal(`${directory} belongs to user ${uid}. Name a directory that does not exist yet.`);
  if ((mode & OTHERS) !== 0) {
    throw refusal(
      `${directory} is open to all users, who could then control the cluster. Name a directory that does not exist yet, or run "chmod o= ${shellPath(directory)}".`,
    );
  }
  return async (service, handler) => {
    try {
      return await listenStream({ service, handler, address: serviceAddress(service, directory) });
    } catch (error) {
      if (error instanceof AddressInUseError)
        throw refusal(`another node uses ${directory}. Give each instance a directory of its own.`, error);
      const advice = error instanceof RangeError ? "with a shorter path" : "that this user can write";
      throw refusal(`${(error as Error).message}. Name a directory ${advice}.`, error);
    }
  };
}
