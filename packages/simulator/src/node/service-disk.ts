/**
 * The files of a node's services, on a disk that keeps only the promises of `ServiceStorage` and `JournalFile`.
 *
 * Each operation takes a random time. When the node dies, the write in flight is lost, torn or completed. A change that
 * has not been synced may also be undone, at that crash or at a later crash. A later crash imitates a daemon that is
 * killed and restarts, reads its last write from the kernel's cache, and then loses power.
 *
 * After a failed sync, Linux keeps the written pages and counts them as clean. So the bytes of such a write stay readable,
 * no later sync stores them, and they turn into zeros when the cache is lost.
 *
 * Files may be deleted under a running node. Appends to a deleted journal succeed for as long as the node has it open.
 */
import type { JournalFile, ServiceStorage } from "@corosync/engine";
import { MemoryJournalFile, memoryStorage } from "@corosync/engine/internal";
import { Violation } from "../checkers/violation.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";

const SECTOR_BYTES = 512;
/** The mean times of an operation. They are long enough for crashes to fall between its beginning and its end. */
const OPERATION = { meanMs: 2, slowMeanMs: 50, slowChance: 0.02 };
/** The chance that a crash loses the kernel's cache. */
const CACHE_LOSS_CHANCE = 0.7;

/** The parts of a node's incarnation that its disk needs. */
export interface DiskUser {
  nowMs(): number;
  /** Runs `work` at a virtual time, unless the node dies first. */
  at(timeMs: number, work: () => void): void;
  /** The least time that a write takes now, because of a fault. */
  slowWriteMs(): number;
}

/** Is told of the changes to the files on a disk, when those changes have been made. */
export interface DiskWatcher {
  appended?(bytes: Uint8Array): void;
  /**
   * `old` is null if there was no journal. The arrays are valid only during the call. `isSnapshot` is true if the new
   * journal holds the same entries as the old one.
   */
  replaced?(old: Uint8Array | null, next: Uint8Array, isSnapshot: boolean): void;
  /** Called when a journal has been given a second name. */
  setAside?(bytes: Uint8Array): void;
  /** Called when the short text has been written. */
  saved?(): void;
  /** Called when the node has died. */
  crashed?(): void;
}

type FileKind = "text" | "journal";

interface ByteRange {
  readonly start: number;
  readonly end: number;
}

interface Operation {
  finish(): void;
  /** Leaves the effect that the operation may have had when the node dies. */
  interrupt?(): void;
}

/** A node's disk, as its services use it. */
export class ServiceDisk {
  /** The virtual time until which no operation finishes. */
  stalledUntilMs = 0;
  /** The virtual time until which every write fails. */
  fullUntilMs = 0;
  /** If set, the sync of the next append fails. This function is then called, and the field is cleared. */
  onFailedSync: (() => void) | null = null;
  readonly watchers = new Set<DiskWatcher>();
  readonly #files = new Map<string, ServiceFiles>();

  constructor(readonly random: SeededRandom) {}

