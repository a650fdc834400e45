// Recognizes an encryption key that is not the value of `totem.key`, by its length, so that no message shows it.
// `ConfigError` needs this, and the daemon loads that early, so this file must not import the catalogue.

/** The text that is shown instead of a value. */
export const HIDDEN = "(hidden)";

/** The fewest characters that `totem.key` can have: the 128 bytes of the shortest key, less the NUL that C counts. */
export const KEY_CHARACTERS_MIN = 127;
/** Matches the start of `key: ...`, which may be commented out, and of `keyfile: ...`, which may be given the key. */
const KEY_LABEL = /\bkey(file)?\s*[:=]\s*/;
const LONG_WORD = new RegExp(`\\S{${KEY_CHARACTERS_MIN}}`);

/** Returns the end of a line that may hold a key, in a comment or as the name of a key file. It may be empty. */
export function misplacedKey(line: string): string {
  const label = KEY_LABEL.exec(line);
  const value = label === null ? "" : line.slice(label.index + label[0].length);
  if (value.length >= KEY_CHARACTERS_MIN) return value;
  const comment = /(?:#|\bkeyfile\b)(.*)/s.exec(line)?.[1] ?? "";
  const wordAt = comment.search(LONG_WORD);
  return wordAt === -1 ? "" : comment.slice(wordAt);
}

/** Replaces `end`, which is the end of `text` or empty, with `HIDDEN`. */
export function hideEnd(text: string, end: string): string {
  return end === "" ? text : text.slice(0, -end.length) + HIDDEN;
}
