/** A line of the file that `-p` takes: `KEY TYPE VALUE`, `^KEY` or `^^PREFIX`. */
export interface Setting {
  readonly key: string;
  readonly type: string | undefined;
  /** The value as bytes, which need not be valid text. */
  readonly value: Uint8Array | undefined;
}

/**
 * Parses the lines as the C program does. Only spaces separate words, so a tab or carriage return is part of a word,
 * and a NUL ends the line. Empty lines and lines that begin with # are skipped.
 */
export function* settingsIn(content: Uint8Array): Generator<Setting, void, undefined> {
  // Latin-1 maps each byte to one character.
  for (const line of Buffer.from(content).toString("latin1").split("\n")) {
    const begun = line.replace(/^[ \t]+/, "");
    if (begun.startsWith("#")) continue;
    const [key, type, value] = begun
      .replace(/\0.*$/s, "")
      .split(" ")
      .filter((word) => word !== "")
      .map((word) => Buffer.from(word, "latin1"));
    if (key !== undefined) yield { key: key.toString(), type: type?.toString(), value };
  }
}
