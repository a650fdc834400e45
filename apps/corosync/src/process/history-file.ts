import { createReadStream } from "node:fs";
import { text } from "node:stream/consumers";
import { HISTORY_BYTES_MAX } from "@corosync/cmap/internal";
import type { EarlierHistory, HistoryStore, StateDirectory } from "@corosync/executive/internal";
import { parseMembershipRecord } from "@corosync/quorum/internal";
import { strerror } from "@corosync/support";
import { replaceFile, setRunningTimeout } from "@corosync/support/system";
import type { ExitRecord } from "./exit-record.ts";

/** The wait before each write. It limits their rate, but must be short, because fencing follows a loss within seconds. */
const WRITE_DELAY_MS = 500;
const STALLED_AFTER_MS = 10_000;
/** A longer line would not fit into a value of the map. */
const LINE_BYTES_MAX = 60_000;

/** There is one write at a time, so that a stalled disk occupies only one thread of Node's pool. */
type State =
  | { readonly name: "idle" | "writing" | "closed" }
  | { readonly name: "waiting"; readonly timer: NodeJS.Timeout };

/**
 * Keeps the membership history in a file, with one record in JSON on each line. Whatever happens to the file costs only
 * history. So `StateDirectory` does not watch these writes while the daemon runs: it would report the node as stalled.
 */
export class HistoryFile implements HistoryStore {
  readonly earlier: Promise<EarlierHistory>;
  readonly #path: string;
  readonly #warn: (text: string) => void;
  readonly #replace: typeof replaceFile;
  #state: State = { name: "idle" };
  /** The latest read or write. */
  #access: Promise<unknown>;
  #unsaved: (() => readonly string[]) | null = null;
  #hasThisRun = false;
  /** The fault that was logged since the last successful write. */
  #loggedFault: string | null = null;

  /** Starts to read the file. Create it only while holding the lock that keeps a second daemon out. */
  constructor(
    path: string,
    exits: Pick<ExitRecord, "previous">,
    warn: (text: string) => void,
    replace = replaceFile,
  ) {
    this.#path = path;
    this.#warn = warn;
    this.#replace = replace;
    this.earlier = this.#read(exits);
    this.#access = this.earlier;
  }

  /** Whether the node has recorded a ring in this run. */
  get hasThisRun(): boolean {
    return this.#hasThisRun;
  }

  save(lines: () => readonly string[]): void {
    this.#hasThisRun = true;
    this.#unsaved = lines;
    if (this.#state.name === "idle") this.#scheduleWrite();
  }

  /** Starts the last write, and has `directory` watch it, so that the exit waits for it unless it stalls. */
  close(directory: Pick<StateDirectory, "watch">): void {
    if (this.#state.name === "closed") return;
    if (this.#state.name === "waiting") clearTimeout(this.#state.timer);
    this.#state = { name: "closed" };
    const written = this.#access.then(() => this.#write());
    void directory.watch(this.#path, written);
  }

  async #read(exits: Pick<ExitRecord, "previous">): Promise<EarlierHistory> {
    const stream = createReadStream(this.#path, { end: HISTORY_BYTES_MAX });
    const content = await this.#watch("read", text(stream)).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") this.#logFault("read", strerror(error));
      return "";
    });
    const all = content.split("\n").filter((line) => line !== "");
    const lines = all.filter((line) => mayBeRecord(line) && parseMembershipRecord(line) !== null);
    if (lines.length < all.length)
      this.#warn(
        `The membership history ${this.#path} is damaged. Invalid lines that were dropped: ${all.length - lines.length}.`,
      );
    return { lines, exit: lines.length === 0 ? null : await exits.previous() };
  }

  #scheduleWrite(): void {
    const timer = setTimeout(() => {
      this.#state = { name: "writing" };
      this.#access = this.#write().then(() => {
        if (this.#state.name === "closed") return;
        if (this.#unsaved === null) this.#state = { name: "idle" };
        else this.#scheduleWrite();
      });
    }, WRITE_DELAY_MS);
    this.#state = { name: "waiting", timer };
  }

  async #write(): Promise<void> {
    if (this.#unsaved === null) return;
    const content = `${this.#unsaved().join("\n")}\n`;
    this.#unsaved = null;
    try {
      await this.#watch("write", this.#replace(this.#path, content, 0o640));
      this.#loggedFault = null;
    } catch (error) {
      this.#logFault("write", strerror(error));
    }
  }

  #watch<T>(action: "read" | "write", result: Promise<T>): Promise<T> {
    const stalled = () => this.#logFault(action, "The disk is not responding");
    return result.finally(setRunningTimeout(stalled, STALLED_AFTER_MS, STALLED_AFTER_MS / 10));
  }

  #logFault(action: "read" | "write", reason: string): void {
    const fault = `Cannot ${action} the membership history ${this.#path}: ${reason}.`;
    if (fault !== this.#loggedFault)
      this.#warn(`${fault} Check the file system of that file. Only the membership history is affected.`);
    this.#loggedFault = fault;
  }
}

/** A quick test, because parsing each short line of some other file would keep the ring's thread busy for seconds. */
function mayBeRecord(line: string): boolean {
  return line.includes('"ringId":{"representative":') && Buffer.byteLength(line) <= LINE_BYTES_MAX;
}
