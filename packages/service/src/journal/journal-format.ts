/**
 * The layout of a service's journal, the file that holds a node's copy of the state.
 *
 * Each line has a checksum, the length of its text in bytes, and the text. The first two are eight hexadecimal digits
 * each, and are followed by a space. The checksum is the CRC-32 of the texts of all lines so far, so a line that is
 * missing or out of place is noticed. The texts are, in this order:
 *
 * 1. `#format 6`.
 * 2. The lines of a state transfer (transfer-lines.ts): a snapshot, and possibly the entries that followed it on the sender.
 * 3. At least one `Batch` as JSON. Each further batch is one write, and is appended after its entries have run.
 *
 * The entries that a node has missed are appended as lines of a state transfer. Such lines count only if a batch follows
 * them, so an interrupted transfer leaves the copy as it was.
 *
 * A power cut can tear the last write, which leaves a line that is too short or contains zeros. No caller has been told
 * of such a write, so it is ignored, and so are zeros at the end of the file. Any other invalid line is damage.
 *
 * A damaged file can have any size, so the parser keeps only the bytes of a line that may still turn out to be valid. It
 * reports damage as soon as no further bytes could make the file's end look like a torn write.
 */

import { unreadableFormat } from "@corosync/codec/internal";
import * as v from "valibot";
import { concatenate, crc32, encodeUtf8, STRING_CHARACTERS_MAX } from "../node-library.ts";
import { type Copy, type Head, headSchema } from "../protocol/messages.ts";
import { decodeText, JOURNAL_FORMATS } from "../protocol/requests.ts";
import { isBatch, isPackedBatches, packLines } from "../protocol/transfer-lines.ts";

const FORMAT_PREFIX = "#format ";
export const FORMAT_LINE = formatLineOf(JOURNAL_FORMATS.newest);
const HEADER = /^([0-9a-f]{8}) ([0-9a-f]{8}) $/;
const HEADER_BYTES = 18;
const BATCH_START = '{"copy":';
const NEWLINE = 0x0a;
/** The text of a line is one string, and all but a few megabytes of a long text are base64. */
const LINE_BYTES_MAX = HEADER_BYTES + STRING_CHARACTERS_MAX;
/** The typical factor by which compression shrinks batches. */
const BATCH_COMPRESSION = 8;
/** The least distance between two marks, and so about the most that a search for an entry reads in vain. */
const MARK_BYTES = 256 * 1024;
const ENTRIES_FIELD = ',"entries":[';
const headText = v.pipe(v.string(), v.parseJson(), headSchema);

/** A position between two lines, with the checksum of the lines before it. */
export interface Point {
  readonly bytes: number;
  readonly checksum: number;
}

export const START: Point = { bytes: 0, checksum: 0 };

/** The point before a batch, and the position of the copy after that batch. */
type Mark = Point & Pick<Copy, "epoch" | "applied">;

/** Returns the description in a batch without parsing the entries, or null if the description is invalid. */
export function headOf(batch: string | null): Head | null {
  const head = v.safeParse(headText, `${batch?.slice(0, batch.indexOf(ENTRIES_FIELD))}}`);
  return head.success ? head.output : null;
}

export function formatLineOf(format: number): string {
  return FORMAT_PREFIX + format;
}

/** Describes the valid part of a journal, and encodes the lines that continue it. */
export class JournalEnd {
  bytes = 0;
  checksum = 0;
  /** The size of the compressed snapshot. */
  snapshotBytes = 0;
  /** The estimated size of the batches, uncompressed. */
  batchBytes = 0;
  /** The point at which the snapshot's slices end. */
  firstBatch: Point | null = null;
  /** The last batch so far, as JSON. */
  lastBatch: string | null = null;
  /** Marks of some batches, in the order of the file. */
  marks: readonly Mark[] = [];

  get point(): Point {
    return { bytes: this.bytes, checksum: this.checksum };
  }

  clone(): JournalEnd {
    return Object.assign(new JournalEnd(), this);
  }

  /** Returns the next line of the journal, and moves the end behind that line. */
  encode(text: string): Uint8Array {
    const line = encodeUtf8(`${" ".repeat(HEADER_BYTES)}${text}\n`);
    const body = line.subarray(HEADER_BYTES, -1);
    this.advance(text, body.length, crc32(body, this.checksum));
    line.set(encodeUtf8(`${hex(this.checksum)} ${hex(body.length)}`));
    return line;
  }

