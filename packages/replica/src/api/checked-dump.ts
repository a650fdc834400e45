/**
 * A dump is checked to its end before any entry is written, so that a damaged dump changes nothing. The dump may come
 * from a pipe, which can be read only once, and may be larger than the memory. So its entries wait in a temporary file.
 */
import { randomUUID } from "node:crypto";
import { type FileHandle, open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readLines } from "@corosync/support/system";
import { hasExpired } from "../store/entry.ts";
import { inMib } from "../store/store-limits.ts";
import { type DumpEntry, type DumpSource, parseDump } from "./dump-format.ts";
import type { Namespace, WriteOptions } from "./namespace.ts";
import { OutcomeUnknownError, TooLargeError } from "./store-errors.ts";

/** The entries of one batch are written concurrently. A dump of one batch needs no file. */
const BATCH_BYTES = 1024 * 1024;
/** What an entry takes in a batch, apart from its key and its value. */
const ENTRY_BYTES = 32;
/** The largest entry can be restored also with a lock, or into a map with a longer name. */
const RESTORE_SPARE_BYTES = -4096;

/** The options of `ReplicatedMap.restore`. */
export interface RestoreOptions extends WriteOptions {
  /**
   * If true, accepts a dump in which entries have been added, changed or removed. The dump must still have its first and
   * its last line. Defaults to false.
   */
  readonly edited?: boolean;
}

/** The entries of a dump that is complete and valid. */
export class CheckedDump implements AsyncDisposable {
  #count = 0;
  #largest = { bytes: 0, lineNumber: 0 };
  /** Has all batches but the last, each as a line of JSON. */
  #file: FileHandle | undefined;
  #lastBatch: DumpEntry[] = [];

  /** @throws the errors of `parseDump` and of the source; the signal's reason */
  static async read(source: DumpSource, options: RestoreOptions): Promise<CheckedDump> {
    const dump = new CheckedDump();
    try {
      await dump.#read(source, options);
      return dump;
    } catch (error) {
      await dump[Symbol.asyncDispose]();
      throw error;
    }
  }

  /**
   * Sets the entries that have not expired in a map.
   * @returns the number of all entries
   * @throws the errors that `ReplicatedMap.restore` lists
   */
  async writeTo(map: Namespace, options: WriteOptions = {}): Promise<number> {
    const operation = `restore of ${map.name}`;
    const { bytes, lineNumber } = this.#largest;
    const { maxWriteBytes } = map.usage;
    if (bytes > maxWriteBytes)
      throw new TooLargeError(
        operation,
        `The entry on line ${lineNumber} of the dump has ${bytes} bytes, but the limit for one write is ${maxWriteBytes} bytes (${inMib(maxWriteBytes)}). Nothing was restored. Raise the store's limit to that of the store which was dumped, or remove the line.`,
      );
    const set = ([key, value, ttlMs]: DumpEntry) =>
      map.write(["set", [key, ttlMs]], [value], "grows", options, RESTORE_SPARE_BYTES);
    let hasSet = false;
    try {
      for await (const batch of this.#batches()) {
        const results = await Promise.allSettled((await unexpired(batch, map, options)).map(set));
        const errors = results.flatMap((result) => (result.status === "rejected" ? [result.reason] : []));
        hasSet ||=
          errors.length < results.length || errors.some((error) => error instanceof OutcomeUnknownError);
        if (errors.length > 0) throw errors[0];
      }
    } catch (cause) {
      if (!hasSet) throw cause;
      const advice = `Only some of the entries were set: ${(cause as Error | undefined)?.message}`;
      throw new OutcomeUnknownError(operation, advice, { cause });
    }
    return this.#count;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#file?.close();
  }

  async #read(source: DumpSource, { signal, edited }: RestoreOptions): Promise<void> {
    let batchBytes = 0;
    for await (const [entry, lineNumber] of parseDump(source, edited)) {
      signal?.throwIfAborted();
      if (batchBytes >= BATCH_BYTES) {
        await this.#spill();
        batchBytes = 0;
      }
      const bytes = Buffer.byteLength(JSON.stringify(entry[0])) + Buffer.byteLength(entry[1]);
      if (bytes > this.#largest.bytes) this.#largest = { bytes, lineNumber };
      this.#lastBatch.push(entry);
      this.#count++;
      batchBytes += ENTRY_BYTES + bytes;
    }
  }

  async #spill(): Promise<void> {
    try {
      if (this.#file === undefined) {
        const path = join(tmpdir(), `corosync-dump-${randomUUID()}`);
        this.#file = await open(path, "wx+", 0o600);
        // Nothing is left behind, even if the program is killed.
        await unlink(path);
      }
      await this.#file.appendFile(`${JSON.stringify(this.#lastBatch.splice(0))}\n`);
    } catch (cause) {
      throw new Error(
        `The dump cannot be kept in ${tmpdir()} while it is checked: ${(cause as Error).message}. Nothing was restored. Set TMPDIR to a directory that has room for the dump.`,
        { cause },
      );
    }
  }

  async *#batches(): AsyncGenerator<DumpEntry[]> {
    // Each line is a batch that `#spill` has written, so it needs no limit.
    if (this.#file !== undefined)
      for await (const line of readLines(this.#file.createReadStream({ start: 0 }), Number.POSITIVE_INFINITY))
        yield JSON.parse(`${line}`);
    yield this.#lastBatch;
  }
}

/**
 * Returns the entries that have not expired, each with the time to live that it has left. A write's time to live counts
 * from when the write is sent, so any wait for a majority comes before the clock is read.
 */
async function unexpired(
  entries: DumpEntry[],
  map: Namespace,
  { lock, ...limit }: WriteOptions,
): Promise<DumpEntry[]> {
  if (entries.every(([, , , expiresAtMs]) => expiresAtMs === null)) return entries;
  const signal = AbortSignal.any([limit.signal, lock?.signal].filter((each) => each !== undefined));
  await map.sync({ ...limit, signal }).catch((error) => {
    // The writes report a lost lock.
    if (lock?.held !== false) throw error;
  });
  const { timeMs } = map;
  return entries.flatMap(([key, value, ttlMs, expiresAtMs]): DumpEntry[] => {
    if (hasExpired({ expiresAtMs }, timeMs)) return [];
    return [[key, value, expiresAtMs === null ? ttlMs : expiresAtMs - timeMs, null]];
  });
}
