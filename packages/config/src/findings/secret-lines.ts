import { KEY_CATALOGUE } from "../catalogue/key-catalogue.ts";
import { editDistance } from "./nearest.ts";

/** The text that is shown instead of an encryption key. */
export const HIDDEN = "(hidden)";

/** Matches the first word of a line or after a brace, and any separators between it and a value. */
const FIRST_WORD = /(?:^|[{}])\s*["']?([A-Za-z][\w.-]*)["']?[\s:=,"']*/g;
/** Matches the word `key` followed directly by the secret, when the colon was forgotten. */
const PASTED = /^(\s*key)[^\s:]{4,}\s*$/i;
/** Matches part of a secret on a line of its own, as when the value was wrapped. */
const LONE_KEY_PART = /^\s*[\w+/=-]{32,}\s*$/;
/** Shorter pieces of a secret reveal nothing, and may occur in other words by chance. */
const PIECE_CHARACTERS = 4;

const KNOWN_NAMES: ReadonlySet<string> = new Set(
  KEY_CATALOGUE.flatMap(({ path }) => path.split(".")).filter((name) => name !== "key"),
);

/**
 * Finds the part of a line that may be the cluster's encryption key, which must not get into logs and reports: the
 * text after `key`, or a word that is nearly that, whatever the section and with or without a colon.
 * @returns the first character that is hidden, or null
 */
function secretStart(line: string): number | null {
  if (LONE_KEY_PART.test(line)) return line.search(/\S/);
  for (const match of line.matchAll(FIRST_WORD)) {
    const [all, name = ""] = match;
    const end = match.index + all.length;
    if (mayBeKey(name)) return end < line.length ? end : null;
  }
  const pasted = PASTED.exec(line);
  return pasted !== null && !isNearlyKnown(line.trim()) ? pasted[1]!.length : null;
}

/** Returns the line with any secret hidden. */
export function withoutSecret(line: string): string {
  const start = secretStart(line);
  return start === null ? line : `${line.slice(0, start)}${HIDDEN}`;
}

/** Pieces of a line that a text about it must not quote. */
export function secretPieces(line: string): readonly string[] {
  const start = secretStart(line);
  if (start === null) return [];
  const pieces = line.slice(start).split(/[\s:{}]+/);
  return pieces.filter((piece) => piece.length >= PIECE_CHARACTERS);
}

function mayBeKey(name: string): boolean {
  const word = name.toLowerCase().split(".").at(-1)!;
  if (editDistance(word, "key") <= 1) return true;
  return /(^|[_-]|auth|crypto|totem|secret)key$|^key[_-]/.test(word) && !isNearlyKnown(word);
}

function isNearlyKnown(word: string): boolean {
  return KNOWN_NAMES.has(word) || editDistance(word.toLowerCase(), "keyfile") <= 2;
}
