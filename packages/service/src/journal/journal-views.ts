import type { JournalFile } from "@corosync/engine";
import type { Journals } from "../protocol/admin-requests.ts";
import type { Sizes } from "../protocol/sizes.ts";
import type { DiskOperation } from "./disk-queue.ts";
import type { JournalEnd, Point } from "./journal-format.ts";
import { GoneError, JournalView, type Segment } from "./journal-view.ts";

interface ViewedJournal {
  readonly file: Pick<JournalFile, "read" | "readPrevious">;
  readonly end: JournalEnd;
  readonly sizes: Sizes;
  enqueue(operation: DiskOperation): void;
  afterWrites(written: () => void): void;
}

export interface OpenView {
  /** May be called more than once. */
  close(): void;
}

/**
 * Knows which files of a journal can be read for other nodes, and who is reading them. A snapshot does not replace the
 * journal while a view is open. The previous journal is used only if this run of the node has written it.
 */
export class JournalViews {
  #file = 0;
  #previous: Segment | null = null;
  readonly #open = new Set<OpenView>();
  #allClosed: (() => void) | null = null;

  constructor(private readonly journal: ViewedJournal) {}

  get isAnyOpen(): boolean {
    return this.#open.size > 0;
  }

  /** Calls `opened` with a view of the entries that have been appended so far, when they are on disk. */
  open(opened: (view: JournalView) => void): OpenView {
    const { journal } = this;
    const handle: OpenView = { close: () => this.#close(handle) };
    this.#open.add(handle);
    journal.afterWrites(() => {
      const current: Segment = {
        file: this.#file,
        end: journal.end,
        read: (...range) => journal.file.read(...range),
      };
      const parts = {
        portionBytes: journal.sizes.portionBytes,
        enqueue: (operation: DiskOperation) => journal.enqueue(operation),
        explain: (file: number, error: Error) => this.#explain(file, error),
      };
      opened(new JournalView(parts, this.#previous === null ? [current] : [current, this.#previous]));
    });
    return handle;
  }

  /** Describes the files as far as they have been written. Null if there is no journal yet. */
  get extents(): Journals | null {
    const { bytes, firstBatch } = this.journal.end;
    const previous = this.#previous;
    if (firstBatch === null) return null;
    return {
      present: { file: this.#file, bytes, firstBatch },
      previous: previous && {
        file: previous.file,
        bytes: previous.end.bytes,
        firstBatch: previous.end.firstBatch!,
        continuation: previous.continuation!,
      },
    };
  }

  /** Reads at most one portion of a file, unchecked and without a view. Passes no bytes if the file is gone. */
  readBytes(file: number, offset: number, length: number, take: (bytes: Uint8Array | Error) => void): void {
    const { journal } = this;
    const range = [offset, Math.min(length, journal.sizes.portionBytes)] as const;
    journal.enqueue((done) => {
      const finish = (bytes: Uint8Array | Error) => {
        const isMissing = bytes instanceof Error || bytes.length === 0;
        const error =
          isMissing && this.#explain(file, bytes instanceof Error ? bytes : new Error("its end is missing"));
        take(error instanceof GoneError ? new Uint8Array() : error || bytes);
        done(null);
      };
      if (file === this.#file) journal.file.read(...range, finish);
      else if (file === this.#previous?.file) this.#previous.read(...range, finish);
      else finish(new Uint8Array());
    });
  }

  /** Only one function can wait. */
  whenAllClosed(closed: () => void): void {
    this.#allClosed = closed;
  }

  /**
   * Called before the journal continues in another file.
   *
   * @param continuation the end of the new file, if the old file is kept and ends with the same entry
   */
  replaced(continuation: Point | null): void {
    const { journal } = this;
    const read: Segment["read"] = (...range) => journal.file.readPrevious(...range);
    this.#previous = continuation && { file: this.#file, end: journal.end, read, continuation };
    this.#file++;
  }

  forgetPrevious(): void {
    this.#previous = null;
  }

  #close(handle: OpenView): void {
    if (!this.#open.delete(handle) || this.isAnyOpen) return;
    const closed = this.#allClosed;
    this.#allClosed = null;
    closed?.();
  }

  #explain(file: number, error: Error): Error {
    if (file === this.#file) return error;
    if (file === this.#previous?.file) this.forgetPrevious();
    return new GoneError(error.message);
  }
}
