const CHUNK_BYTES = 4096;
const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });
const encoder = new TextEncoder();

/**
 * Converts bytes to text with one character per byte. The file has no known encoding, so everything read from it is
 * kept in this form (spec config 1) and decoded only for people and resolvers. TextDecoder's "latin1" cannot be used:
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
export function bytesOfText(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}

/** Decodes text with one character per byte as UTF-8. Invalid bytes become U+FFFD. */
export function displayText(text: string): string {
  return utf8.decode(bytesOfText(text));
}

/** Encodes a string as UTF-8 with one character per byte. This is the inverse of `displayText`. */
export function storedText(text: string): string {
  return byteText(encoder.encode(text));
}
