/**
 * A state that this node is receiving. It lasts across rounds, so that a membership change does not restart the transfer.
 *
 * The state machine discards its outdated state first, so that its heap never holds two. Each portion of the transfer then
 * goes to the state machine and to the disk. A whole state is written to the staged journal. Missed entries are appended
 * to the current journal, where they count only once a batch follows them (journal-format.ts). Either way, the node's
 * files hold the old copy until `commit`, and the node keeps announcing that copy.
 */
import { Fifo } from "@corosync/support";
import type { TaskQueue } from "../process/task-queue.ts";
import type { Announcement, Piece } from "../protocol/messages.ts";
import { INCOMING } from "../protocol/tasks.ts";
import { type Batch, linesOf } from "../protocol/transfer-lines.ts";
import type { DiskOperation } from "./disk-queue.ts";
import type { Journal } from "./journal.ts";
import type { JournalEnd } from "./journal-format.ts";
import { StagedJournal } from "./staged-journal.ts";

export class IncomingState {
  /** Where the sender must continue, if the transfer can be resumed. */
  position: Announcement["transfer"];
  /** The size of the portions that have not been loaded and stored yet. */
  waitingBytes = 0;
  readonly #portions = new Fifo<readonly Piece[]>();
  readonly #staged: StagedJournal | null;
  /** The end of the missed entries in the current journal, once one has been written. */
  #end: JournalEnd | null = null;
  #finished: (() => void) | null = null;
  #isCancelled = false;

  /** @param isCatchUp true if the transfer has only the entries that follow this node's copy */
  constructor(
    private readonly tasks: Pick<TaskQueue, "run">,
    private readonly journal: Journal,
    readonly isCatchUp: boolean,
  ) {
    this.#staged = isCatchUp ? null : new StagedJournal(journal.file);
    tasks.run({ type: "unload", isBase: isCatchUp });
  }

  /** @param pieces the pieces of some whole lines */
  add(pieces: readonly Piece[]): void {
    this.waitingBytes += sizeOf(pieces);
    this.#portions.push(pieces);
    if (this.#portions.length === 1) this.#takeNext();
  }

  /** Calls `finished` when all portions so far are loaded and stored. A later call replaces the function. */
  whenFinished(finished: (() => void) | null): void {
    this.#finished = finished;
    if (this.#portions.length === 0) this.#takeNext();
  }

  cancel(): void {
    this.#isCancelled = true;
    if (!this.isCatchUp) this.journal.discardStaged();
  }

  /** Makes the received lines a part of the journal. Later writes follow them. @param head describes the new copy */
  commit(head: Omit<Batch, "entries">): void {
    const { journal } = this;
    const staged = this.#staged;
    this.#store([JSON.stringify({ ...head, entries: [] } satisfies Batch)]);
    journal.exists = true;
    if (staged === null) journal.afterWrites(() => journal.commitExtension(this.#end!));
    else journal.installReceived(staged);
  }

  /** Only one portion is in the state machine's queue at a time, because the next round waits for that queue. */
  #takeNext(): void {
    const { tasks, journal } = this;
    const pieces = this.#portions.first;
    if (this.#isCancelled) return;
    if (pieces === undefined) {
      const finished = this.#finished;
      this.#finished = null;
      finished?.();
      return;
    }
    for (const piece of pieces) tasks.run({ type: "read", source: INCOMING, piece });
    // A snapshot that was requested earlier has been passed to the journal when this task returns.
    tasks.run({ type: "ping" }, () => {
      this.#store(linesOf(pieces.map(({ text }) => text)));
      journal.afterWrites(() => {
        this.waitingBytes -= sizeOf(this.#portions.shift()!);
        this.#takeNext();
      });
    });
  }

  #store(lines: readonly string[]): void {
    const { journal } = this;
    const staged = this.#staged;
    if (staged !== null)
      this.#enqueue((done) => {
        journal.needsStaged = true;
        staged.write(lines, done);
      });
    // A torn write is recognized only if it has a single line.
    else
      for (const line of lines)
        this.#enqueue((done) =>
          journal.extend(this.#end ?? journal.end, line, (result) => {
            if (!(result instanceof Error)) this.#end = result;
            done(result instanceof Error ? result : null);
          }),
        );
  }

  #enqueue(operation: DiskOperation): void {
    this.journal.enqueue((done) => (this.#isCancelled ? done(null) : operation(done)));
  }
}

function sizeOf(pieces: readonly Piece[]): number {
  return pieces.reduce((sum, { text }) => sum + text.length, 0);
}