  /** Returns the line that precedes this end, given its text. */
  encodeLast(text: string): Uint8Array {
    return encodeUtf8(`${hex(this.checksum)} ${hex(encodeUtf8(text).length)} ${text}\n`);
  }

  advance(text: string, length: number, checksum: number): void {
    if (isBatch(text) || isPackedBatches(text)) this.firstBatch ??= this.point;
    if (isBatch(text)) this.#noteBatch(text);
    this.bytes += HEADER_BYTES + length + 1;
    this.checksum = checksum;
    if (isBatch(text)) this.batchBytes += length;
    else if (isPackedBatches(text)) this.batchBytes += BATCH_COMPRESSION * length;
    else this.snapshotBytes += length;
  }

  #noteBatch(text: string): void {
    this.lastBatch = text;
    const copy = this.bytes - (this.marks.at(-1)?.bytes ?? 0) >= MARK_BYTES ? headOf(text)?.copy : undefined;
    if (copy !== undefined)
      this.marks = [...this.marks, { ...this.point, epoch: copy.epoch, applied: copy.applied }];
  }
}

/** Checks the bytes of a journal, and turns them into the lines of a state transfer. */
export class JournalParser {
  readonly end = new JournalEnd();
  /** True if the file has an older format, so that it must be converted before anything is appended. */
  isOld = false;
  #line = new PartialLine();
  /** True if an invalid line with its newline follows the last valid line. */
  #hasInvalidLine = false;
  #remains = new Remains();
  /** The number of lines after the last batch, and the size of the file without those lines. */
  uncountedLines = 0;
  countedBytes = 0;

  /** @param start where the bytes begin */
  constructor({ bytes, checksum }: Point = START) {
    Object.assign(this.end, { bytes, checksum });
  }

  /** The last batch so far, as JSON. */
  get lastBatch(): string | null {
    return this.end.lastBatch;
  }

  /** True if no valid line can follow. The rest of the file is then a torn write, zeros, or damage. */
  get isPastEnd(): boolean {
    return this.#hasInvalidLine || !this.#line.mayBeValid;
  }

  /** True if anything but zeros has followed the last valid line. */
  get hasRemains(): boolean {
    return this.#remains.usedBytes > 0;
  }

  /**
   * Takes the next bytes of the file, and returns the transfer lines that they complete.
   *
   * @throws Error if the journal is damaged, or has another format
   */
  push(bytes: Uint8Array): string[] {
    return packLines(this.parse(bytes));
  }

  /** Like `push`, but returns the texts of the lines as they are. */
  parse(bytes: Uint8Array): string[] {
    const texts: string[] = [];
    let start = 0;
    let validBytes = 0;
    for (let at = bytes.indexOf(NEWLINE); at !== -1; at = bytes.indexOf(NEWLINE, start)) {
      // Garbage may have millions of lines that are too short for a header, so they get no object.
      const line = start > 0 && at - start < HEADER_BYTES ? null : this.#takeLine(bytes.subarray(start, at));
      start = at + 1;
      if (line?.isWellFormed) {
        const text = this.#check(line);
        if (text !== null) texts.push(text);
        validBytes = start;
      } else this.#hasInvalidLine = true;
    }
    this.#line.add(bytes.subarray(start));
    if (validBytes > 0) this.#remains = new Remains();
    this.#remains.add(bytes.subarray(validBytes));
    if (!this.#remains.isTorn) throw this.#damage();
    return texts;
  }

  /**
   * Returns the description of the copy that the journal holds. Call it at the end of the file.
   *
   * @throws Error if the journal is damaged
   */
  finish(): Head {
    const head = v.safeParse(headText, this.lastBatch);
    if (!head.success) throw this.#damage();
    return head.output;
  }

  #takeLine(lastBytes: Uint8Array): PartialLine {
    const line = this.#line;
    this.#line = new PartialLine();
    line.add(lastBytes);
    return line;
  }

