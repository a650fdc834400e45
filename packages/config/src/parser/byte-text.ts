import type { IcmapValue } from "@corosync/icmap";
import { stringValue } from "@corosync/icmap/internal";

const CHUNK_BYTES = 4096;
const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Converts bytes to text with one character per byte. The file has no known encoding and C's limits count bytes
 * (spec config 1), so the parser works on this form. TextDecoder's "latin1" cannot be used:
 * it is windows-1252, which changes the bytes 0x80 to 0x9f.
 */
export function byteText(bytes: Uint8Array): string {
  let text = "";
  for (let start = 0; start < bytes.length; start += CHUNK_BYTES) {
    text += String.fromCharCode(...bytes.subarray(start, start + CHUNK_BYTES));
  }
  return text;
}

/** Converts text with one character per byte back to bytes. */
function bytesOfText(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}

/** Decodes text with one character per byte as UTF-8. Invalid bytes become U+FFFD. */
export function displayText(text: string): string {
  return utf8.decode(bytesOfText(text));
}

/** Creates a string value with exactly the bytes that the text stands for. */
export function rawString(text: string): IcmapValue {
  return stringValue(bytesOfText(text));
}
