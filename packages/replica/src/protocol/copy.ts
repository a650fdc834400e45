import { invariantViolated } from "@corosync/support";
import { splitFields } from "./fields.ts";
import { type CommandsEntry, isWrite, Log, type Position, sizeOf } from "./log.ts";
import { parseSnapshotHead, type SnapshotHead } from "./messages.ts";
import type { Proposals } from "./proposals.ts";

/** The state machine to which a replica applies its committed log entries. The state machine must be deterministic. */
export interface Application {
  /**
   * Applies one command, and returns the result for the member that proposed the command. Must not throw for a
   * malformed command.
   * @param timeMs the shared time of the command, in milliseconds since 1970
   * @param limitBytes the size limit with which the state was created
   * @param format the format version of the term in which the command was appended
   */
  apply(command: Buffer, timeMs: number, limitBytes: number, format: number): unknown;
  /**
   * Yields a snapshot of the state as one or more chunks. Commands may be applied between two chunks. The complete
   * snapshot must describe the state at the time of its last chunk.
   */
  snapshot(): Iterable<Uint8Array>;
  /**
   * Starts building a new state from another member's snapshot. Pass each chunk to `add`, and then call `install` to
   * replace the current state with the new state.
   */
  openSnapshot(): { add(chunk: Buffer): void; install(): void };
}

/**
 * A snapshot that is being received. Each chunk is processed when it arrives, to avoid one long pause at the end of the
 * transfer.
 */
export type IncomingSnapshot = ReturnType<Application["openSnapshot"]> & { head: SnapshotHead };

/**
 * One member's copy of the replicated data: the log, and the state machine to which the committed entries are applied.
 */
export class Copy {
  readonly log: Log;
  appliedIndex = 0;
  /** The highest timestamp of any applied entry, on the cluster's shared clock, in milliseconds since 1970. */
  timeMs = 0;
  /**
   * The position of the last applied entry that contains a write, as opposed to bookkeeping only. Null if no write has
   * been applied.
   */
  lastWrite: Position | null = null;
  /** The number of times that the state has been replaced by a snapshot. */
  generation = 0;

  constructor(
    readonly application: Application,
    keptBytes: number,
    readonly session: number,
    readonly proposals: Proposals,
  ) {
    this.log = new Log(keptBytes);
  }

  /** True if this copy contains at least one write, either applied to the state or still waiting in the log. */
  get hasWrites(): boolean {
    return this.lastWrite !== null || this.log.entriesAfter(this.appliedIndex).some(isWrite);
  }

  /**
   * Applies committed entries to the state. Stops when all are applied, or when their total size reaches `maxBytes`.
   */
  applyCommitted(maxBytes: number): void {
    const { log } = this;
    if (this.appliedIndex < log.startIndex || this.appliedIndex > log.commitIndex)
      invariantViolated(`applied index ${this.appliedIndex} is not in ${log.startIndex}..${log.commitIndex}`);
    for (let bytes = 0; bytes < maxBytes && this.appliedIndex < log.commitIndex;) {
      const entry = log.at(++this.appliedIndex);
      if (entry.kind === "commands") this.#apply(entry);
      bytes += sizeOf(entry);
    }
  }

  /**
   * Yields a snapshot for another member: first a provisional `SnapshotHead`, then the chunks of the state. Entries may
   * be applied between two chunks, so the generator returns the final head, which replaces the provisional head.
   * @param reached called for each chunk with the current applied index, which is the snapshot's index if that chunk is
   *   the last
   */
  *snapshot(reached: (index: number) => void): Generator<Uint8Array, Uint8Array, undefined> {
    let head: SnapshotHead | null = null;
    for (const chunk of this.application.snapshot()) {
      const isFirst = head === null;
      head = { ...this.log.prefix(this.appliedIndex), timeMs: this.timeMs, lastWrite: this.lastWrite };
      reached(head.index);
      if (isFirst) yield Buffer.from(JSON.stringify(head));
      yield chunk;
    }
    return Buffer.from(JSON.stringify(head));
  }

  /**
   * Starts receiving a snapshot, given its first chunk, which holds the provisional head.
   * @throws SyntaxError if the head is invalid
   */
  openSnapshot(firstChunk: Buffer): IncomingSnapshot {
    return { head: parseSnapshotHead(firstChunk), ...this.application.openSnapshot() };
  }

  restore({ head, install }: IncomingSnapshot, isFork: boolean): void {
    install();
    this.appliedIndex = head.index;
    this.timeMs = head.timeMs;
    this.lastWrite = head.lastWrite;
    this.log.restore(head, isFork);
    this.generation++;
    this.proposals.snapshotRestored();
  }

  #apply(entry: CommandsEntry): void {
    const { application, log, appliedIndex } = this;
    const { limitBytes, format } = log.termAt(appliedIndex);
    this.timeMs = Math.max(this.timeMs, entry.timeMs);
    const results = (splitFields(entry.body) ?? []).map((each) =>
      application.apply(each, this.timeMs, limitBytes, format),
    );
    if (isWrite(entry)) this.lastWrite = log.positionOf(appliedIndex);
    if (entry.session === this.session) this.proposals.applied(entry.sequence, results);
  }
}
