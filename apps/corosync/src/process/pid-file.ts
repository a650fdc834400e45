import {
  closeSync,
  constants,
  fchmodSync,
  fstatSync,
  ftruncateSync,
  openSync,
  statSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import type { Native } from "@corosync/native";
import { strerror } from "@corosync/support";
import { MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { processName, readBoundedSync } from "@corosync/support/system";
import { DaemonExit, EXIT } from "../exit.ts";

const PID_FILE_MODE = 0o640;
const ALREADY_RUNNING =
  "A Corosync daemon is already running on this host. Only one daemon can run at a time.";

/** The pid file of this process, until it is released. */
export interface HeldPidFile {
  /** Removes the file, unless it now belongs to another process. */
  release(): void;
}

/**
 * A pid file without a record lock, which Node alone cannot take. The file counts as locked if it names a running
 * Corosync process, and as stale otherwise. The real protection against a second daemon is then that only one process
 * can listen on the service names.
 */
export class PidFile implements HeldPidFile {
  readonly #path: string;
  readonly #pid: number;

  private constructor(path: string, pid: number) {
    this.#path = path;
    this.#pid = pid;
  }

  /**
   * @param isCorosync whether a process of that id runs and is a Corosync
   * @throws DaemonExit 18 when another instance holds the file, 17 when it cannot be written
   */
  static acquire(path: string, pid: number, isCorosync: (pid: number) => boolean): PidFile {
    let fd = createNew(path);
    if (fd === null) {
      const holder = readHolder(path);
      if (holder !== null && holder !== pid && isCorosync(holder)) {
        throw alreadyRunning();
      }
      attempt(path, () => unlinkSync(path));
      fd = createNew(path);
      // Someone else found the same stale file and was quicker.
      if (fd === null) throw alreadyRunning();
    }
    const open = fd;
    try {
      attempt(path, () => {
        fchmodSync(open, PID_FILE_MODE);
        writeSync(open, `${pid}\n`);
      });
    } finally {
      closeSync(open);
    }
    return new PidFile(path, pid);
  }

  release(): void {
    try {
      if (readHolder(this.#path) === this.#pid) unlinkSync(this.#path);
    } catch {
      // Somebody removed it first, or the folder is gone: nothing is left to release.
    }
  }
}

/** Creates the error for a daemon that finds another instance running. */
export function alreadyRunning(cause?: unknown): DaemonExit {
  return new DaemonExit(EXIT.alreadyRunning, ALREADY_RUNNING, { cause });
}

/** Whether `/proc` shows a process of that id that calls itself corosync, as ours and C's do. */
export function isCorosyncProcess(pid: number): boolean {
  return processName(pid) === "corosync";
}

function createNew(path: string): number | null {
  try {
    return openSync(path, "wx", PID_FILE_MODE);
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "EEXIST") return null;
    throw cannotCreate(path, error);
  }
}

function readHolder(path: string): number | null {
  const text = attempt(path, () => readBoundedSync(path, MAX_SMALL_FILE_BYTES).toString("latin1"));
  return /^\d{1,10}\n?$/.test(text) ? Number.parseInt(text, 10) : null;
}

/** Creates the error for a pid file that cannot be created. */
function cannotCreate(path: string, error: unknown): DaemonExit {
  const text = `Cannot create the pid file ${path}: ${strerror(error)}`;
  return new DaemonExit(EXIT.acquireLock, text, { cause: error });
}

/**
 * Writes the pid file and takes the same POSIX record lock as the C daemon (spec config 10.7), so that only one daemon
 * of either kind can run with a given pid file.
 *
 * @throws DaemonExit 18 when another process has the lock, 17 when the file cannot be written
 */
export function lockPidFile(
  path: string,
  pid: number,
  { lockRecord }: Pick<Native, "lockRecord">,
): HeldPidFile {
  for (;;) {
    const descriptor = attempt(path, () =>
      openSync(path, constants.O_RDWR | constants.O_CREAT | constants.O_NONBLOCK, PID_FILE_MODE),
    );
    try {
      if (!attempt(path, () => lockRecord(descriptor))) throw alreadyRunning();
      // The daemon that had the lock may have removed the file meanwhile: then this lock excludes nobody.
      if (!names(path, descriptor)) {
        closeSync(descriptor);
        continue;
      }
      attempt(path, () => {
        ftruncateSync(descriptor);
        fchmodSync(descriptor, PID_FILE_MODE);
        writeSync(descriptor, `${pid}\n`);
      });
    } catch (error) {
      closeSync(descriptor);
      throw error;
    }
    return { release: () => release(path, descriptor) };
  }
}

function release(path: string, descriptor: number): void {
  // Remove the file before releasing the lock, because afterwards it may belong to another daemon.
  try {
    if (names(path, descriptor)) unlinkSync(path);
  } catch {
    // The folder has become unwritable: an unlocked leftover file harms nobody.
  }
  closeSync(descriptor);
}

/** Whether the path still leads to the open file. */
function names(path: string, descriptor: number): boolean {
  const named = statSync(path, { throwIfNoEntry: false });
  const open = fstatSync(descriptor);
  return named !== undefined && named.ino === open.ino && named.dev === open.dev;
}

function attempt<T>(path: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    throw cannotCreate(path, error);
  }
}
