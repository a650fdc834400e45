import { invisibleCharacter } from "@corosync/support";

/** Says what to do about an invisible character in a line, or returns null. */
export function invisibleCharacterHint(line: string): string | null {
  const character = invisibleCharacter(line.replace(/\r$/, ""));
  return (
    character && `Only spaces and tabs count as white space, and the line has ${character}. Retype the line.`
  );
}

/** If a value contains what looks like a trailing comment, returns the part before it, and otherwise null. */
export function beforeComment(value: string): string | null {
  return /^\s*(.*?)\s+#/.exec(value)?.[1] ?? null;
}

/** The explanation for a value that seems to end with a comment. */
export const COMMENT_HINT =
  "A # begins a comment only at the start of a line, so here it is part of the value. Move the comment to its own line.";
