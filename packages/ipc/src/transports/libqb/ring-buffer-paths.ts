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
import { processExists } from "@corosync/support/system";
import { ProtocolError } from "../../protocol/frame.ts";
import type { RingBufferPaths } from "../../protocol/handshake.ts";

/** Where C programs and their daemon share memory. */
export const SHM_DIRECTORY = "/dev/shm";
/** The folder of a client's ring buffers. The first number is the daemon's pid. */
const FOLDER = /^\/dev\/shm\/qb-(\d+)-[^/]+$/;
/** The flag of a process that is exiting (`PF_EXITING` in the kernel's `sched.h`). */
const EXITING = 4;
/** The positions of fields in `/proc/PID/stat`, counted from the first one after the command name. */
const STAT_FIELD = { state: 0, flags: 6 } as const;

/** The two files of the ring buffer that has this path (spec ipc 5.1). */
export function ringBufferFiles(path: string): { readonly header: string; readonly data: string } {
  return { header: `${path}-header`, data: `${path}-data` };
}

/**
 * Checks the ring buffer paths that a daemon has sent to this client (spec ipc 5.1). While no daemon runs, anyone can
 * listen on its address and could trick a root client into overwriting or removing other users' files. So the names
 * must look like libqb's, and this client must own the files, as it would with a real daemon.
 * @throws ProtocolError, or the system error
 */
export function checkedPaths(announced: RingBufferPaths): RingBufferPaths {
  const folder = dirname(announced.request);
  // Older versions of libqb send names without a folder.
  if (folder === ".")
    return {
      request: pathOfBareName(announced.request),
      response: pathOfBareName(announced.response),
      event: pathOfBareName(announced.event),
    };
  for (const kind of ["request", "response", "event"] as const) {
    const name = announced[kind].slice(folder.length + 1);
    if (dirname(announced[kind]) !== folder || !name.startsWith(`qb-${kind}-`))
      throw foreignFile(announced[kind]);
  }
  if (!FOLDER.test(folder)) throw foreignFile(announced.request);
  const found = lstatSync(folder);
  if (!found.isDirectory() || !isOurs(found)) throw foreignFile(announced.request);
  return announced;
}

/** @throws ProtocolError for an open file that no daemon made for this client */
export function checkRingBufferFile(descriptor: number, path: string): void {
  const found = fstatSync(descriptor);
  if (!found.isFile() || !isOurs(found)) throw foreignFile(path);
}

/**
 * Removes the ring buffer files if the daemon was killed and could not do so. Its process id is in the folder's name.
 * @param buffers the result of `checkedPaths`
 */
export function removeLeftovers(buffers: RingBufferPaths): void {
  const pid = FOLDER.exec(dirname(buffers.request))?.[1];
  if (pid !== undefined && !isRunning(Number(pid))) removeRingBuffers(buffers);
}

/** Whether a process is alive. One that is exiting or a zombie still exists, but does not count. */
function isRunning(pid: number): boolean {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // The command name may contain any character, and ends at the last parenthesis.
    const fieldsAt = stat.lastIndexOf(") ") + ") ".length;
    const afterName = stat.slice(fieldsAt).split(" ");
    const state = afterName[STAT_FIELD.state];
    const flags = Number(afterName[STAT_FIELD.flags]);
    const isZombie = state === "Z";
    const isExiting = (flags & EXITING) !== 0;
    return !isZombie && !isExiting;
  } catch {
    // Either the process is gone, or /proc hides it from this user.
    return processExists(pid);
  }
}

function pathOfBareName(name: string): string {
  if (name.includes("/")) throw foreignFile(name);
  return `${SHM_DIRECTORY}/qb-${name}`;
}

function isOurs({ uid }: Stats): boolean {
  return uid === process.geteuid?.();
}

function foreignFile(path: string): ProtocolError {
  return new ProtocolError(`the daemon named a ring buffer that does not belong to this connection: ${path}`);
}

const FOLDER_ITSELF = constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;

/**
 * Removes the files of a client's ring buffers, and their folder. The client owns the folder and may have put anything
 * in it, so only files with the known names are removed. The client may also replace the folder with a symbolic link at
 * any moment, so the files are removed through the descriptor of the opened folder.
 */
export function removeRingBuffers(paths: RingBufferPaths): void {
  const folder = dirname(paths.request);
  attempt(() => {
    const descriptor = openSync(folder, FOLDER_ITSELF);
    for (const path of [paths.request, paths.response, paths.event])
      for (const file of Object.values(ringBufferFiles(basename(path))))
        attempt(() => unlinkSync(`/proc/self/fd/${descriptor}/${file}`));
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
