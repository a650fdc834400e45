import { invariantViolated } from "@corosync/support";
import { splitFields } from "./fields.ts";
import { type CommandsEntry, isWrite, Log, type Position, sizeOf } from "./log.ts";
import { parseSnapshotHead, type SnapshotHead } from "./messages.ts";
import type { Proposals } from "./proposals.ts";

/** The state to which a replica applies its log. It must be deterministic. */
export interface Application {
  /**
   * Returns what the command's proposer gets. It must not throw for a command that is malformed.
   * @param limitBytes the size limit with which the state was created
   * @param format that of the command's term
   */
  apply(command: Buffer, timeMs: number, limitBytes: number, format: number): unknown;
  /** Yields one chunk or more. Commands may be applied meanwhile, and the snapshot has the state at its last chunk. */
  snapshot(): Iterable<Uint8Array>;
  /** Begins to build another state from the chunks of a snapshot. `install` makes it the state. */
  openSnapshot(): { add(chunk: Buffer): void; install(): void };
}

/** A snapshot whose chunks are taken in as they arrive, to avoid one long pause at the end. */
export type IncomingSnapshot = ReturnType<Application["openSnapshot"]> & { head: SnapshotHead };

/** One member's log, and the state to which it applies the committed entries. */
export class Copy {
  readonly log: Log;
  appliedIndex = 0;
  /** The shared time of the last applied entry. */
  timeMs = 0;
  /** The last applied entry that a program would miss. */
  lastWrite: Position | null = null;
  /** How often the state has been replaced by a snapshot. */
  generation = 0;

  constructor(
    readonly application: Application,
    keptBytes: number,
    readonly session: number,
    readonly proposals: Proposals,
  ) {
    this.log = new Log(keptBytes);
  }

  /** Whether anybody has ever written to this state, as far as this log knows. */
  get hasWrites(): boolean {
    return this.lastWrite !== null || this.log.entriesAfter(this.appliedIndex).some(isWrite);
  }

  /** Applies committed entries, until they add up to `maxBytes`. */
  applyCommitted(maxBytes: number): void {
    const { log } = this;
    if (this.appliedIndex < log.startIndex || this.appliedIndex > log.commitIndex)
      invariantViolated(`applied index ${this.appliedIndex} is not in ${log.startIndex}..${log.commitIndex}`);
    for (let bytes = 0; bytes < maxBytes && this.appliedIndex < log.commitIndex; ) {
      const entry = log.at(++this.appliedIndex);
      if (entry.kind === "commands") this.#apply(entry);
      bytes += sizeOf(entry);
    }
  }

  /**
   * Yields a head and the chunks of the state. Returns the head that replaces the first.
   * @param reached is called with each index at which the snapshot may turn out to end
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

  /** @throws SyntaxError for an invalid head */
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
