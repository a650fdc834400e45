import type { Copy } from "./copy.ts";
import type { Entry, LogPrefix, Position } from "./log.ts";

/** What a member must not forget, beside its log. */
export interface HardState {
  id: string;
  /** The highest term that the member has voted for. */
  promised: number;
  /** The shared time minus the wall clock, if that is negative. It keeps the shared time from jumping at a restart. */
  clockOffsetMs: number;
}

/** Where the log and the state stand. It is saved in one transaction with both. */
export interface RecordHead extends HardState {
  readonly appliedIndex: number;
  readonly commitIndex: number;
  readonly certainIndex: number;
  readonly lastIndex: number;
  readonly timeMs: number;
  readonly lastWrite: Position | null;
}

/** The changes since the last record. */
export interface LogRecord {
  readonly head: RecordHead;
  /** Replaces the entries up to its index, unless it is null. */
  readonly prefix: LogPrefix | null;
  /** The entries replace all after `from`. */
  readonly from: number;
  readonly entries: readonly Entry[];
}

/** Tracks which part of a replica is written, and which is durable. One sync is in progress at a time. */
export class Persistence {
  /** The highest promise that survives a power cut. */
  durablePromised = 0;
  #syncingPromised = 0;
  #written = { promised: 0, appliedIndex: 0, commitIndex: 0, startIndex: 0, generation: -1 };
  #syncedCommitIndex = 0;
  /** Whether a record and a sync are due although no vote or acknowledgement waits for them. */
  #isRecordDue = true;
  #isSyncDue = false;

  constructor(
    readonly copy: Copy,
    readonly hardState: HardState,
  ) {}

  /** Whether there is anything to write. */
  get hasChanges(): boolean {
    const { log, appliedIndex, generation } = this.copy;
    const written = this.#written;
    if (this.#isRecordDue || written.generation !== generation || written.appliedIndex < appliedIndex)
      return true;
    return log.writtenIndex < log.lastIndex || written.promised < this.hardState.promised;
  }

  /** Applying needs no sync, since a member that loses the transaction applies the entries again. */
  get needsSync(): boolean {
    const { log } = this.copy;
    return (
      this.#isSyncDue || log.durableIndex < log.writtenIndex || this.durablePromised < this.#written.promised
    );
  }

  /** Has the commit index made durable, too. It is what shows later that a directory holds acknowledged writes. */
  requestCommitIndex(): void {
    this.#isRecordDue ||= this.#syncedCommitIndex < this.copy.log.commitIndex;
  }

  /** Returns the changes since the last record. */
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

  /** Notes that a sync begins, which covers all records so far. */
  beginSync(): void {
    this.copy.log.syncingIndex = this.copy.log.writtenIndex;
    this.#syncingPromised = this.#written.promised;
    this.#syncedCommitIndex = this.#written.commitIndex;
    this.#isSyncDue = false;
  }

  /** Notes that the sync has ended. A truncation in the meantime has lowered `syncingIndex`. */
  synced(): void {
    this.copy.log.durableIndex = this.copy.log.syncingIndex;
    this.durablePromised = this.#syncingPromised;
  }

  /**
   * Takes in what a disk holds, before the member joins; the application has the state at `head.appliedIndex`. It may
   * have been only in the kernel's cache, so nothing counts as durable before the next sync.
   * @param isRolledBack whether the disk may have forgotten something, as a backup has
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
    // Otherwise it has forgotten what it promised later, so it comes back as a new member, which has no vote.
    if (!isRolledBack) hardState.id = head.id;
  }
}
