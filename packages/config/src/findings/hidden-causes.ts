/** Characters that are invisible or look blank, other than space and tab. */
const UNSEEN = /[^\P{Z} ]|\p{Cf}/u;
const NAMES: ReadonlyMap<number, string> = new Map([
  [0xa0, "a no-break space"],
  [0x200b, "a space without width"],
  [0xfeff, "a byte order mark"],
]);
const HASH_IN_VALUE = /^[^:#]*:\s*(.*?)\s+#/;

/** The part of a line's value before a `#` that looks as if a comment began there; null without one. */
export function beforeHash(line: string): string | null {
  return HASH_IN_VALUE.exec(line)?.[1] ?? null;
}

/** The explanation where a value has a `#` in it. */
export const HASH_IS_VALUE =
  "A # begins a comment only at the start of a line: what follows it here belongs to the value.";

/** Describes an invisible character that keeps the daemon from understanding a line, or returns "". */
export function unseenCause(line: string): string {
  const character = UNSEEN.exec(line)?.[0];
  if (character === undefined) return "";
  const code = character.codePointAt(0)!;
  const name = NAMES.get(code) ?? "a character that cannot be seen";
  const number = code.toString(16).toUpperCase().padStart(4, "0");
  return `The line has ${name} (U+${number}) in it, often from a web page, which is no blank here: write it anew.`;
}
