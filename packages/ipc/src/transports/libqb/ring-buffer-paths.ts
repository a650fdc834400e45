import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  openSync,
  readFileSync,
  rmdirSync,
  type Stats,
  unlinkSync,
} from "node:fs";
import { basename, dirname } from "node:path";
import { ProtocolError } from "../../protocol/frame.ts";
import type { RingBufferPaths } from "../../protocol/handshake.ts";

const FOLDER = /^\/dev\/shm\/qb-(\d+)-[^/]+$/;
/** The flag of a process that is exiting (`PF_EXITING` in the kernel's `sched.h`). */
const EXITING = 4;

/**
 * Checks the ring paths that a daemon has sent to this client (spec ipc 5.1). While no daemon runs, anyone can listen
 * on its address and could trick a root client into overwriting or removing other users' files. So the names must look
 * like libqb's, and this client must own the files, as it would with a real daemon.
 * @throws ProtocolError, or the system error
 */
export function checkedPaths(told: RingBufferPaths): RingBufferPaths {
  const folder = dirname(told.request);
  // Older daemons send names without a folder.
  if (folder === ".")
    return { request: named(told.request), response: named(told.response), event: named(told.event) };
  for (const ring of ["request", "response", "event"] as const) {
    const name = told[ring].slice(folder.length + 1);
    if (dirname(told[ring]) !== folder || !name.startsWith(`qb-${ring}-`)) throw misplaced(told[ring]);
  }
  if (!FOLDER.test(folder)) throw misplaced(told.request);
  const found = lstatSync(folder);
  if (!found.isDirectory() || !isOurs(found)) throw misplaced(told.request);
  return told;
}

/** @throws ProtocolError for an open file that no daemon made for this client */
export function checkRingBufferFile(descriptor: number, path: string): void {
  const found = fstatSync(descriptor);
  if (!found.isFile() || !isOurs(found)) throw misplaced(path);
}

/**
 * Removes the ring files if the daemon was killed and could not do so. Its process id is in the folder's name.
 * @param rings the result of `checkedPaths`
 */
export function removeLeftovers(rings: RingBufferPaths): void {
  const pid = FOLDER.exec(dirname(rings.request))?.[1];
  if (pid !== undefined && !isRunning(Number(pid))) removeRingBuffers(rings);
}

/** Whether a process is alive. One that is exiting or a zombie still exists, but does not count. */
function isRunning(pid: number): boolean {
  try {
    // The command name may contain any character, and ends at the last parenthesis.
    const words = readFileSync(`/proc/${pid}/stat`, "latin1").split(") ").at(-1)!.split(" ");
    return words[0] !== "Z" && (Number(words[6]) & EXITING) === 0;
  } catch {
    return isThere(pid);
  }
}

/** Whether a process exists. This works even when /proc hides the processes of other users. */
function isThere(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== "ESRCH";
  }
}

function named(name: string): string {
  if (name.includes("/")) throw misplaced(name);
  return `/dev/shm/qb-${name}`;
}

function isOurs({ uid }: Stats): boolean {
  return uid === process.geteuid?.();
}

function misplaced(path: string): ProtocolError {
  return new ProtocolError(`the daemon tells of a ring in ${path}, which is none of this client's`);
}

const FOLDER_ITSELF = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;

/**
 * Removes the files of a client's rings, and their folder. The client owns the folder and may have put anything in it,
 * so only files with the known names are removed. The client may also replace the folder with a symbolic link at any
 * moment, so the files are removed through the descriptor of the opened folder.
 */
export function removeRingBuffers(paths: RingBufferPaths): void {
  const folder = dirname(paths.request);
  attempt(() => {
    const descriptor = openSync(folder, FOLDER_ITSELF);
    for (const path of [paths.request, paths.response, paths.event])
      for (const part of ["header", "data"])
        attempt(() => unlinkSync(`/proc/self/fd/${descriptor}/${basename(path)}-${part}`));
    closeSync(descriptor);
  });
  attempt(() => rmdirSync(folder));
}

function attempt(remove: () => void): void {
  try {
    remove();
  } catch {
    // The peer removed it first, or the client keeps other files in the folder.
  }
}
