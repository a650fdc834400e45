import { readFileSync } from "node:fs";
import { access } from "node:fs/promises";
import { join } from "node:path";
import { CsError } from "@corosync/ipc";
import { lockDirectory, replaceFileSync } from "@corosync/ipc/internal";
import * as v from "valibot";
import { NAME, NAMES, readJson, VOTERS } from "./peer-status.ts";
import { isSame, type Names, type Voters } from "./voters.ts";

const FILE = "peers.json";
const CHECK_MS = 2000;

/** What an instance remembers of the cluster. */
export interface SavedPeers {
  /** The option `peers` of the last start. */
  readonly option: Names;
  /** The same, or the list of a later `setPeers`. */
  readonly wanted: Names;
  readonly voters: Voters | null;
}

/** The directory of the option `stateDirectory`, which this instance has locked. */
export class StateDirectory {
  #closed: Promise<void> | null = null;
  #timer: NodeJS.Timeout | undefined;

  private constructor(
    readonly path: string,
    readonly self: string,
    public saved: SavedPeers,
    readonly unlock: () => Promise<void>,
  ) {}

  /**
   * A directory that is refused is not changed.
   * @throws Error that names the option and what to do, with the `code` of its cause
   */
  static async open(path: string, self: string, option: Names): Promise<StateDirectory> {
    let unlock: (() => Promise<void>) | undefined;
    try {
      unlock = await lockDirectory(path);
      const saved = read(path, self);
      // The list of a `setPeers` stays in force until the option changes, or an instance that it removed is started.
      const isInForce = saved !== null && isSame(saved.option, option) && saved.wanted.includes(self);
      const wanted = isInForce ? saved.wanted : option;
      const directory = new StateDirectory(
        path,
        self,
        { option, wanted, voters: saved?.voters ?? null },
        unlock,
      );
      directory.#write(directory.saved);
      return directory;
    } catch (error) {
      await unlock?.();
      throw refusal(path, error);
    }
  }

  /** Calls `emptied` if the file disappears before `close`. An idle instance would not notice that until its restart. */
  watch(emptied: (error: Error) => void): void {
    const check = async () => {
      const isGone = await access(join(this.path, FILE)).then(
        () => false,
        ({ code }: NodeJS.ErrnoException) => code === "ENOENT",
      );
      if (this.#closed !== null) return;
      if (!isGone) return void this.#timer!.refresh();
      const advice = "Restart this instance, and it will fetch the data from the others.";
      emptied(new Error(`stateDirectory: ${this.path} was emptied or removed while in use. ${advice}`));
    };
    this.#timer = setTimeout(check, CHECK_MS).unref();
  }

  /**
   * Returns when the change would survive a power cut. It blocks the node's thread, so that the others exclude a node
   * whose disk hangs; they would otherwise wait for it at the barrier of the synchronization.
   * @throws Error that names the option
   */
  save(change: Partial<SavedPeers>): void {
    const next = { ...this.saved, ...change };
    if (JSON.stringify(next) === JSON.stringify(this.saved)) return;
    try {
      this.#write(next);
    } catch (error) {
      throw refusal(this.path, error);
    }
    this.saved = next;
  }

  /** Releases the directory. */
  close(): Promise<void> {
    clearTimeout(this.#timer);
    this.#closed ??= this.unlock();
    return this.#closed;
  }

  #write(saved: SavedPeers): void {
    const text = `${JSON.stringify({ self: this.self, ...saved }, null, 2)}\n`;
    replaceFileSync(join(this.path, FILE), text, 0o600);
  }
}

function read(path: string, self: string): SavedPeers | null {
  let bytes: Uint8Array;
  try {
    bytes = readFileSync(join(path, FILE));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return null;
    throw error;
  }
  const schema = v.object({ self: NAME, option: NAMES, wanted: NAMES, voters: v.nullable(VOTERS) });
  const content = readJson(schema, bytes);
  if (content === null)
    throw new Error(
      `has a damaged ${FILE}. Delete that file; this instance then learns the list from the others.`,
    );
  const { self: owner, ...saved } = content;
  if (owner !== self) {
    throw new Error(
      `belongs to ${owner}, but self is ${self}. Give each instance its own directory, and keep self the same when it restarts.`,
    );
  }
  return saved;
}

function refusal(path: string, cause: unknown): Error {
  const { code, message } = cause as NodeJS.ErrnoException;
  const problem = (): string => {
    if (cause instanceof CsError)
      return "is in use by another instance. Stop that one, or give each instance its own directory.";
    if (code === undefined) return message;
    // Creating it would hide a volume that is not mounted, whose data would then seem lost.
    if (code === "ENOENT") return "does not exist. Create it, or mount its volume.";
    if (code === "ENOTDIR")
      return "is not a directory. Name a directory that persists when this instance restarts.";
    return `cannot be written (${code}). Give this user write access, on a writable file system that has room.`;
  };
  return Object.assign(new Error(`stateDirectory: ${path} ${problem()}`, { cause }), { code });
}
