import { invisibleCharacter } from "@corosync/support";

/** A line of the file that `-p` takes: `KEY TYPE VALUE`, `^KEY` or `^^PREFIX`. */
export interface Setting {
  readonly key: string;
  readonly type: string | undefined;
  /** The value as bytes, which need not be valid text. */
  readonly value: Uint8Array | undefined;
  /** Says that the line has an invisible character, or is null. */
  readonly warning: string | null;
}

/**
 * Parses the lines. As in the C program, only spaces separate words, and empty lines and lines that begin with # are
 * skipped. Unlike there, a byte order mark is ignored, and so are tabs and a carriage return at the end of a line.
 */
export function* settingsIn(content: Uint8Array): Generator<Setting, void, undefined> {
  // Latin-1 maps each byte to one character.
  const text = Buffer.from(content).toString("latin1");
  for (const [index, line] of text
    .replace(/^\xef\xbb\xbf/, "")
    .split("\n")
    .entries()) {
    const trimmed = /[^ \t\r](?:.*[^ \t\r])?/s.exec(line)?.[0] ?? "";
    if (trimmed.startsWith("#")) continue;
    const words = trimmed
      .split(" ")
      .filter((word) => word !== "")
      .map((word) => Buffer.from(word, "latin1"));
    const [key, type, value] = words;
    if (key === undefined) continue;
    const used = words.slice(0, 3).join(" ");
    const character = used.includes("\t") ? "a tab" : invisibleCharacter(used);
    const warning = character && `line ${index + 1} contains ${character}, which is read as part of a word`;
    yield { key: key.toString(), type: type?.toString(), value, warning };
  }
}
