/** Characters that are invisible or look blank, other than space and tab. */
const INVISIBLE = /[^\P{Z} ]|\p{Cf}/u;
const CHARACTER_NAMES: ReadonlyMap<number, string> = new Map([
  [0xa0, "a no-break space"],
  [0x200b, "a zero-width space"],
  [0xfeff, "a byte order mark"],
]);

/** Points out an invisible character in a line, or returns null. */
export function invisibleCharacterHint(line: string): string | null {
  const code = INVISIBLE.exec(line)?.[0].codePointAt(0);
  if (code === undefined) return null;
  const name = CHARACTER_NAMES.get(code) ?? "an invisible character";
  const number = code.toString(16).toUpperCase().padStart(4, "0");
  return `The line contains ${name} (U+${number}), which is not treated as whitespace. Retype the line.`;
}

/** If a value contains what looks like a trailing comment, returns the part before it, and otherwise null. */
export function beforeComment(value: string): string | null {
  return /^\s*(.*?)\s+#/.exec(value)?.[1] ?? null;
}

/** The explanation for a value that seems to end with a comment. */
export const COMMENT_HINT =
  "A # begins a comment only at the start of a line, so here it is part of the value. Move the comment to its own line.";
