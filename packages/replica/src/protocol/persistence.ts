import type { Copy } from "./copy.ts";
import type { Entry, LogPrefix, Position } from "./log.ts";

/** The values that a member with a disk must remember across restarts, in addition to its log. */
export interface HardState {
  id: string;
  /** The highest term number that the member has promised to vote for. */
  promised: number;
  /**
   * The cluster's shared time minus this member's wall clock, or 0 if that difference is positive. Adding the offset
   * after a restart keeps a wall clock that is ahead from making the shared time jump forward.
   */
  clockOffsetMs: number;
}

/**
 * The indexes and other metadata of a member's log and state machine. The head is saved in the same transaction as the
 * changes to the log and the state.
 */
export interface RecordHead extends HardState {
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly certainIndex: number;
  readonly lastIndex: number;
  readonly timeMs: number;
  readonly lastWrite: Position | null;
}

/** The changes to a member's log and metadata that one storage transaction has to write. */
export interface LogRecord {
  readonly head: RecordHead;
  /**
   * The new start of the log, after compaction or a snapshot: stored entries up to `prefix.index` are deleted. Null if
   * the start has not changed.
   */
  readonly prefix: LogPrefix | null;
  /** All stored entries after this index are replaced by `entries`. */
  readonly from: number;
  readonly entries: readonly Entry[];
}

/**
 * Tracks which parts of a replica's log and promise have been written to storage, and which have also been synced to
 * disk. At most one sync is in progress at a time.
 */
export class Persistence {
  /** The highest promised term number that has been synced to disk, and so survives a power failure. */
  durablePromised = 0;
  #syncingPromised = 0;
  #written = { promised: 0, appliedIndex: 0, commitIndex: 0, startIndex: 0, generation: -1 };
  #syncedCommitIndex = 0;
  /**
   * These two flags request a write and then a sync, even though no vote or acknowledgement is waiting for the disk.
   */
  #isRecordDue = true;
  #isSyncDue = false;

  constructor(
    readonly copy: Copy,
    readonly hardState: HardState,
  ) {}

  /** True if the replica has changes that have not been written to storage yet. */
  get hasChanges(): boolean {
    const { log, appliedIndex, generation } = this.copy;
    const written = this.#written;
    if (this.#isRecordDue || written.generation !== generation || written.appliedIndex < appliedIndex)
      return true;
    return log.writtenIndex < log.lastIndex || written.promised < this.hardState.promised;
  }

  /**
   * True if written changes have to be synced to disk. Applying entries does not require a sync, because a member that
   * loses that transaction applies the entries again.
   */
  get needsSync(): boolean {
    const { log } = this.copy;
    return (
      this.#isSyncDue || log.durableIndex < log.writtenIndex || this.durablePromised < this.#written.promised
    );
  }

  /**
   * Requests a write and a sync if the commit index has advanced since the last sync. After a restart, the saved commit
   * index is what shows that the directory holds acknowledged writes.
   */
  requestCommitIndex(): void {
    this.#isRecordDue ||= this.#syncedCommitIndex < this.copy.log.commitIndex;
  }

  /** Returns the changes since the previous call, and marks those changes as written. */
  takeRecord(): LogRecord {
    const { log, appliedIndex, timeMs, lastWrite, generation } = this.copy;
    const { startIndex, commitIndex, certainIndex, lastIndex } = log;
    const head = { ...this.hardState, appliedIndex, commitIndex, certainIndex, lastIndex, timeMs, lastWrite };
    const hasSameStart = this.#written.generation === generation && this.#written.startIndex === startIndex;
    const from = Math.max(log.writtenIndex, startIndex);
    log.writtenIndex = lastIndex;
    this.#written = { promised: head.promised, appliedIndex, commitIndex, startIndex, generation };
    this.#isSyncDue ||= this.#isRecordDue;
    this.#isRecordDue = false;
    return {
      head,
      prefix: hasSameStart ? null : log.prefix(startIndex),
      from,
      entries: log.entriesAfter(from),
    };
  }

  /** Called when a disk sync begins. The sync covers all records that have been taken so far. */
  beginSync(): void {
    this.copy.log.syncingIndex = this.copy.log.writtenIndex;
    this.#syncingPromised = this.#written.promised;
    this.#syncedCommitIndex = this.#written.commitIndex;
    this.#isSyncDue = false;
  }

  /**
   * Called when the disk sync has finished, to mark what it covered as durable. Entries that were truncated during the
   * sync are not marked, because truncation lowers `syncingIndex`.
   */
  synced(): void {
    this.copy.log.durableIndex = this.copy.log.syncingIndex;
    this.durablePromised = this.#syncingPromised;
  }

  /**
   * Restores the log and the hard state from storage, before the member joins its group. The application must already
   * hold the state at `head.appliedIndex`. Nothing counts as durable until the next sync, because the loaded data may
   * have come from the kernel's page cache.
   * @param isRolledBack true if the storage may have lost recent changes, for example because it was restored from a
   *   backup
   */
  load(
    { head, prefix, entries }: Pick<LogRecord, "head" | "entries"> & { readonly prefix: LogPrefix },
    isRolledBack: boolean,
  ): void {
    const { copy, hardState } = this;
    const { log } = copy;
    log.restore(prefix);
    for (const entry of entries) log.append(entry);
    log.commitTo(head.commitIndex);
    log.certainTo(head.certainIndex);
    log.pin();
    log.writtenIndex = log.lastIndex;
    copy.appliedIndex = head.appliedIndex;
    copy.timeMs = head.timeMs;
    copy.lastWrite = head.lastWrite;
    hardState.promised = head.promised;
    hardState.clockOffsetMs = head.clockOffsetMs;
    // A member whose storage was rolled back may have forgotten later promises. Such a member keeps its new random id,
    // and so returns as a new member without a vote.
    if (!isRolledBack) hardState.id = head.id;
  }
}
