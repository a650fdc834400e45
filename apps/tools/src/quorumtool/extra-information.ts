import type { CsError } from "@corosync/client";

const NUL = 0;
const SPACE = 0x20;
const TILDE = 0x7e;

/**
 * Formats a quorum device's extra information as C does (spec config 12.3). Printable ASCII with a final NUL is shown
 * as text. Anything else is shown as its length and its bytes, so control characters never reach the terminal.
 */
export function extraInformationText(information: Uint8Array): string {
  if (information.length === 0) return "<unset>";
  const text = information.subarray(0, -1);
  if (information.at(-1) === NUL && text.every((byte) => byte >= SPACE && byte <= TILDE))
    return Buffer.from(text).toString("latin1");
  return `${information.length} bytes: ${information.toHex().toUpperCase().replaceAll(/../g, "$& ")}`;
}

/** What the errors of the requests about extra information mean. */
const CAUSES: Readonly<Partial<Record<CsError["code"], string>>> = {
  CS_ERR_NOT_EXIST: "no quorum device is registered on this node",
  CS_ERR_ACCESS: "the configuration does not allow a quorum device",
  CS_ERR_NOT_SUPPORTED: "the running daemon is too old to keep extra information",
};

/** Returns the message for a failed request: `what`, the cause if it is known, and the name of the error. */
export function extraInformationFailure(what: string, { code }: CsError): string {
  const cause = CAUSES[code];
  return cause === undefined ? `${what}: ${code}` : `${what}, because ${cause}: ${code}`;
}
