import { existsSync, readdirSync } from "node:fs";
import type { CsError } from "@corosync/ipc";
import type { StoreLink } from "@corosync/replica/internal/link";
import type { Peer } from "./peer-list.ts";

const IN_USE =
  "is in use by another instance. Stop the other instance, or give each instance its own directory.";

/**
 * Opens the node's store in the directory of the option `stateDirectory`. A directory that is refused is not changed.
 * @throws Error that names the option and what to do, with the `code` of its cause
 */
export async function openStateDirectory(path: string, self: Peer, store: StoreLink): Promise<void> {
  try {
    // This throws if the directory is missing, which the store would silently create.
    readdirSync(path);
    await store.open({ nodeId: self.nodeId, name: self.name, reconnectMs: 0 });
  } catch (error) {
    store.stop(error as CsError);
    throw refusal(path, error as CsError);
  }
}

/** Explains why a store has stopped while it ran. */
export function stopReason(path: string, { settings, stopped }: StoreLink): Error {
  if (existsSync(`${settings.storage}`)) return stopped.reason;
  const advice = "Put back the directory's files or its volume if you can, and restart this instance.";
  return new Error(`stateDirectory: ${path} was emptied or removed while in use. ${advice}`);
}

/** Explains why the directory cannot be opened. */
export function refusal(path: string, error: CsError | NodeJS.ErrnoException): Error {
  const cause = (error.cause ?? error) as NodeJS.ErrnoException;
  const code = cause.code ?? error.code;
  const problem = error.code === "CS_ERR_BUSY" ? IN_USE : describeProblem(cause, code);
  const refused = new Error(`stateDirectory: ${path} ${problem}`, { cause: error });
  return Object.assign(refused, { code });
}

function describeProblem({ errno, message }: NodeJS.ErrnoException, code: string | undefined): string {
  if (errno === undefined) return `cannot be used: ${message}`;
  // Creating it would hide a volume that is not mounted, whose data would then seem lost.
  if (code === "ENOENT") return "does not exist. Create it, or mount its volume.";
  if (code === "ENOTDIR")
    return "is not a directory. Name a directory that persists when this instance restarts.";
  return `cannot be written (${code}). Give this user write access, on a writable file system that has free space.`;
}
