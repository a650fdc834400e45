// UTF-8 cannot represent a lone surrogate, so encoders write U+FFFD for it. Two different names would then have the same
// bytes. Text that identifies something is therefore checked before it is encoded.

const encoder = new TextEncoder();

/**
 * @param subject names the text in the error message, such as "the lock name"
 * @throws TypeError if the text contains a lone surrogate
 */
export function checkWellFormed(subject: string, text: string): void {
  if (text.isWellFormed()) return;
  throw new TypeError(
    `${subject} must be well-formed Unicode, but has a lone surrogate at index ${text.search(/\p{Cs}/u)}. Was the text cut in the middle of a character, such as an emoji?`,
  );
}

/**
 * Encodes text as UTF-8, so that different texts give different bytes.
 * @throws TypeError if the text contains a lone surrogate
 */
export function exactUtf8(subject: string, text: string): Uint8Array {
  checkWellFormed(subject, text);
  return encoder.encode(text);
}
