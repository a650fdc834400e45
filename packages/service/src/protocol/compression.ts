import { deflateRawSync, inflateRawSync } from "node:zlib";

/** Calls wait while a state is compressed, so speed matters more than size. */
const FASTEST = 1;

/** The level for a text that is already compressed. */
export const NO_COMPRESSION = 0;

/** Returns base64. */
export function compress(text: string, level: number = FASTEST): string {
  return deflateRawSync(text, { level }).toString("base64");
}

/** @throws Error if it is malformed, or holds more than `maxBytes` */
export function decompress(base64: string, maxBytes: number): string {
  return inflateRawSync(Buffer.from(base64, "base64"), { maxOutputLength: maxBytes }).toString();
}
