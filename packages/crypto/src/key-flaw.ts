import { isUtf8 } from "node:buffer";

/** A sign that a key is easy to guess, or that an editor or a crash has changed its file. */
export type KeyFlaw = "zeros" | "repetitive" | "many-zeros" | "byte-order-mark" | "crlf";

/** Even a key of decimal digits has ten different bytes. */
const DIFFERENT_BYTES_MIN = 6;
/** Half of the bytes of a text in UTF-16 are zero, but only one in 256 of a random key. */
const ZERO_SHARE_MAX = 1 / 4;

/** Returns what is wrong with a key of at least 128 bytes, or null. A random key, binary or as text, has no flaw. */
export function keyFlaw(key: Uint8Array): KeyFlaw | null {
  const zeros = key.reduce((count, byte) => count + (byte === 0 ? 1 : 0), 0);
  if (zeros === key.length) return "zeros";
  if (new Set(key).size < DIFFERENT_BYTES_MIN) return "repetitive";
  if (zeros > key.length * ZERO_SHARE_MAX) return "many-zeros";
  // A binary key can contain the following sequences by chance.
  if (!isUtf8(key)) return null;
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.length);
  if (bytes.indexOf("\ufeff") === 0) return "byte-order-mark";
  return bytes.includes("\r\n") ? "crlf" : null;
}
