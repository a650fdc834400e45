/**
 * Writes a file that the user of a tool has named, so that the tool either succeeds or leaves the earlier file as it is.
 *
 * The data goes to `NAME.UUID.partial` in the file's directory, which `commit` renames. A failure, an exit or a signal
 * removes that temporary file. All calls block, so that none of these events can overlap the creation or the renaming.
 *
 * Only tools may use this module, because it handles signals. A node replaces its own files with atomic-write.ts.
 */
import { randomUUID } from "node:crypto";
import {
  closeSync,
  fsyncSync,
  lstatSync,
  openSync,
  readlinkSync,
  renameSync,
  statSync,
  unlinkSync,
} from "node:fs";
import { basename, dirname, isAbsolute } from "node:path";
import { syncPathSync } from "./atomic-write.ts";

const SIGNALS: readonly NodeJS.Signals[] = ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"];
/** The temporary file's name has this much of the final name, which keeps it below the limit of 255 bytes. */
const NAME_CHARACTERS_MAX = 64;
/** The limit of Linux. */
const LINKS_MAX = 40;

/** A file that is being written. Disposing of it before `commit` leaves the earlier file as it is. */
export class OutputFile implements Disposable {
  #descriptor = -1;
  /** Null if the data goes directly to the named path. */
  readonly #paths: { readonly temporary: string; readonly final: string } | null = null;

  /**
   * Opens the file. Symbolic links are followed, even if their target is missing. A pipe or a device is written directly.
   * @throws the error of the file system
   */
  constructor(path: string, mode: number) {
    const final = replaceablePath(path);
    if (final === null) {
      this.#descriptor = openSync(path, "w", mode);
      return;
    }
    const name = basename(final).slice(0, NAME_CHARACTERS_MAX);
    this.#paths = { final, temporary: `${dirname(final)}/${name}.${randomUUID()}.partial` };
    process.on("exit", this.#release);
    for (const signal of SIGNALS) process.on(signal, this.#endBySignal);
    try {
      this.#descriptor = openSync(this.#paths.temporary, "wx", mode);
    } catch (error) {
      this.#release();
      throw error;
    }
  }

  /** The descriptor for writing. It is invalid once the file is closed, instead of reaching another file. */
  get descriptor(): number {
    return this.#descriptor;
  }

  /**
   * Flushes the data to disk, and replaces the earlier file.
   * @returns a warning if the file is in place but its directory cannot be flushed, or else null. That is so in a
   *   directory that the user may write to but not read.
   * @throws the error of the file system. The earlier file is then unchanged.
   */
  commit(): string | null {
    if (this.#paths !== null) fsyncSync(this.#descriptor);
    this.#close();
    if (this.#paths === null) return null;
    const { temporary, final } = this.#paths;
    renameSync(temporary, final);
    try {
      syncPathSync(dirname(final));
      return null;
    } catch (error) {
      return `The file ${final} is complete, but its directory cannot be flushed to disk: ${(error as Error).message}. A power cut in the next minute may undo the change, unless you run "sync".`;
    }
  }

  [Symbol.dispose](): void {
    this.#release();
  }

  #close(): void {
    const descriptor = this.#descriptor;
    this.#descriptor = -1;
    if (descriptor !== -1) closeSync(descriptor);
  }

  readonly #release = (): void => {
    const paths = this.#paths;
    ignoreError(() => this.#close());
    if (paths === null) return;
    ignoreError(() => unlinkSync(paths.temporary));
    process.off("exit", this.#release);
    for (const signal of SIGNALS) process.off(signal, this.#endBySignal);
  };

  /** Repeats the signal without this listener, so that the parent process sees the usual status. */
  readonly #endBySignal = (signal: NodeJS.Signals): void => {
    this.#release();
    process.kill(process.pid, signal);
  };
}

/**
 * Returns the path at the end of any symbolic links, if that is a regular file or is missing. Returns null for anything
 * that a renamed file cannot replace, such as a pipe or a device.
 * @throws the error of the file system, as for a loop of links
 */
export function replaceablePath(path: string): string | null {
  const existing = statSync(path, { throwIfNoEntry: false });
  if (existing !== undefined && !existing.isFile()) return null;
  let current = path;
  for (let links = 0; links <= LINKS_MAX && current !== "" && !current.endsWith("/"); links++) {
    const entry = lstatSync(current, { throwIfNoEntry: false });
    // A link in /dev/fd can lead to a file that has no name.
    if (!entry?.isSymbolicLink()) return entry === undefined && existing !== undefined ? null : current;
    const target = readlinkSync(current);
    // `join` would remove "..", which has another meaning after a link to a directory.
    current = isAbsolute(target) ? target : `${dirname(current)}/${target}`;
  }
  return null;
}

/** An error in the cleanup must not hide the failure that has caused the cleanup. */
function ignoreError(action: () => void): void {
  try {
    action();
  } catch {}
}
