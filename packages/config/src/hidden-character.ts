import { invisibleCharacter, isInQuotes } from "@corosync/support";

/**
 * Names a character of a line or value that an editor does not show as what it is, or returns null. A no-break space
 * that was saved in Latin-1 is a byte that is not UTF-8, and has been decoded as U+FFFD.
 */
export function hiddenCharacter(text: string): string | null {
  return invisibleCharacter(text) ?? (text.includes("\ufffd") ? "a byte that is not UTF-8" : null);
}

/** Describes what makes a value differ from what its author meant, as in "is in quotes", or returns null. */
export function valueFlaw(value: string): string | null {
  const character = hiddenCharacter(value);
  if (character !== null) return `contains ${character}`;
  return isInQuotes(value) ? "is in quotes, which are part of it" : null;
}
