/**
 * Splits a stream into lines. Use this for users' text instead of `node:readline`, which also ends a line at U+2028 and
 * U+2029. Word processors and web forms produce those characters, and `JSON.stringify` does not escape them.
 */
import { overLimit } from "../over-limit.ts";

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
/** The default limit, which is far above any line that is meant for people. */
const MAX_LINE_BYTES = 1024 * 1024;

/** Thrown by `readLines` for a line that exceeds its limit. */
export class LineTooLongError extends RangeError {}

/**
 * Yields the lines of `input` without their line ends, which are LF or CRLF. The last line needs no line end. The lines
 * are bytes, so that the caller can decide what to do about text that is not UTF-8.
 * @throws LineTooLongError as soon as a line has more than `maxLineBytes`
 */
export async function* readLines(
  input: AsyncIterable<Uint8Array>,
  maxLineBytes = MAX_LINE_BYTES,
): AsyncGenerator<Buffer, void, undefined> {
  let parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of input) {
    for (let start = 0; start < chunk.length;) {
      const end = chunk.indexOf(LINE_FEED, start);
      const part = chunk.subarray(start, end < 0 ? chunk.length : end);
      parts.push(part);
      bytes += part.length;
      if (bytes > maxLineBytes) throw new LineTooLongError(overLimit("A line", null, maxLineBytes));
      if (end < 0) break;
      const line = Buffer.concat(parts);
      yield line.at(-1) === CARRIAGE_RETURN ? line.subarray(0, -1) : line;
      parts = [];
      bytes = 0;
      start = end + 1;
    }
  }
  if (bytes > 0) yield Buffer.concat(parts);
}

/**
 * Calls `handle` with each line of a stream, as text. Resolves when the stream has ended, or has failed or been
 * destroyed. A line of more than 1 MiB arrives in parts, because the program that writes it must not be stopped.
 */
export async function forEachLine(
  input: AsyncIterable<Uint8Array>,
  handle: (line: string) => void,
): Promise<void> {
  const lines = readLines(withLineBreaks(input), Number.POSITIVE_INFINITY);
  for (;;) {
    const next = await lines.next().catch(() => null);
    if (next === null || next.done) return;
    handle(next.value.toString());
  }
}

/** Adds a line feed after each chunk that takes a line beyond the limit. */
async function* withLineBreaks(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  let bytes = 0;
  for await (const chunk of input) {
    yield chunk;
    const end = chunk.lastIndexOf(LINE_FEED);
    bytes = end < 0 ? bytes + chunk.length : chunk.length - end - 1;
    if (bytes <= MAX_LINE_BYTES) continue;
    yield Uint8Array.of(LINE_FEED);
    bytes = 0;
  }
}
