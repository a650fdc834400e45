// Editors, shells and web pages add characters to a text that its author cannot see. These functions name them, so that
// a message can give the real cause of an error.

/** Characters that are invisible or look blank, other than space and tab. */
const INVISIBLE = /(?![ \t])[\p{Z}\p{Cf}\p{Cc}]/u;
const CHARACTER_NAMES: Readonly<Record<string, string>> = {
  "\0": "a NUL character",
  "\n": "a line break",
  "\r": "a carriage return",
  "\u00a0": "a no-break space",
  "\u200b": "a zero-width space",
  "\ufeff": "a byte order mark",
};
/** Word processors replace straight quotes with typographic ones. */
const QUOTED = /^["'`\p{Pi}\p{Pf}„‚].*["'`\p{Pi}\p{Pf}]$/su;

/** Explains a NUL byte in a text file. UTF-16, which Windows PowerShell writes, has one in every ASCII character. */
export const UTF16_HINT = "The file was probably saved as UTF-16. Save it as UTF-8";

/** Names the first invisible character of a text, as in "a no-break space (U+00A0)", or returns null. */
export function invisibleCharacter(text: string): string | null {
  const [character] = INVISIBLE.exec(text) ?? [];
  if (character === undefined) return null;
  const number = character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0");
  return `${CHARACTER_NAMES[character] ?? "an invisible character"} (U+${number})`;
}

/** Whether a text begins and ends with a quotation mark. */
export function isInQuotes(text: string): boolean {
  return QUOTED.test(text);
}

/** Returns the text of a file in UTF-8, without a byte order mark. @throws SyntaxError if the file has a NUL byte */
export function savedText(path: string, content: Uint8Array): string {
  if (content.includes(0)) throw new SyntaxError(`${path} contains a NUL byte. ${UTF16_HINT}`);
  return new TextDecoder().decode(content);
}

/**
 * Returns a warning for each secret to which a file or an environment variable seems to have added something. Such a
 * secret is not refused, because a running cluster may have it on all instances.
 */
export function secretWarnings(secrets: readonly string[]): readonly string[] {
  return secrets.flatMap((secret, index) => {
    const stray = strayText(secret);
    if (stray === null) return [];
    const option = secrets.length === 1 ? "secret" : `secret[${index}]`;
    return `${option}: ${stray}. That counts as part of the secret, so an instance that has the clean secret cannot join.`;
  });
}

function strayText(secret: string): string | null {
  if (secret.includes("\0")) return "contains NUL characters, as if its file was saved as UTF-16";
  const character = invisibleCharacter(secret);
  if (character !== null) return `contains ${character}`;
  return isInQuotes(secret) ? "is in quotes" : null;
}
