/** Pure functions of Node's library. The protocol's core imports them from here, because it must not use Node's modules. */
import { constants } from "node:buffer";

export { isDeepStrictEqual } from "node:util";
export { crc32 } from "node:zlib";

export const STRING_CHARACTERS_MAX: number = constants.MAX_STRING_LENGTH;

export function concatenate(chunks: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat(chunks);
}

export function encodeUtf8(text: string): Uint8Array {
  return Buffer.from(text);
}

export function utf8LengthOf(text: string): number {
  return Buffer.byteLength(text);
}

export function encodeBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}

export function decodeBase64(text: string): Uint8Array {
  return Buffer.from(text, "base64");
}

/** Formats milliseconds since 1970, as in "2027-01-05T12:00:00Z". */
export function formatTime(ms: number): string {
  return `${new Date(ms).toJSON()}`.replace(/\.\d+/, "");
}
