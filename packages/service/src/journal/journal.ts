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
import type { JournalFile, ServiceHost } from "@corosync/engine";
import type { Head } from "../protocol/messages.ts";
import { SIZES, type Sizes } from "../protocol/sizes.ts";
import type { Batch } from "../protocol/transfer-lines.ts";
import { Histogram } from "../status/histogram.ts";
import { type DiskOperation, DiskQueue } from "./disk-queue.ts";
import { FORMAT_LINE, JournalEnd } from "./journal-format.ts";
import { JournalViews } from "./journal-views.ts";
import { type LoadedPortion, LoadReader } from "./load-reader.ts";
import type { StagedJournal } from "./staged-journal.ts";

/**
 * A snapshot is due when the batches exceed this multiple of the compressed snapshot, or earlier if they exceed the
 * state's size. A node that loads the journal keeps every object of every batch in its heap until the end.
 */
const GROWTH = 4;
/**
 * For the same reason, a snapshot is due when the batches exceed this share of the free heap. Objects take several times
 * as much heap as text. The batches must still exceed the same share of the snapshot, which bounds the cost.
 */
const HEAP_SHARE = 1 / 8;
/** The size at which a batch takes no further entries. */
const BATCH_BYTES = 1024 * 1024;
/**
 * The most that one entry counts towards the limit of `DiskQueue`. A single command can change more data than that limit,
 * which must not make all nodes withdraw as if their disks were too slow.
 */
const COUNTED_ENTRY_BYTES_MAX = 32 * 1024 * 1024;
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

