import type { Copy } from "./copy.ts";
import type { Entry } from "./log.ts";
import { readChunk } from "./snapshot.ts";

/** The contents of a disk: a snapshot, and the records that were written after it. */
export interface Saved {
  readonly chunks: readonly Uint8Array[];
  /** There is at least one. */
  readonly records: readonly Uint8Array[];
  /** Whether the files were copied here, as from a backup, so that later records may have existed. */
  readonly isCopy: boolean;
}

/** The first line of a record. The other lines are entries, which replace all entries after `from`. */
interface RecordHead extends HardState {
  readonly from: number;
  readonly commitIndex: number;
  readonly certainIndex: number;
}

/** What a member must not forget, beside its log. */
export interface HardState {
  id: string;
  /** The highest term that the member has voted for. */
  promised: number;
  /** The shared time minus the wall clock, if that is negative. It keeps the shared time from jumping at a restart. */
  clockOffsetMs: number;
}

/** Tracks which part of a replica is on its disk. One write is in progress at a time. */
export class Persistence {
  /** The highest promise that survives a power cut. */
  durablePromised = 0;
  #writtenPromised = 0;
  #writtenCommitIndex = 0;
  #isCommitDue = false;
  /** The generation of the state that the snapshot on the disk belongs to. */
  #generation = -1;

  constructor(
    readonly copy: Copy,
    readonly hardState: HardState,
  ) {}

  /** Whether the disk needs a snapshot before it can take records. */
  get needsSnapshot(): boolean {
    return this.#generation !== this.copy.generation;
  }

  /** Whether there is anything to write. */
  get hasChanges(): boolean {
    const { log } = this.copy;
    if (this.needsSnapshot || this.#isCommitDue) return true;
    return log.writtenIndex < log.lastIndex || this.#writtenPromised < this.hardState.promised;
  }

  /** The number of characters in the log in memory, which includes all that waits for the disk. */
  get logCharacters(): number {
    return this.copy.log.characters;
  }

  /** Has the commit index written, too. It is what shows later that a directory holds acknowledged writes. */
  requestCommitIndex(): void {
    this.#isCommitDue = this.#writtenCommitIndex < this.copy.log.commitIndex;
  }

  /** Returns the changes since the last record or snapshot. */
  takeRecord(): string {
    const { log } = this.copy;
    const { writtenIndex: from, commitIndex, certainIndex } = log;
    const head: RecordHead = { ...this.hardState, from, commitIndex, certainIndex };
    log.writtenIndex = log.lastIndex;
    this.#writtenPromised = head.promised;
    this.#writtenCommitIndex = commitIndex;
    this.#isCommitDue = false;
    return [head, ...log.entriesAfter(from)].map((line) => JSON.stringify(line)).join("\n");
  }

  /** Returns the chunks of the current state. The next record continues from it, unless `needsSnapshot` by then. */
  *takeSnapshot(): Generator<string, void, undefined> {
    this.#generation = this.copy.generation;
    this.copy.log.writtenIndex = this.copy.application.appliedIndex;
    yield* this.copy.readSnapshot((chunks) => chunks);
  }

  /**
   * Returns a function that undoes the next `takeSnapshot`, so that records continue the old contents of the disk. That
   * function returns false if it is too late, because the entries in between are gone or the state was replaced.
   */
  checkpoint(): () => boolean {
    const { log } = this.copy;
    const { writtenIndex } = log;
    const generation = this.#generation;
    return () => {
      this.#generation = generation;
      if (this.needsSnapshot || log.startIndex > writtenIndex) return false;
      log.writtenIndex = Math.min(writtenIndex, Math.max(log.writtenIndex, this.#writtenCommitIndex));
      return true;
    };
  }

  /** Notes that the last record is durable. A truncation in the meantime has lowered `writtenIndex`. */
  written(): void {
    this.copy.log.durableIndex = this.copy.log.writtenIndex;
    this.durablePromised = this.#writtenPromised;
  }

  /** @throws CsError CS_ERR_VERSION; any error of the program's `restore` */
  load({ chunks, records, isCopy }: Saved): void {
    const { copy, hardState } = this;
    const snapshot = copy.application.openSnapshot(chunks[0]!);
    for (const chunk of chunks.slice(1)) snapshot.add(chunk);
    copy.restore(snapshot, false);
    for (const record of records) {
      const lines: unknown[] = [];
      readChunk(record, JSON, lines);
      const [head, ...entries] = lines as [RecordHead, ...Entry[]];
      copy.log.truncate(head.from);
      for (const entry of entries) copy.log.append(entry);
      copy.log.commitTo(head.commitIndex);
      copy.log.certainTo(head.certainIndex);
      hardState.promised = head.promised;
      // A backup has forgotten what its member promised later, so it comes back as a new member, which has no vote.
      if (!isCopy) hardState.id = head.id;
      hardState.clockOffsetMs = head.clockOffsetMs ?? 0;
    }
    copy.log.pin();
    copy.log.writtenIndex = copy.log.lastIndex;
    this.#writtenPromised = hardState.promised;
    this.#writtenCommitIndex = copy.log.commitIndex;
    if (!isCopy) this.#generation = copy.generation;
    this.written();
  }
}
