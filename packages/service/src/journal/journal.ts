/**
 * Keeps this node's copy of the state on disk, as a snapshot and the changes of the entries that followed the snapshot.
 *
 * Unlike a write-ahead log, the journal receives an entry after the entry has run. A command that hangs or exhausts the
 * heap is therefore on no disk. Restarting the service's process from the journal undoes that command.
 * The caller's answer waits for the write (commit.ts), so nothing acknowledged is lost.
 *
 * All entries that finish while the disk is busy share the next write. journal-format.ts has the file's layout.
 *
 * A write to an open file succeeds even if the file has been deleted. So the journal checks twice a second that the
 * service's files are still in place. If the journal is not, no entry counts as stored until the file has been replaced.
 */
import type { ServiceHost } from "@corosync/engine";
import type { Head } from "../protocol/messages.ts";
import type { Batch } from "../protocol/transfer-lines.ts";
import { Histogram } from "../status/histogram.ts";
import { type DiskOperation, DiskQueue } from "./disk-queue.ts";
import { FORMAT_LINE, JournalEnd, JournalParser } from "./journal-format.ts";

/** A snapshot is due when the batches exceed both this size and `GROWTH` times the size of the compressed snapshot. */
const BATCHES_BYTES_MIN = 8 * 1024 * 1024;
const GROWTH = 4;
/** The size at which a batch takes no further entries. */
const BATCH_BYTES = 1024 * 1024;
/**
 * The most that one entry counts towards the limit of `DiskQueue`. A single command can change more data than that limit,
 * which must not make all nodes withdraw as if their disks were too slow.
 */
const COUNTED_ENTRY_BYTES_MAX = 32 * 1024 * 1024;
const READ_BYTES = 256 * 1024;
const CHECK_PERIOD_MS = 500;

/** A batch that is waiting for the disk. */
interface WaitingBatch {
  /** The entries as JSON. */
  readonly entries: string[];
  head: Head;
  stored(): void;
  bytes: number;
  /** The batch as JSON. It is set when the batch takes no further entries. */
  json: string;
}

/** Some consecutive lines of the journal, in the form of a state transfer. `head` is set in the last portion. */
export interface Portion {
  readonly lines: readonly string[];
  readonly head: Head | null;
  /** True if the file has an older format. */
  readonly isOld: boolean;
}

/** Reads the next portion of a journal. Call it again only after `done` has been called. */
export type JournalReader = (done: (portion: Portion | Error) => void) => void;

/** The file could not be read, for example because of its permissions. Its contents may be intact. */
export class ReadError extends Error {}

export class Journal {
  /** How long the batches took to reach the disk. */
  readonly syncs = new Histogram();
  readonly #queue: DiskQueue;
  /** The end of the file after the operations that have finished. */
  #end = new JournalEnd();
  #open: WaitingBatch | null = null;
  /**
   * The uncompressed size of the change records that the file holds in compressed form, or that have been loaded from it.
   * The cost of loading the file follows this size, which can be a thousand times that of the batches.
   */
  recordCharacters = 0;
  /** The size of the batches when a snapshot was last attempted on the current file. */
  #attemptedAtBytes = 0;
  /**
   * The last line of a file that has been loaded, until the next write. That line may be only in the kernel's cache, even
   * after a sync: if its own write has failed, Linux keeps the page and counts it as clean.
   */
  #unsureLine: Uint8Array | null = null;
  /** Null while the file is in place. Otherwise the functions that wait for their entries to be stored. */
  #unstored: (() => void)[] | null = null;
  #cancelCheck: (() => void) | null = null;

  /**
   * @param exists whether the file exists. This class keeps the value up to date with the queued operations.
   * @param blocked called when the disk fails, stalls or falls too far behind; see `DiskQueue`
   * @param displaced called with the names of the service's files that something else has removed or replaced
   */
  constructor(
    private readonly host: Pick<ServiceHost, "storage" | "nowMs" | "setTimer">,
    public exists: boolean,
    blocked: (cause: string) => void,
    private readonly displaced: (names: readonly string[]) => void = () => undefined,
  ) {
    this.#queue = new DiskQueue(host, blocked);
    this.#checkLater();
  }

  get isBlocked(): boolean {
    return this.#queue.isBlocked;
  }

  /** True from when something else has removed or replaced the file, until the file is written or read again. */
  get isDisplaced(): boolean {
    return this.#unstored !== null;
  }

  /** The size of the file after the operations that have finished. */
  get bytes(): number {
    return this.exists ? this.#end.bytes : 0;
  }

