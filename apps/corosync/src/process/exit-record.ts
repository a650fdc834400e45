import { rename } from "node:fs/promises";
import { join } from "node:path";
import {
  exitsHeader,
  type NodeStatus,
  otherHostOfExits,
  parseExits,
  type RecordedHost,
  type RunEnd,
  runningText,
} from "@corosync/cmap/internal";
import type { EarlierHistory, StateDirectory } from "@corosync/executive/internal";
import { strerror } from "@corosync/support";
import { MAX_SMALL_FILE_BYTES } from "@corosync/support/defaults";
import { bootId, readBounded, replaceFile } from "@corosync/support/system";

const FILE_NAME = "last_exits";
/** The ending under which the file of another host is kept. */
const OTHER_HOST = ".other";
/** The beginning of the reason of a run that ended before it had a ring. */
const FAILED_START = "At the start: ";
const RUNS_MAX = 10;
const LINE_CHARACTERS_MAX = 400;

/**
 * Keeps in the state directory how the daemon's last runs ended, for `corosync-doctor`. The file names its host, and
 * then has a line for each run, the oldest first: `TIME STATUS REASON`. The status is the exit code, or `running` for a run
 * that has not recorded its end. That line names the machine's boot, so that the next start, which changes the status to
 * `lost`, can tell whether the host went down too. No failure to read or write the file affects the daemon.
 */
export class ExitRecord {
  readonly #directory: StateDirectory;
  readonly #path: string;
  readonly #host: RecordedHost;
  readonly #warn: (text: string) => void;
  readonly #bootId = bootId();
  #earlier: readonly string[] = [];
  #previous: EarlierHistory["exit"] = null;
  #written: Promise<void>;

  /** Records that the daemon runs. Create it only while holding the lock that keeps a second daemon out. */
  constructor(directory: StateDirectory, host: RecordedHost, warn: (text: string) => void) {
    this.#host = host;
    this.#warn = warn;
    this.#directory = directory;
    // The daemon has changed into the directory, whose path may be relative.
    this.#path = join(process.cwd(), FILE_NAME);
    this.#written = directory.watch(this.#path, this.#begin());
  }

  /** The ends of the earlier runs whose ages are known, for the node's report. */
  get earlier(): NodeStatus["exits"] {
    return this.#parse(this.#earlier).flatMap(({ agoMs, code, reason }) =>
      agoMs === null ? [] : { agoMs, code, reason },
    );
  }

  /**
   * Resolves with the end of the last run that had a ring, or null if none is recorded. A start that failed after a power
   * cut must not hide that cut. The times of the runs are not compared, because the clock may have been set back.
   */
  async previous(): Promise<EarlierHistory["exit"]> {
    await this.#written;
    return this.#previous;
  }

  /** Records the end of this run. Resolves when that is done, or the directory is stalled. */
  end(exitCode: number, reason: string, { hadRing }: { readonly hadRing: boolean }): Promise<void> {
    const last = line(exitCode, hadRing ? reason : FAILED_START + reason);
    const written = this.#written.then(() => this.#write(last));
    this.#written = this.#directory.watch(this.#path, written);
    return this.#directory.idleOrStalled();
  }

  async #begin(): Promise<void> {
    const lines = (await this.#readOwn()).filter((one) => this.#parse([one]).length > 0).slice(1 - RUNS_MAX);
    const ends = this.#parse(lines);
    const last = ends.findLast(({ reason }) => !reason.startsWith(FAILED_START));
    if (last !== undefined) {
      const { code, boot, killedBy } = last;
      this.#previous = { code, ...(boot && { boot }), ...(killedBy !== undefined && { killedBy }) };
    }
    this.#earlier = lines.map((one, index) =>
      /^\S+ running /.test(one) ? line("lost", ends[index]!.reason) : one.slice(0, LINE_CHARACTERS_MAX),
    );
    await this.#write(line("running", runningText(process.pid, this.#bootId)));
  }

  #parse(lines: readonly string[]): RunEnd[] {
    return parseExits(lines, Date.now(), this.#bootId);
  }

  /** The clone of a running host would otherwise report that its own daemon was killed. */
  async #readOwn(): Promise<string[]> {
    const lines = (await readBounded(this.#path, MAX_SMALL_FILE_BYTES).then(String, () => "")).split("\n");
    const other = otherHostOfExits(lines, this.#host);
    if (other === null) return lines;
    const kept = await rename(this.#path, this.#path + OTHER_HOST).then(
      () => `The file was renamed to ${FILE_NAME}${OTHER_HOST}`,
      (error: unknown) => `The file could not be renamed: ${strerror(error)}`,
    );
    const writer = [`node ${other.nodeId}`, other.name, other.address].filter((part) => part !== "");
    this.#warn(
      `${this.#path} is ignored, because it was written by a node with a different name and address (${writer.join(", ")}). ${kept}.`,
    );
    return [];
  }

  async #write(last: string): Promise<void> {
    try {
      await replaceFile(
        this.#path,
        `${[exitsHeader(this.#host), ...this.#earlier, last].join("\n")}\n`,
        0o640,
      );
    } catch {
      // The ring id is stored in the same directory, and its errors are reported.
    }
  }
}

function line(status: number | string, reason: string): string {
  return `${new Date().toISOString()} ${status} ${reason.replace(/\s+/g, " ")}`.slice(0, LINE_CHARACTERS_MAX);
}