export class Journal {
  /** How long the batches took to reach the disk. */
  readonly syncs = new Histogram();
  readonly views: JournalViews;
  /** The size of all entries that have been passed to `append`. */
  appendedBytes = 0;
  /** The serialized size of the state, when it was last measured. */
  stateBytes: number = Number.POSITIVE_INFINITY;
  /** The room in the heap of the service's process. */
  freeHeapBytes: number = Number.POSITIVE_INFINITY;
  /** True while the staged journal holds a state that this node is receiving, and so is not deleted to make room. */
  needsStaged = false;
  readonly #queue: DiskQueue;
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
    readonly sizes: Sizes = SIZES,
  ) {
    this.#queue = new DiskQueue(host, blocked, (done) => this.makeRoom(done));
    this.views = new JournalViews(this);
    this.#checkLater();
  }

  get file(): JournalFile {
    return this.host.storage.journal;
  }

  /** The end of the file after the operations that have finished. */
  get end(): JournalEnd {
    return this.#end;
  }

  get isClosed(): boolean {
    return this.#queue.isClosed;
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
    const dueBytes = Math.min(GROWTH * snapshotBytes, Math.max(snapshotBytes, this.stateBytes));
    const loadableBytes = HEAP_SHARE * Math.max(this.freeHeapBytes, snapshotBytes);
    return grown / Math.min(Math.max(this.sizes.batchesBytesMin, dueBytes), loadableBytes);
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
    this.appendedBytes += bytes;
    this.#queue.addBytes(bytes);
    if (batch.bytes >= BATCH_BYTES) this.#closeBatch();
  }

  flush(): void {
    this.#queue.start();
  }

  /**
   * Replaces the file with the lines of a snapshot. The write is repeated until it succeeds.
   *
   * @param head describes the copy that the lines hold
   */
  replace(lines: readonly string[], head: Omit<Batch, "entries">): void {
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
        if (error !== null) return done(error);
        this.#switchTo(end, false);
        this.#replaced(done);
      });
    });
  }

  /**
   * Replaces the file with the staged journal; see `JournalFile.install`. Call it within a disk operation.
   *
   * @param isSnapshot true if both files end with the same entry, so that the old file is kept as the previous journal
   */
  install(end: JournalEnd, isSnapshot: boolean, done: (result: boolean | Error) => void): void {
    this.file.install(isSnapshot, (result) => {
      if (result === true) this.#switchTo(end, isSnapshot);
      if (!(result instanceof Error)) this.needsStaged = false;
      done(result);
    });
  }

  /** Installs a state that this node has received. If its file has disappeared, the journal counts as displaced. */
  installReceived(staged: StagedJournal): void {
    let isInstalled = false;
    this.enqueue((done) =>
      this.install(staged.end, false, (result) => {
        isInstalled = result === true;
        if (result === false) this.#noteDisplaced([this.file.name]);
        done(result instanceof Error ? result : null);
      }),
    );
    this.enqueue((done) => (isInstalled ? this.#replaced(done) : done(null)));
  }

  /** Deletes the files that the node can do without. Call it within a disk operation. */
  makeRoom(done: () => void): void {
    this.views.forgetPrevious();
    this.file.discard("previous", () => (this.needsStaged ? done() : this.file.discard("staged", done)));
  }

  discardStaged(): void {
    this.enqueue((done) => {
      this.needsStaged = false;
      this.file.discard("staged", () => done(null));
    });
  }

  /**
   * Writes a line behind `end`, and passes the new end. The next batch overwrites such lines, unless `commitExtension`
   * is called first. Nothing is written while the file is not in place. Call it within a disk operation.
   */
  extend(end: JournalEnd, text: string, done: (result: JournalEnd | Error) => void): void {
    if (this.#unstored !== null) done(end);
    else
      this.#write(end, text, (result) => {
        // Repeating the write would not help if the file is gone.
        if (result instanceof Error) this.check(() => done(this.#unstored === null ? result : end));
        else done(result);
      });
  }

  commitExtension(end: JournalEnd): void {
    this.#end = end;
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
  readForRestore(): (take: (portion: LoadedPortion | Error) => void) => void {
    // Whichever file is in place now becomes the journal.
    this.afterWrites(() => {
      this.#unstored = null;
    });
    // A missing file reads like the end of a file, so the lines might pass for the whole state.
    const reader = new LoadReader(this.file, this.sizes.portionBytes, (done) =>
      this.check(() =>
        done(this.isDisplaced ? new Error("it was removed or replaced while it was being read") : null),
      ),
    );
    return (take) =>
      this.enqueue((done) =>
        reader.read((portion) => {
          if (!(portion instanceof Error) && portion.head !== null) this.#adopt(reader.parser.end);
          if (!this.isClosed) take(portion);
          done(null);
        }),
      );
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
    this.enqueue((done) => this.check(() => done(null)));
  }

  /** Like `checkFiles`, within a disk operation. */
  check(done: () => void): void {
    const { storage } = this.host;
    if (storage.findDisplaced === undefined) done();
    else
      storage.findDisplaced((names) => {
        this.#noteDisplaced(names);
        done();
      });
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
      this.extend(this.#end, batch.json, (result) => {
        if (result instanceof Error) return done(result);
        this.#end = result;
        this.#queue.addBytes(-batch.bytes);
        if (!this.isClosed) this.#noteStored(batch.stored);
        done(null);
      });
    });
    return batch;
  }

  #write(before: JournalEnd, text: string, done: (result: JournalEnd | Error) => void): void {
    const { file } = this;
    const unsure = this.#unsureLine;
    if (unsure !== null) {
      file.rewrite(this.#end.bytes - unsure.length, unsure, (error) => {
        if (error !== null) return done(error);
        this.#unsureLine = null;
        this.#write(before, text, done);
      });
      return;
    }
    const end = before.clone();
    const bytes = end.encode(text);
    const startedMs = this.host.nowMs();
    file.append(before.bytes, bytes, (error) => {
      this.syncs.add(this.host.nowMs() - startedMs);
      done(error ?? end);
    });
  }

  /** Continues a file that has been read. */
  #adopt(end: JournalEnd): void {
    if (end.bytes !== this.#end.bytes || end.checksum !== this.#end.checksum) this.views.replaced(null);
    this.#end = end;
    this.#unsureLine = end.encodeLast(end.lastBatch!);
  }

  #switchTo(end: JournalEnd, keepsPrevious: boolean): void {
    this.views.replaced(keepsPrevious ? end.point : null);
    this.#end = end;
    this.#attemptedAtBytes = 0;
    this.#unsureLine = null;
  }

  #noteStored(stored: () => void): void {
    if (this.#unstored === null) stored();
    else this.#unstored.push(stored);
  }

  /**
   * Called when the file has been replaced with one that ends with an empty batch. A power cut may undo a replacement until
   * the next append. If the old file was displaced, it is of no use, so that batch is appended again before any entry
   * counts as stored.
   */
  #replaced(done: (error: Error | null) => void): void {
    if (this.#unstored === null || this.isClosed) {
      done(null);
      return;
    }
    this.#write(this.#end, this.#end.lastBatch!, (result) => {
      if (result instanceof Error) return done(result);
      this.#end = result;
      for (const stored of this.#takeUnstored()) stored();
      done(null);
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

  #noteDisplaced(names: readonly string[]): void {
    if (names.includes(this.file.name)) this.#unstored ??= [];
    if (names.length > 0 && !this.isClosed) this.displaced(names);
  }

  #closeBatch(): void {
    const batch = this.#open;
    if (batch === null) return;
    batch.json = `${JSON.stringify(batch.head).slice(0, -1)},"entries":[${batch.entries.splice(0).join(",")}]}`;
    this.#open = null;
  }
}
