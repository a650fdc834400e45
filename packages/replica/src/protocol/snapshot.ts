/**
 * Snapshots and log entries travel, and are stored, in chunks of lines. A line is one serialized item, or an apostrophe
 * followed by an item that is a string. Such a string is copied as it is, which is several times faster.
 */
import type { Serializer } from "./serializer.ts";

/** The number of characters at which a chunk is full. Items are never split. */
const CHUNK_CHARACTERS = 64 * 1024;
const APOSTROPHE = 0x27;
const LINE_END = 0x0a;
/** UTF-8 cannot carry half of a surrogate pair, but an escape can. */
const LONE_SURROGATE = /\p{Surrogate}/u;

/** @throws the errors of the serializer */
export function* writeChunks(
  items: Iterable<unknown>,
  serializer: Pick<Serializer, "stringify">,
): Generator<string, void, undefined> {
  let chunk = "";
  for (const item of items) {
    const isPlain = typeof item === "string" && !item.includes("\n") && !LONE_SURROGATE.test(item);
    chunk += isPlain ? `'${item}\n` : `${serializer.stringify(item)}\n`;
    if (chunk.length < CHUNK_CHARACTERS) continue;
    yield chunk;
    chunk = "";
  }
  if (chunk !== "") yield chunk;
}

/**
 * Appends the items of a chunk to `items`. Each line is decoded by itself, because a slice of a longer string would keep
 * all of that in memory.
 * @throws the errors of the serializer
 */
export function readChunk(chunk: Uint8Array, serializer: Pick<Serializer, "parse">, items: unknown[]): void {
  const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
  for (let start = 0, end = 0; start < bytes.length; start = end + 1) {
    end = bytes.indexOf(LINE_END, start);
    if (end < 0) end = bytes.length;
    if (bytes[start] === APOSTROPHE) items.push(bytes.toString("utf8", start + 1, end));
    else items.push(serializer.parse(bytes.toString("utf8", start, end)));
  }
}
