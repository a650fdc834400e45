/**
 * Replaces a journal that has grown with a shorter one, while the node keeps applying and storing entries.
 *
 * 1. The lines of a capture (values/capture.ts) are written to the staged journal as the state machine produces them.
 * 2. The batches that the current journal has received since the capture's moment are copied behind those lines.
 * 3. When the copy has caught up, the staged journal is renamed over the current one, which becomes the previous one.
 *
 * Until the last step, the current journal has everything. So the snapshot can fail or be cancelled at any time.
 */
import { CaptureReader } from "../process/capture-reader.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { Batch } from "../protocol/transfer-lines.ts";
import type { Journal } from "./journal.ts";
import { RangeReader } from "./range-reader.ts";
import { StagedJournal } from "./staged-journal.ts";

export interface SnapshotListener {
  /** Describes the copy at the capture's moment, or returns null to cancel the snapshot. */
  describe(): Omit<Batch, "entries"> | null;
  /** Called once. `failure` is null if the snapshot has replaced the journal, or has been cancelled. */
  ended(failure: string | null): void;
}

export class BackgroundSnapshot {
  readonly #capture: CaptureReader;
  readonly #staged: StagedJournal;
  /** The lines that wait for the next write, and their length. */
  readonly #lines: string[] = [];
  #characters = 0;
  /** The batch that follows the slices. */
  #firstBatch = "";
  /** Reads the batches that follow the capture's moment. */
  #tail: RangeReader | null = null;
  #hasEnded = false;

  constructor(
    tasks: Pick<TaskQueue, "run" | "takeCaptureId">,
    private readonly journal: Journal,
    private readonly listener: SnapshotListener,
  ) {
    this.#staged = new StagedJournal(journal.file);
    this.#capture = new CaptureReader(
      { tasks, journal },
      { isForJournal: true },
      {
        begun: () => this.#begin(),
        lines: (lines, isLast) => this.#take(lines, isLast),
        failed: (cause) => this.#abandon(cause),
      },
    );
  }

  cancel(): void {
    this.#abandon(null);
  }

  #begin(): void {
    const { journal } = this;
    const head = this.listener.describe();
    if (head === null) {
      this.cancel();
      return;
    }
    this.#firstBatch = JSON.stringify({ ...head, entries: [] } satisfies Batch);
    journal.noteSnapshotAttempt();
    journal.afterWrites(() => {
      this.#tail = new RangeReader((...range) => journal.file.read(...range), journal.end.point);
    });
  }

  #take(lines: readonly string[], isLast: boolean): void {
    for (const line of lines) {
      this.#lines.push(line);
      this.#characters += line.length;
    }
    if (!isLast && this.#characters < this.journal.sizes.portionBytes) {
      this.#capture.next();
      return;
    }
    const portion = [...this.#lines.splice(0), ...(isLast ? [this.#firstBatch] : [])];
    this.#characters = 0;
    this.#enqueue((done) =>
      this.#staged.write(portion, (error) => {
        if (error === null && isLast) this.#copyTail(this.journal.end.bytes);
        else if (error === null) this.#capture.next();
        done(error);
      }),
    );
  }

  /**
   * Copies one portion and twice as much as the journal has grown since the previous step, so the copy catches up at any rate of
   * writes. No batch can be written between the last copy and the renaming, because they are one operation.
   */
  #copyTail(seenBytes: number): void {
    const { journal } = this;
    this.#enqueue((done) => {
      const tail = this.#tail!;
      const { bytes } = journal.end;
      const copied = (error: Error | null) => {
        if (error !== null || this.#hasEnded) return done(error);
        if (tail.offset === bytes && !journal.views.isAnyOpen) return this.#install(done);
        if (tail.offset < bytes) this.#copyTail(bytes);
        else journal.views.whenAllClosed(() => this.#copyTail(journal.end.bytes));
        done(null);
      };
      tail.read(2 * (bytes - seenBytes) + journal.sizes.portionBytes, bytes, (lines) =>
        lines instanceof Error ? done(lines) : this.#staged.write(lines, copied),
      );
    });
  }

  #install(done: (error: Error | null) => void): void {
    const { journal } = this;
    // Whatever has taken the journal's place must be kept. The node then cancels this snapshot.
    journal.check(() => {
      if (this.#hasEnded) return done(null);
      journal.install(this.#staged.end, true, (result) => {
        if (result === true) this.#end(null);
        done(result === true ? null : result || new Error("something has removed the new file"));
      });
    });
  }

  /** Adds a disk operation whose error ends the snapshot, and is not repeated. */
  #enqueue(operation: (done: (error: Error | null) => void) => void): void {
    this.journal.enqueue((done) => {
      if (this.#hasEnded) return done(null);
      operation((error) => {
        if (error !== null) this.#abandon(error.message);
        done(null);
      });
    });
  }

  #abandon(failure: string | null): void {
    if (this.#hasEnded) return;
    this.#capture.release();
    this.#end(failure);
    this.journal.discardStaged();
  }

  #end(failure: string | null): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.listener.ended(failure);
  }
}
