import type { JournalFile } from "@corosync/engine";
import type { Head } from "../protocol/messages.ts";
import { JournalParser } from "./journal-format.ts";
import { ReadError } from "./range-reader.ts";

/** Some consecutive lines of a journal that is being loaded, in the form of a state transfer. */
export interface LoadedPortion {
  readonly lines: readonly string[];
  /** Set in the last portion. */
  readonly head: Head | null;
  /** True if the file has an older format. */
  readonly isOld: boolean;
  /** Set if the earlier portions must be discarded, because the next portion is the first one again. */
  readonly restarts?: true;
}

/**
 * Reads a journal whose end is not known yet. If the node was stopped while it received missed entries, the file ends
 * with lines that do not count. That is rare, so the reader then begins again, and stops before those lines.
 */
export class LoadReader {
  parser: JournalParser = new JournalParser();
  #offset = 0;
  #endBytes = Number.POSITIVE_INFINITY;

  /** @param atEnd is called at the end of the file, and passes an error if the lines may not be the whole file */
  constructor(
    private readonly file: Pick<JournalFile, "read">,
    private readonly portionBytes: number,
    private readonly atEnd: (done: (error: Error | null) => void) => void,
  ) {}

  /** Use it within an operation of the disk queue. */
  read(done: (portion: LoadedPortion | Error) => void): void {
    this.file.read(this.#offset, Math.min(this.portionBytes, this.#endBytes - this.#offset), (bytes) => {
      if (bytes instanceof Error) done(new ReadError(bytes.message));
      else if (bytes.length > 0) done(this.#parse(bytes));
      else this.atEnd((error) => done(error ?? this.#parse(bytes)));
    });
  }

  #parse(bytes: Uint8Array): LoadedPortion | Error {
    const { parser } = this;
    this.#offset += bytes.length;
    try {
      if (bytes.length > 0) return { lines: parser.push(bytes), head: null, isOld: parser.isOld };
      const portion = { lines: [], head: parser.finish(), isOld: parser.isOld };
      if (parser.uncountedLines === 0) return portion;
      this.#endBytes = parser.countedBytes;
      this.#offset = 0;
      this.parser = new JournalParser();
      return { ...portion, head: null, restarts: true };
    } catch (error) {
      return error as Error;
    }
  }
}
