/** Recognizes the encryption key by its length. The grammar uses this, and must load without the catalogue. */

/** The text that is shown instead of a value. */
export const HIDDEN = "(hidden)";

/** The fewest characters that `totem.key` can have. */
export const KEY_CHARACTERS_MIN = 127;
/** What precedes a key that is commented out, or is given in place of its file. */
const KEY_LABEL = /\bkey(file)?\s*[:=]\s*/;
const LONG_WORD = new RegExp(`\\S{${KEY_CHARACTERS_MIN}}`);

/** Returns the end of a line from where a comment or the name of a key file may be a key, or "". */
export function misplacedKey(line: string): string {
  const label = KEY_LABEL.exec(line);
  const value = label === null ? "" : line.slice(label.index + label[0].length);
  if (value.length >= KEY_CHARACTERS_MIN) return value;
  const comment = /(?:#|\bkeyfile\b)(.*)/s.exec(line)?.[1] ?? "";
  const wordAt = comment.search(LONG_WORD);
  return wordAt === -1 ? "" : comment.slice(wordAt);
}