  /** The size of the batches as a multiple of the size at which a snapshot is due. */
  get growth(): number {
    const { batchBytes, snapshotBytes } = this.#end;
    const grown = Math.max(batchBytes - this.#attemptedAtBytes, this.recordCharacters);
    return grown / Math.max(BATCHES_BYTES_MIN, GROWTH * snapshotBytes);
  }

  /** Makes `growth` start from 0, so that a snapshot that fails is not attempted again at once. */
  noteSnapshotAttempt(): void {
    this.#attemptedAtBytes = this.#end.batchBytes;
    this.recordCharacters = 0;
  }

  /**
   * Adds an entry that has just been applied. The write begins with the next call of `flush` at the latest.
   *
   * @param entry a `StoredEntry` as JSON
   * @param head describes the copy after the entry
   * @param stored called when the entry is on disk, unless a later entry shares the same write
   */
  append(entry: string, head: Head, stored: () => void): void {
    // The head of a batch describes one round.
    if (this.#open?.head.copy !== head.copy) this.#closeBatch();
    const batch = this.#open ?? this.#openBatch(head, stored);
    const bytes = Math.min(entry.length, COUNTED_ENTRY_BYTES_MAX);
    batch.entries.push(entry);
    batch.head = head;
    batch.stored = stored;
    batch.bytes += bytes;
    this.#queue.addBytes(bytes);
    if (batch.bytes >= BATCH_BYTES) this.#closeBatch();
  }

  flush(): void {
    this.#queue.start();
  }

  /**
   * Replaces the file with the lines of a state transfer.
   *
   * @param head describes the copy that the lines hold
   * @param failed if given, the old file holds the same copy. An error is then passed to this function, and the old file
   *   stays in use. Otherwise the write is repeated until it succeeds.
   */
  replace(lines: readonly string[], head: Omit<Batch, "entries">, failed?: (error: Error) => void): void {
    const texts = [FORMAT_LINE, ...lines, JSON.stringify({ ...head, entries: [] } satisfies Batch)];
    const queue = this.#queue;
    function* chunks(end: JournalEnd): Generator<Uint8Array> {
      for (const text of texts) {
        if (queue.isClosed) throw new Error("the node has stopped");
        queue.progressed();
        yield end.encode(text);
      }
    }
    this.exists = true;
    this.enqueue((done) => {
      const end = new JournalEnd();
      this.host.storage.journal.replace(chunks(end), (error) => {
        if (error === null) {
          this.#end = end;
          this.#attemptedAtBytes = 0;
          this.#unsureLine = null;
        } else failed?.(error);
        if (error !== null || this.#unstored === null || queue.isClosed)
          done(failed === undefined ? error : null);
        else this.#storeUnstored(texts.at(-1)!, done);
      });
    });
  }

  /** Gives the file a second name, so that the next `replace` does not destroy it. Calls `kept` with that name. */
  setAside(kept: (name: string) => void): void {
    this.enqueue((done) =>
      this.host.storage.journal.setAside((result) => {
        if (typeof result === "string") kept(result);
        done(result instanceof Error ? result : null);
      }),
    );
  }

  /**
   * Reads the whole file for a new state machine. Afterwards, entries are appended behind the last valid line. A file of
   * an older format must be replaced first.
   */
  readForRestore(): JournalReader {
    // Whichever file is in place now becomes the journal.
    this.afterWrites(() => {
      this.#unstored = null;
    });
    return this.#reader(null);
  }

  /** Reads the file for another node, up to the last entry that has been appended so far. */
  readForTransfer(): JournalReader {
    const limit = { bytes: 0 };
    this.afterWrites(() => {
      limit.bytes = this.#end.bytes;
    });
    return this.#reader(limit);
  }

  /** Runs a disk operation after everything that has been added so far. */
  enqueue(operation: DiskOperation): void {
    this.#closeBatch();
    this.#queue.add(operation);
    this.#queue.start();
  }

  /** Calls `written` when everything that has been added so far is on disk. */
  afterWrites(written: () => void): void {
    this.enqueue((done) => {
      written();
      done(null);
    });
  }

  /** Like `afterWrites`, but also waits while the file is not in place. */
  whenStored(stored: () => void): void {
    this.afterWrites(() => this.#noteStored(stored));
  }

  /** Called when the state in memory is gone. The entries that a displaced file has missed will never be stored. */
  forgetUnstored(): void {
    this.#unstored?.splice(0);
  }

  /** Checks that the service's files are in place, after everything that has been added so far. */
  checkFiles(): void {
    this.enqueue((done) => this.#check(() => done(null)));
  }

  close(): void {
    this.#cancelCheck?.();
    this.#queue.close();
    this.host.storage.journal.close();
  }

  #openBatch(head: Head, stored: () => void): WaitingBatch {
    const batch: WaitingBatch = { entries: [], head, stored, bytes: 0, json: "" };
    this.#open = batch;
    this.#queue.add((done) => {
      if (this.#open === batch) this.#closeBatch();
      const finish = (error: Error | null) => {
        if (error === null && !this.#queue.isClosed) {
          this.#queue.addBytes(-batch.bytes);
          this.#noteStored(batch.stored);
        }
        done(error);
      };
      // Repeating the write would not help if the file is gone.
      const written = (error: Error | null) =>
        error === null ? finish(null) : this.#check(() => finish(this.#unstored === null ? error : null));
      if (this.#unstored === null) this.#write(batch.json, written);
      else finish(null);
    });
    return batch;
  }

  #write(text: string, done: (error: Error | null) => void): void {
    const { journal } = this.host.storage;
    const unsure = this.#unsureLine;
    if (unsure !== null) {
      journal.rewrite(this.#end.bytes - unsure.length, unsure, (error) => {
        if (error !== null) return done(error);
        this.#unsureLine = null;
        this.#write(text, done);
      });
      return;
    }
    const end = this.#end.clone();
    const bytes = end.encode(text);
    const startedMs = this.host.nowMs();
    journal.append(this.#end.bytes, bytes, (error) => {
      this.syncs.add(this.host.nowMs() - startedMs);
      if (error === null) this.#end = end;
      done(error);
    });
  }

  #noteStored(stored: () => void): void {
    if (this.#unstored === null) stored();
    else this.#unstored.push(stored);
  }

  /**
   * Called when a displaced file has been replaced. A power cut may undo a replacement until the next append, and the
   * displaced file is of no use. So this method appends an empty batch before any entry counts as stored.
   */
  #storeUnstored(emptyBatch: string, done: (error: Error | null) => void): void {
    this.#write(emptyBatch, (error) => {
      if (error === null) for (const stored of this.#takeUnstored()) stored();
      done(error);
    });
  }

  #takeUnstored(): (() => void)[] {
    const unstored = this.#unstored ?? [];
    this.#unstored = null;
    return this.#queue.isClosed ? [] : unstored;
  }

  #checkLater(): void {
    if (this.host.storage.findDisplaced === undefined) return;
    this.#cancelCheck = this.host.setTimer(CHECK_PERIOD_MS, () => {
      this.checkFiles();
      this.afterWrites(() => this.#checkLater());
    });
  }

  #check(done: () => void): void {
    const { storage } = this.host;
    if (storage.findDisplaced === undefined) done();
    else
      storage.findDisplaced((names) => {
        if (names.includes(storage.journal.name)) this.#unstored ??= [];
        if (names.length > 0 && !this.#queue.isClosed) this.displaced(names);
        done();
      });
  }

  #closeBatch(): void {
    const batch = this.#open;
    if (batch === null) return;
    batch.json = `${JSON.stringify(batch.head).slice(0, -1)},"entries":[${batch.entries.splice(0).join(",")}]}`;
    this.#open = null;
  }

  #reader(limit: { readonly bytes: number } | null): JournalReader {
    const parser = new JournalParser();
    let offset = 0;
    const parse = (bytes: Uint8Array): Portion => {
      offset += bytes.length;
      if (bytes.length > 0) return { lines: parser.push(bytes), head: null, isOld: parser.isOld };
      // A missing file reads like the end of a file, so the lines might pass for the whole state.
      if (limit === null && this.isDisplaced)
        throw new Error("it was removed or replaced while it was being read");
      const head = parser.finish();
      if (limit === null) {
        this.#end = parser.end;
        this.#unsureLine = parser.end.encodeLast(parser.lastBatch!);
      } else if (parser.end.bytes !== limit.bytes)
        throw new Error("the end of the file is missing or damaged");
      return { lines: [], head, isOld: parser.isOld };
    };
    return (take) =>
      this.enqueue((done) => {
        const length = limit === null ? READ_BYTES : Math.min(READ_BYTES, limit.bytes - offset);
        const finish = (bytes: Uint8Array | Error) => {
          let portion: Portion | Error;
          try {
            portion = bytes instanceof Error ? new ReadError(bytes.message) : parse(bytes);
          } catch (error) {
            portion = error as Error;
          }
          if (!this.#queue.isClosed) take(portion);
          done(null);
        };
        this.host.storage.journal.read(offset, length, (bytes) => {
          const endsRestore = limit === null && !(bytes instanceof Error) && bytes.length === 0;
          if (endsRestore) this.#check(() => finish(bytes));
          else finish(bytes);
        });
      });
  }
}
