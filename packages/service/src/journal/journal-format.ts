/**
 * The layout of a service's journal, the file that holds a node's copy of the state.
 *
 * Each line has a checksum, the length of its text in bytes, and the text. The first two are eight hexadecimal digits
 * each, and are followed by a space. The checksum is the CRC-32 of the texts of all lines so far, so a line that is
 * missing or out of place is noticed. The texts are, in this order:
 *
 * 1. `#format 6`.
 * 2. The lines of a state transfer (snapshot.ts): a snapshot, and possibly the entries that followed it on the sender.
 * 3. At least one `Batch` as JSON. Each further batch is one write, and is appended after its entries have run.
 *
 * A power cut can tear the last write, which leaves a line that is too short or contains zeros. No caller has been told
 * of such a write, so it is ignored, and so are zeros at the end of the file. Any other invalid line is damage.
 */

import { unreadableFormat } from "@corosync/codec/internal";
import * as v from "valibot";
import { concatenate, crc32, encodeUtf8 } from "../node-library.ts";
import { type Head, headSchema } from "../protocol/messages.ts";
import { decodeText, JOURNAL_FORMATS } from "../protocol/requests.ts";
import { isPackedBatches, packBatches } from "../protocol/transfer-lines.ts";

const FORMAT_PREFIX = "#format ";
export const FORMAT_LINE = formatLineOf(JOURNAL_FORMATS.newest);
const HEADER = /^([0-9a-f]{8}) ([0-9a-f]{8}) $/;
const HEADER_BYTES = 18;
const BATCH_START = '{"copy":';
const NEWLINE = 0x0a;
/** The typical factor by which compression shrinks batches. */
const BATCH_COMPRESSION = 8;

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
    this.bytes += HEADER_BYTES + length + 1;
    this.checksum = checksum;
    if (isBatch(text)) this.batchBytes += length;
    else if (isPackedBatches(text)) this.batchBytes += BATCH_COMPRESSION * length;
    else this.snapshotBytes += length;
  }
}

/** Checks the bytes of a journal, and turns them into the lines of a state transfer. */
export class JournalParser {
  readonly end = new JournalEnd();
  /** True if the file has an older format, so that it must be converted before anything is appended. */
  isOld = false;
  /** The bytes since the last newline. */
  #partial: Uint8Array[] = [];
  /** The invalid lines that follow the last valid line, with their newlines. */
  readonly #invalid: Uint8Array[] = [];
  /** The last batch so far, as JSON. */
  lastBatch: string | null = null;

  /**
   * Takes the next bytes of the file, and returns the transfer lines that they complete.
   *
   * @throws Error if the journal is damaged, or has another format
   */
  push(bytes: Uint8Array): string[] {
    const texts: string[] = [];
    let start = 0;
    for (let at = bytes.indexOf(NEWLINE); at !== -1; at = bytes.indexOf(NEWLINE, start)) {
      const text = this.#check(concatenate([...this.#partial.splice(0), bytes.subarray(start, at)]));
      if (text !== null) texts.push(text);
      start = at + 1;
    }
    this.#partial.push(bytes.subarray(start));
    const batches = texts.filter(isBatch);
    if (batches.length === 0) return texts;
    this.lastBatch = batches.at(-1)!;
    return [...texts.slice(0, -batches.length), packBatches(batches)];
  }

  /**
   * Returns the description of the copy that the journal holds. Call it at the end of the file.
   *
   * @throws Error if the journal is damaged
   */
  finish(): Head {
    const rest = concatenate([...this.#invalid, ...this.#partial]);
    if (!isTorn(rest.subarray(0, rest.findLastIndex((byte) => byte !== 0) + 1))) throw this.#damage();
    const head = v.safeParse(v.pipe(v.string(), v.parseJson(), headSchema), this.lastBatch);
    if (!head.success) throw this.#damage();
    return head.output;
  }

  /** Returns the text of a line, or null if the line names the format or belongs to a torn write. */
  #check(line: Uint8Array): string | null {
    const header = headerOf(line);
    if (header === null || line.length !== header.lineBytes || line.includes(0)) {
      this.#invalid.push(line, Uint8Array.of(NEWLINE));
      return null;
    }
    const { checksum } = header;
    const body = line.subarray(HEADER_BYTES);
    if (this.#invalid.length > 0 || checksum !== crc32(body, this.end.checksum)) throw this.#damage();
    const text = decodeText(body);
    const isFirst = this.end.bytes === 0;
    this.end.advance(text, body.length, checksum);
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

/**
 * Returns true if the bytes after the last valid line can be the remains of one write. Such a write differs from the
 * intended line only by zeros and by its length, unless the file system shows unrelated data in its place.
 */
function isTorn(rest: Uint8Array): boolean {
  const header = headerOf(rest);
  // A batch behind a header that is invalid without having zeros was written whole, and has changed since.
  if (header === null) {
    const start = decodeText(rest.subarray(HEADER_BYTES, HEADER_BYTES + BATCH_START.length));
    return rest.subarray(0, HEADER_BYTES).includes(0) || start !== BATCH_START;
  }
  const newlineAt = rest.indexOf(NEWLINE);
  if (rest.length <= header.lineBytes) return newlineAt === -1;
  return rest.length === header.lineBytes + 1 && newlineAt === header.lineBytes && rest.includes(0);
}

/** Returns null for an invalid header. `lineBytes` is the length that the line should have, without its newline. */
function headerOf(line: Uint8Array): { checksum: number; lineBytes: number } | null {
  const [, checksum, length = ""] = HEADER.exec(decodeText(line.subarray(0, HEADER_BYTES))) ?? [];
  if (checksum === undefined) return null;
  return { checksum: Number.parseInt(checksum, 16), lineBytes: HEADER_BYTES + Number.parseInt(length, 16) };
}

function isBatch(text: string): boolean {
  return text.startsWith("{");
}

function hex(value: number): string {
  return value.toString(16).padStart(8, "0");
}
