import type { JournalFile } from "@corosync/engine";
import { JournalParser, type Point } from "./journal-format.ts";

/** The file could not be read, for example because of its permissions. Its contents may be intact. */
export class ReadError extends Error {}

/** Reads and checks the lines of a journal that follow a point. Use it within an operation of the disk queue. */
export class RangeReader {
  readonly #parser: JournalParser;
  /** The position of the next byte, which may be inside a line. */
  offset: number;

  constructor(
    private readonly readFile: JournalFile["read"],
    start: Point,
  ) {
    this.#parser = new JournalParser(start);
    this.offset = start.bytes;
  }

  /** The point after the last line that has been returned. */
  get point(): Point {
    return this.#parser.end.point;
  }

  /** Reads up to `length` further bytes, but none from `endBytes` on, and passes the lines that they complete. */
  read(length: number, endBytes: number, done: (lines: string[] | Error) => void): void {
    if (this.offset === endBytes) done([]);
    else
      this.readFile(this.offset, Math.min(length, endBytes - this.offset), (bytes) =>
        done(bytes instanceof Error ? new ReadError(bytes.message) : this.#parse(bytes, endBytes)),
      );
  }

  #parse(bytes: Uint8Array, endBytes: number): string[] | Error {
    this.offset += bytes.length;
    try {
      const lines = this.#parser.parse(bytes);
      const isCutOff = this.offset === endBytes ? this.point.bytes !== endBytes : bytes.length === 0;
      return isCutOff ? new Error("the end of the file is missing or damaged") : lines;
    } catch (error) {
      return error as Error;
    }
  }
}