  /** True if no service has finished a write of its short text. */
  get isEmpty(): boolean {
    return [...this.#files.values()].every(({ text }) => text === null);
  }

  /** True from a call of `purge` until the deleted files have been written again, and would survive a power cut. */
  get isPurged(): boolean {
    return this.#files.values().some(({ isPurged }) => isPurged);
  }

  /** True if a service lacks its short text or its journal. */
  get lacksFiles(): boolean {
    return this.#files.values().some(({ lacksFiles }) => lacksFiles);
  }

  /** Deletes the files of all services while the node is running. */
  purge(): void {
    for (const files of this.#files.values()) files.purge();
  }

  /** Returns the storage of a service for one incarnation of the node. */
  open(service: string, user: DiskUser): ServiceStorage {
    const files = this.#files.get(service) ?? new ServiceFiles(service, this);
    this.#files.set(service, files);
    return files.open(user);
  }

  /** Called when the node dies. */
  crash(losesCache = this.random.chance(CACHE_LOSS_CHANCE)): void {
    for (const files of this.#files.values()) files.crash(losesCache);
    for (const watcher of this.watchers) watcher.crashed?.();
  }
}

/** The files of one service. Operations finish in the order of their calls. */
export class ServiceFiles implements JournalFile {
  readonly name: string;
  text: string | null = null;
  readonly #journal: MemoryJournalFile;
  /** Holds the snapshot, which is replaced atomically. */
  readonly #memory: ServiceStorage;
  /** The other contents that each file may have after a power cut. Null stands for a missing file. */
  #otherTexts: (string | null)[] = [];
  #otherJournals: (Uint8Array | null)[] = [];
  /** The parts of the journal whose sync has failed. */
  #onlyCached: ByteRange[] = [];
  /** The files that have been deleted, and have not been written and synced since. */
  readonly #purged = new Set<FileKind>();
  /** The files that the running node has used, and so expects to find. */
  readonly #expected = new Set<FileKind>();
  /** The expected files that have been deleted, until `findDisplaced` has reported them. */
  readonly #displaced = new Set<FileKind>();
  /** True while the node has the journal open for appending. */
  #isOpen = false;
  /** True once a journal has been synced, unless that journal has been deleted since. */
  #mustHaveJournal = false;
  #operations: Operation[] = [];
  #user!: DiskUser;

  constructor(
    service: string,
    readonly disk: ServiceDisk,
  ) {
    this.#memory = memoryStorage()(service);
    this.name = this.#memory.journal.name;
    this.#journal = new MemoryJournalFile(this.name);
  }

  open(user: DiskUser): ServiceStorage {
    const memory = this.#memory;
    this.#user = user;
    this.#isOpen = false;
    this.#expected.clear();
    this.#displaced.clear();
    return {
      ...memory,
      journal: this,
      load: () => this.text,
      inspect: () => ({ ...memory.inspect(), hasJournal: this.#journal.bytes !== null }),
      save: (text, done) => this.#save(text, done),
      // The kernel answers from its cache, however slow the disk is.
      findDisplaced: (done) => user.at(user.nowMs(), () => done(this.#takeDisplaced())),
      writeSnapshot: (texts) =>
        new Promise<void>((finish) => this.#add({ finish })).then(() => memory.writeSnapshot(texts)),
    };
  }

  get isPurged(): boolean {
    return this.#purged.size > 0;
  }

  get lacksFiles(): boolean {
    return this.text === null || this.#journal.bytes === null;
  }

  purge(): void {
    if (this.text !== null) this.#purged.add("text");
    if (this.#journal.bytes !== null) this.#purged.add("journal");
    for (const kind of this.#expected) this.#displaced.add(kind);
    this.#expected.clear();
    this.text = null;
    this.#journal.remove();
    this.#mustHaveJournal = false;
    this.#otherTexts = [];
    this.#otherJournals = [];
    this.#onlyCached = [];
  }

  crash(losesCache: boolean): void {
    const { random } = this.disk;
    if (random.chance(0.75)) this.#operations[0]?.interrupt?.();
    this.#operations = [];
    if (losesCache) this.#loseCache();
    if (this.#mustHaveJournal && this.#journal.bytes === null)
      throw new Violation("durability", `a crash has left a node without its file ${this.name}`);
  }

  #loseCache(): void {
    const { random } = this.disk;
    this.text = random.pick([this.text, ...this.#otherTexts.splice(0)]);
    this.#setJournal(random.pick([this.#withoutCache(), ...this.#otherJournals.splice(0)]));
    this.#onlyCached = [];
  }

  read(offset: number, length: number, done: (result: Uint8Array | Error) => void): void {
    const finish = () => {
      if (this.#journal.bytes !== null) this.#expected.add("journal");
      this.#journal.read(offset, length, done);
    };
    this.#add({ finish });
  }

  append(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    const interrupt = () => {
      const before = this.#withoutCache();
      const torn = tear(bytes, offset, this.disk.random);
      this.#otherJournals.push(before);
      this.#writeAtEnd(offset, torn, () => undefined);
      if (this.#isFull || this.disk.random.chance(0.5)) return;
      this.#otherJournals.push(this.#withoutCache());
      this.#writeAtEnd(offset, bytes, () => undefined);
    };
    const report = (error: Error | null) => {
      this.#isOpen = error === null;
      done(error);
    };
    const finish = () => {
      if (this.#isFull) {
        const written = bytes.subarray(0, this.disk.random.below(bytes.length));
        this.#writeAtEnd(offset, written, () => report(noSpace()));
      } else if (this.#isOpen && this.#journal.bytes === null) report(null);
      else this.#writeAtEnd(offset, bytes, (error) => report(error ?? this.#sync(offset, bytes)));
    };
    this.#add({ finish, interrupt });
  }

  rewrite(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    const isLeft = ({ start, end }: ByteRange) => start < offset || end > offset + bytes.length;
    const written = (error: Error | null) => {
      if (error === null) this.#onlyCached = this.#onlyCached.filter(isLeft);
      done(error);
    };
    this.#add({ finish: () => this.#journal.rewrite(offset, bytes, written) });
  }

  replace(chunks: Iterable<Uint8Array>, done: (error: Error | null) => void): void {
    const contents = [...chunks];
    const write = (): Error | null => {
      if (this.#isFull) return noSpace();
      this.#replaceWith(() => this.#journal.replace(contents, () => undefined));
      return null;
    };
    this.#add({ finish: () => done(write()), interrupt: write });
  }

  stage(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    this.#add({ finish: () => (this.#isFull ? done(noSpace()) : this.#journal.stage(offset, bytes, done)) });
  }

  install(keepsPrevious: boolean, done: (result: boolean | Error) => void): void {
    const rename = (): boolean => {
      if (!this.#journal.hasStaged) return false;
      this.#replaceWith(() => this.#journal.install(keepsPrevious, () => undefined), keepsPrevious);
      return true;
    };
    this.#add({ finish: () => done(this.#isFull ? noSpace() : rename()), interrupt: rename });
  }

  readPrevious(offset: number, length: number, done: (result: Uint8Array | Error) => void): void {
    this.#add({ finish: () => this.#journal.readPrevious(offset, length, done) });
  }

  discard(file: "staged" | "previous", done: () => void): void {
    this.#add({ finish: () => this.#journal.discard(file, done) });
  }

  setAside(done: (result: string | null | Error) => void): void {
    const link = (report: typeof done) => {
      const { bytes } = this.#journal;
      if (bytes !== null) for (const watcher of this.disk.watchers) watcher.setAside?.(bytes);
      this.#journal.setAside(report);
    };
    this.#add({ finish: () => link(done), interrupt: () => link(() => undefined) });
  }

  close(): void {
    // There is no descriptor.
  }

  #save(text: string, done: (error: Error | null) => void): void {
    const write = (): Error | null => {
      if (this.#isFull) return noSpace();
      this.#otherTexts.push(this.text);
      this.text = text;
      this.#noteWritten("text");
      return null;
    };
    const finish = () => {
      const error = write();
      if (error === null) {
        this.#otherTexts = [];
        this.#purged.delete("text");
        for (const watcher of this.disk.watchers) watcher.saved?.();
      }
      done(error);
    };
    this.#add({ finish, interrupt: write });
  }

  /** @param replace gives the journal its new contents, which a power cut may undo until the next sync */
  #replaceWith(replace: () => void, isSnapshot = false): void {
    const old = this.#withoutCache();
    this.#otherJournals.push(old);
    this.#onlyCached = [];
    this.#isOpen = false;
    replace();
    this.#noteWritten("journal");
    for (const watcher of this.disk.watchers) watcher.replaced?.(old, this.#journal.bytes!, isSnapshot);
  }

  #noteWritten(kind: FileKind): void {
    this.#expected.add(kind);
    this.#displaced.delete(kind);
  }

  #takeDisplaced(): string[] {
    const names = [...this.#displaced].map((kind) => (kind === "text" ? this.#memory.fileName : this.name));
    if (this.#displaced.has("journal")) this.#isOpen = false;
    this.#displaced.clear();
    return names;
  }

  /** Discards everything from `offset` on, and writes `bytes` there without a sync. */
  #writeAtEnd(offset: number, bytes: Uint8Array, done: (error: Error | null) => void): void {
    this.#onlyCached = this.#onlyCached.filter(({ start }) => start < offset);
    this.#journal.append(offset, bytes, done);
  }

  /** Syncs the bytes that have just been appended, and the journal's name. */
  #sync(offset: number, bytes: Uint8Array): Error | null {
    const { disk } = this;
    const { onFailedSync } = disk;
    if (onFailedSync !== null) {
      disk.onFailedSync = null;
      this.#onlyCached.push({ start: offset, end: offset + bytes.length });
      onFailedSync();
      return new Error("EIO: i/o error, write");
    }
    this.#otherJournals = [];
    this.#purged.delete("journal");
    this.#mustHaveJournal = true;
    for (const watcher of disk.watchers) watcher.appended?.(bytes);
    return null;
  }

  /** Returns a copy of the journal, with zeros in place of the bytes whose sync has failed. */
  #withoutCache(): Uint8Array | null {
    const bytes = this.#journal.bytes?.slice() ?? null;
    for (const { start, end } of this.#onlyCached) bytes?.fill(0, start, end);
    return bytes;
  }

  get #isFull(): boolean {
    return this.#user.nowMs() < this.disk.fullUntilMs;
  }

  #setJournal(bytes: Uint8Array | null): void {
    if (bytes === null) this.#journal.remove();
    else this.#journal.replace([bytes], () => undefined);
  }

  #add(operation: Operation): void {
    if (this.#operations.push(operation) === 1) this.#begin();
  }

  #begin(): void {
    const { random, stalledUntilMs } = this.disk;
    const user = this.#user;
    const meanMs = random.chance(OPERATION.slowChance) ? OPERATION.slowMeanMs : OPERATION.meanMs;
    const endMs = user.nowMs() + Math.max(random.exponential(meanMs), user.slowWriteMs());
    user.at(Math.max(endMs, stalledUntilMs), () => {
      const operation = this.#operations.shift()!;
      if (this.#operations.length > 0) this.#begin();
      operation.finish();
    });
  }
}

/** Returns what a torn write at `offset` leaves: a prefix of the bytes, or zeros in some sectors. Zeros may follow. */
function tear(bytes: Uint8Array, offset: number, random: SeededRandom): Uint8Array {
  const torn = new Uint8Array(bytes.length + random.pick([0, SECTOR_BYTES]));
  if (random.chance(0.5)) {
    const length = random.below(bytes.length);
    torn.set(bytes.subarray(0, length));
    return random.chance(0.5) ? torn : torn.subarray(0, length);
  }
  torn.set(bytes);
  for (let at = -(offset % SECTOR_BYTES); at < bytes.length; at += SECTOR_BYTES)
    if (random.chance(0.5)) torn.fill(0, Math.max(0, at), at + SECTOR_BYTES);
  return torn;
}

function noSpace(): Error {
  return new Error("ENOSPC: no space left on device, write");
}