  /** Returns the text of a well-formed line, or null if the line names the format. */
  #check(line: PartialLine): string | null {
    if (this.#hasInvalidLine || !line.mayBeValid) throw this.#damage();
    const body = line.body();
    const checksum = crc32(body, this.end.checksum);
    if (checksum !== line.header?.checksum) throw this.#damage();
    const text = decodeText(body);
    const isFirst = this.end.bytes === 0;
    this.end.advance(text, body.length, checksum);
    this.uncountedLines = isBatch(text) ? 0 : this.uncountedLines + 1;
    if (isBatch(text)) this.countedBytes = this.end.bytes;
    if (!isFirst) return text;
    const unreadable = unreadableFormat(Number(text.slice(FORMAT_PREFIX.length)), JOURNAL_FORMATS);
    if (unreadable !== null) throw new Error(`the file ${unreadable}`);
    this.isOld = text !== FORMAT_LINE;
    return null;
  }

  #damage(): Error {
    return new Error(`the file is damaged after byte ${this.end.bytes}`);
  }
}

/** The bytes since the last newline. They are kept only while they may become a valid line. */
class PartialLine {
  /** Null until the line is long enough, and if the header is invalid. */
  header: Header | null = null;
  #length = 0;
  #hasZero = false;
  #parts: Uint8Array[] = [];

  /** True if the line has a header, the length that the header states, and no zeros. Its checksum may be wrong. */
  get isWellFormed(): boolean {
    return !this.#hasZero && this.#length === this.header?.lineBytes;
  }

  get mayBeValid(): boolean {
    if (this.#hasZero) return false;
    if (this.header === null) return this.#length < HEADER_BYTES;
    return this.#length <= this.header.lineBytes && this.header.lineBytes <= LINE_BYTES_MAX;
  }

  add(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    const missing = HEADER_BYTES - this.#length;
    if (missing > 0 && bytes.length >= missing)
      this.header = headerOf(concatenate([...this.#parts, bytes.subarray(0, missing)]));
    this.#length += bytes.length;
    this.#hasZero ||= bytes.includes(0);
    if (this.mayBeValid) this.#parts.push(bytes);
    else this.#parts = [];
  }

  body(): Uint8Array {
    return concatenate(this.#parts).subarray(HEADER_BYTES);
  }
}

/** Summarizes the bytes that follow the last valid line. */
class Remains {
  /** The length without the zeros at the end. */
  usedBytes = 0;
  #length = 0;
  /** The first bytes: a header, and the start of a batch. */
  #start: Uint8Array = new Uint8Array();
  /** The position of the first newline, or -1. */
  #newlineAt = -1;

  add(bytes: Uint8Array): void {
    const missing = HEADER_BYTES + BATCH_START.length - this.#length;
    if (missing > 0) this.#start = concatenate([this.#start, bytes.subarray(0, missing)]);
    const newlineAt = this.#newlineAt === -1 ? bytes.indexOf(NEWLINE) : -1;
    if (newlineAt !== -1) this.#newlineAt = this.#length + newlineAt;
    let used = bytes.length;
    while (used > 0 && bytes[used - 1] === 0) used--;
    if (used > 0) this.usedBytes = this.#length + used;
    this.#length += bytes.length;
  }

  /**
   * True if the bytes can be the remains of one write. Such a write differs from the intended line only by zeros and by
   * its length, unless the file system shows unrelated data in its place. Once false, the value stays false.
   */
  get isTorn(): boolean {
    const header = headerOf(this.#start);
    // A batch behind a header that is invalid without having zeros was written whole, and has changed since.
    if (header === null) {
      const start = decodeText(this.#start.subarray(HEADER_BYTES));
      return this.#start.subarray(0, HEADER_BYTES).includes(0) || start !== BATCH_START;
    }
    if (this.usedBytes <= header.lineBytes) return this.#newlineAt === -1;
    // A line of the right length is here only if it contains zeros.
    return this.usedBytes === header.lineBytes + 1 && this.#newlineAt === header.lineBytes;
  }
}

interface Header {
  readonly checksum: number;
  /** The length that the line should have, without its newline. */
  readonly lineBytes: number;
}

/** Returns null for an invalid header. */
function headerOf(line: Uint8Array): Header | null {
  const [, checksum, length = ""] = HEADER.exec(decodeText(line.subarray(0, HEADER_BYTES))) ?? [];
  if (checksum === undefined) return null;
  return { checksum: Number.parseInt(checksum, 16), lineBytes: HEADER_BYTES + Number.parseInt(length, 16) };
}

function hex(value: number): string {
  return value.toString(16).padStart(8, "0");
}
