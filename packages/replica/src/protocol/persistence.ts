import { invariantViolated } from "@corosync/codec";
import type { Copy, IncomingSnapshot } from "./copy.ts";
import { joinFields, splitFields } from "./fields.ts";
import { decodeEntry, encodeEntry } from "./messages.ts";

/** What a member must not forget, beside its log. */
export interface HardState {
  id: string;
  /** The highest term that the member has voted for. */
  promised: number;
  /** The shared time minus the wall clock, if that is negative. It keeps the shared time from jumping at a restart. */
  clockOffsetMs: number;
}

/** The first field of a record. The other fields are entries, which replace all entries after `from`. */
interface RecordHead extends HardState {
  readonly from: number;
  readonly commitIndex: number;
  readonly certainIndex: number;
}

/** Tracks which part of a replica is on its disk. One write is in progress at a time. */
export class Persistence {
  /** The highest promise that survives a power cut. */
  durablePromised = 0;
  #writtenPromised = 0;
  #writtenCommitIndex = 0;
  #isRecordDue = false;
  /** The generation of the state that the snapshot on the disk belongs to, with and without the write in progress. */
  #generation = -1;
  #durableGeneration = -1;

  constructor(
    readonly copy: Copy,
    readonly hardState: HardState,
  ) {}

  /** Whether the disk needs a snapshot before it can take records: the state was replaced, or the disk fell behind. */
  get needsSnapshot(): boolean {
    const { generation, log } = this.copy;
    return this.#generation !== generation || log.writtenIndex < log.startIndex;
  }

  /** Whether there is anything to write. */
  get hasChanges(): boolean {
    const { log } = this.copy;
    if (this.needsSnapshot || this.#isRecordDue) return true;
    return log.writtenIndex < log.lastIndex || this.#writtenPromised < this.hardState.promised;
  }

  /** Has the commit index written, too. It is what shows later that a directory holds acknowledged writes. */
  requestCommitIndex(): void {
    this.#isRecordDue ||= this.#writtenCommitIndex < this.copy.log.commitIndex;
  }

  /** Returns the changes since the last record or snapshot. */
  takeRecord(): Uint8Array {
    const { log } = this.copy;
    const { writtenIndex: from, commitIndex, certainIndex } = log;
    if (this.needsSnapshot) invariantViolated(`a record from ${from} does not continue the disk`);
    const head: RecordHead = { ...this.hardState, from, commitIndex, certainIndex };
    log.writtenIndex = log.lastIndex;
    this.#writtenPromised = head.promised;
    this.#writtenCommitIndex = commitIndex;
    this.#isRecordDue = false;
    return joinFields([JSON.stringify(head), ...log.entriesAfter(from).map(encodeEntry)]);
  }

  /** Returns the chunks of the current state. The next record continues from it, unless `needsSnapshot` by then. */
  *takeSnapshot(): Generator<Uint8Array, void, undefined> {
    this.#generation = this.copy.generation;
    this.copy.log.writtenIndex = this.copy.appliedIndex;
    yield* this.copy.snapshot();
  }

  /** Notes that the last record is durable. A truncation in the meantime has lowered `writtenIndex`. */
  written(): void {
    this.copy.log.durableIndex = this.copy.log.writtenIndex;
    this.durablePromised = this.#writtenPromised;
    this.#durableGeneration = this.#generation;
  }

  /** Notes that the last write has not changed the disk. */
  notWritten(): void {
    this.copy.log.writtenIndex = this.copy.log.durableIndex;
    this.#generation = this.#durableGeneration;
    this.#isRecordDue = true;
  }

  /**
   * Takes in what a disk holds, before the member joins. It may have been only in the kernel's cache. That is safe,
   * because the member acknowledges nothing before a later record is durable, and with it all that precedes it.
   * @param frames the chunks of a snapshot, then one record or more
   * @param isCopy called afterwards: whether the files were copied here, as from a backup
   */
  load(
    frames: Iterable<{ readonly isRecord: boolean; readonly payload: Buffer }>,
    isCopy: () => boolean,
  ): void {
    const { copy, hardState } = this;
    const { log } = copy;
    let snapshot: IncomingSnapshot | undefined;
    let head: RecordHead | undefined;
    for (const { isRecord, payload } of frames) {
      if (snapshot === undefined) snapshot = copy.openSnapshot(payload);
      else if (!isRecord) snapshot.add(payload);
      else {
        if (head === undefined) copy.restore(snapshot, false);
        const [first, ...entries] = splitFields(payload)!;
        head = JSON.parse(`${first}`) as RecordHead;
        log.truncate(head.from);
        for (const entry of entries) log.append(decodeEntry(entry));
        log.commitTo(head.commitIndex);
        log.certainTo(head.certainIndex);
        copy.applyCommitted(Number.POSITIVE_INFINITY);
        log.compact(copy.appliedIndex, false);
      }
    }
    if (head === undefined) return;
    hardState.promised = head.promised;
    hardState.clockOffsetMs = head.clockOffsetMs;
    log.pin();
    log.writtenIndex = log.durableIndex = log.lastIndex;
    this.#isRecordDue = true;
    // A backup has forgotten what its member promised later, so it comes back as a new member, which has no vote.
    if (isCopy()) return;
    hardState.id = head.id;
    this.#generation = this.#durableGeneration = copy.generation;
  }
}
