import { randomBytes } from "node:crypto";
import { isIP } from "node:net";
import { isInQuotes, UTF16_HINT } from "@corosync/support";

const SECRET_BYTES = 16;

/** What a host needs in order to join: where the invitation is open, and the pre-shared key of its TLS connection. */
export interface Token {
  readonly address: string;
  readonly port: number;
  readonly secret: Buffer;
}

export function newSecret(): Buffer {
  return randomBytes(SECRET_BYTES);
}

/** Returns the token as one word that needs no quoting in a shell. */
export function formatToken({ address, port, secret }: Token): string {
  return [address, port, secret.toString("hex")].join("-");
}

/** Removes what a mail program or an editor adds to a pasted token: white space and invisible characters. */
export function compact(text: string): string {
  return text.replace(/[\s\p{Cf}]/gu, "");
}

/** Whether a text is the beginning of a token whose end is missing, such as the first line of a wrapped token. */
export function isPartOfToken(text: string): boolean {
  return /^[\da-f.:]+(-\d*(-[\da-f]{0,31})?)?$/.test(compact(text));
}

/** Says why `parseToken` refuses a text. */
export function tokenFault(text: string): string {
  if (text.includes("\0")) return `The invitation token contains a NUL byte. ${UTF16_HINT}.`;
  if (isInQuotes(compact(text))) return "The invitation token is in quotes. Remove the quotes.";
  return "The invitation token is not valid. Check that the whole token was copied.";
}

/** Returns null if the text is not a token. White space is ignored. */
export function parseToken(text: string): Token | null {
  const [, address = "", port, secret] =
    /^([\da-f.:]{2,45})-([1-9]\d{0,4})-([\da-f]{32})$/.exec(compact(text)) ?? [];
  if (isIP(address) === 0 || Number(port) > 65_535) return null;
  return { address, port: Number(port), secret: Buffer.from(secret!, "hex") };
}
