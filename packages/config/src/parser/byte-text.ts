import type { IcmapValue } from "@corosync/icmap";
import { stringValue } from "@corosync/icmap/internal";

// corosync.conf has no known encoding, and C's limits count bytes (spec config 1). So the parser reads the file as
// Latin-1, which has one character for each byte. These functions take such text.

/** Decodes the bytes of the text as UTF-8. Invalid bytes become U+FFFD. */
export function displayText(text: string): string {
  return Buffer.from(text, "latin1").toString();
}

/** Creates a string value with exactly the bytes of the text. */
export function rawString(text: string): IcmapValue {
  return stringValue(Buffer.from(text, "latin1"));
}
