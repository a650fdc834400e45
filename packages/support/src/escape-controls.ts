/** C0, DEL, C1, Unicode's line and paragraph separators, and the characters that change the direction of text. */
export const CONTROL = /[\p{Cc}\u2028\u2029\p{Bidi_Control}]/gu;

const SHORT_ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/**
 * Replaces control characters with escapes, such as `\n`, `\x1b` and `\u202e`. The text can then neither forge a line
 * nor act on a terminal. Backslashes are left alone, so a second call changes nothing.
 *
 * DEL and all later characters get JSON's escape. The result of `JSON.stringify` therefore remains JSON with the same
 * value.
 *
 * @param keep the control characters that belong to the layout, such as "\n" for a text of several lines
 */
export function escapeControls(text: string, keep = ""): string {
  return text.replace(CONTROL, (character) => {
    if (keep.includes(character)) return character;
    const hex = character.charCodeAt(0).toString(16);
    if (character >= " ") return `\\u${hex.padStart(4, "0")}`;
    return SHORT_ESCAPES[character] ?? `\\x${hex.padStart(2, "0")}`;
  });
}
