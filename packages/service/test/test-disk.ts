import type { JournalFile, ServiceStorage } from "@corosync/engine";
import { type MemoryJournalFile, memoryStorage } from "@corosync/engine/internal";

/** The files of the service "journal" on one node. A test can stall the disk, fill it, and damage or copy its files. */
export class TestDisk {
  readonly files: ServiceStorage = memoryStorage()("journal");
  /** If set, every write fails with this error. */
  error: Error | null = null;
  /** Whether the record counts as restored from a backup. The next write of the record clears this. */
  isCopied = false;
  /** The names of the files that `purge` has deleted, until the node has noticed that. */
  #purged: string[] = [];
  #hasRecord = true;
  /** The writes that are waiting, or null if the disk is not stalled. */
  #stalled: (() => void)[] | null = null;
  /** The number of writes that may still finish before the disk stalls. */
  #writesLeft = Number.POSITIVE_INFINITY;

  /** @param isWatched whether the node checks that its files are in place, which takes a timer */
  constructor(readonly isWatched = false) {}

  get journal(): MemoryJournalFile {
    return this.files.journal as MemoryJournalFile;
  }

  /** The value for `TestNode.storage`. */
  readonly storage = (): ServiceStorage => {
    const { files, journal } = this;
    const slowJournal: JournalFile = {
      name: journal.name,
      read: (...parameters) => journal.read(...parameters),
      append: (offset, bytes, done) => this.#write(done, () => journal.append(offset, bytes, done)),
      rewrite: (offset, bytes, done) => this.#write(done, () => journal.rewrite(offset, bytes, done)),
      replace: (chunks, done) => this.#write(done, () => journal.replace(chunks, done)),
      stage: (offset, bytes, done) => this.#write(done, () => journal.stage(offset, bytes, done)),
      install: (keepsPrevious, done) => this.#write(done, () => journal.install(keepsPrevious, done)),
      readPrevious: (...parameters) => journal.readPrevious(...parameters),
      discard: (file, done) => journal.discard(file, done),
      setAside: (done) => this.#write(done, () => journal.setAside(done)),
      close: () => undefined,
    };
    const save: ServiceStorage["save"] = (text, done) =>
      this.#write(done, () => {
        this.isCopied = false;
        this.#hasRecord = true;
        files.save(text, done);
      });
    return {
      ...files,
      journal: slowJournal,
      save,
      load: () => (this.#hasRecord ? files.load() : null),
      ...(this.isWatched && { findDisplaced: (done) => done(this.#purged.splice(0)) }),
      inspect: () => ({ ...files.inspect(), isCopied: this.isCopied }),
    };
  };

  stall(): void {
    this.#stalled ??= [];
  }

  /** Lets `writes` further writes finish, and then stalls. */
  stallAfter(writes: number): void {
    this.#writesLeft = writes;
  }

  get isStalled(): boolean {
    return this.#stalled !== null;
  }

  /** Finishes the waiting writes. Call `settle` of the ring afterwards. */
  resume(): void {
    const writes = this.#stalled ?? [];
    this.#stalled = null;
    this.#writesLeft = Number.POSITIVE_INFINITY;
    for (const write of writes) write();
  }

  /** Finishes only the writes that are waiting now. */
  finishWrite(): void {
    for (const write of this.#stalled?.splice(0) ?? []) write();
  }

  /** Forgets the waiting writes, as a crash of the node does. */
  dropWrites(): void {
    this.#stalled?.splice(0);
  }

  /** Replaces the journal's bytes with what `change` returns, or deletes the journal if it returns null. */
  changeJournal(change: (bytes: Uint8Array) => Uint8Array | null): void {
    const bytes = change(Uint8Array.from(this.journal.bytes!));
    if (bytes !== null) this.journal.replace([bytes], () => undefined);
    else this.journal.remove();
  }

  /** Deletes the record and the journal under a running node. */
  purge(): void {
    this.#hasRecord = false;
    this.journal.remove();
    this.#purged = [this.files.fileName, this.journal.name];
  }

  /** Returns a disk with copies of the record and the journal. */
  backUp(): TestDisk {
    const backup = new TestDisk();
    const [record, { bytes }] = [this.files.load(), this.journal];
    if (record !== null) backup.files.save(record, () => undefined);
    if (bytes !== null) backup.journal.replace([bytes], () => undefined);
    backup.isCopied = true;
    return backup;
  }

  #write(done: (error: Error) => void, write: () => void): void {
    const attempt = () => (this.error === null ? write() : done(this.error));
    if (this.#writesLeft-- <= 0) this.stall();
    if (this.#stalled === null) attempt();
    else this.#stalled.push(attempt);
  }
}
