import { authkeyFromBytes, createEnvelope, fillSystemRandom, type PacketEnvelope } from "@corosync/crypto";
import { MIN_AUTHKEY_BYTES } from "@corosync/crypto/internal";
import { hkdf } from "@noble/hashes/hkdf.js";
import { sha256 } from "@noble/hashes/sha2.js";

/** HKDF does not slow down guessing, so the secret itself must be too long to guess. */
const SECRET_CHARACTERS_MIN = 32;
const ADVICE = 'Make one with "openssl rand -hex 32", and give all instances the same.';
/** With `insecure`, packets have the same format, so that a node can tell that its peer has no secret. */
const PUBLIC_SECRET = "insecure";

/**
 * Returns the secret that the key is derived from. Surrounding white space, such as a file's line end, does not count.
 * @throws TypeError when it is missing, or given together with `insecure`; RangeError when it is too short
 */
export function checkSecret(secret: unknown, insecure: boolean | undefined): string {
  const isMissing = secret === undefined || secret === null || secret === "";
  if (insecure === true) {
    if (isMissing) return PUBLIC_SECRET;
    throw new TypeError("insecure: cannot be combined with secret. Remove one of them.");
  }
  if (isMissing) {
    throw new TypeError(
      `secret: is missing; is its environment variable set? ${ADVICE} To run without one, pass insecure: true.`,
    );
  }
  if (typeof secret !== "string") throw new TypeError(`secret: must be a string. ${ADVICE}`);
  const trimmed = secret.trim();
  if (trimmed.length >= SECRET_CHARACTERS_MIN) return trimmed;
  throw new RangeError(
    `secret: has ${trimmed.length} characters, but needs at least ${SECRET_CHARACTERS_MIN}. ${ADVICE}`,
  );
}

/** Returns an envelope with AES-256 and HMAC-SHA-256, whose key is derived from the secret by HKDF. */
export function secretEnvelope(secret: string): PacketEnvelope {
  const bytes = (text: string) => new TextEncoder().encode(text);
  const derived = hkdf(
    sha256,
    bytes(secret),
    undefined,
    bytes("corosync embedded authkey"),
    MIN_AUTHKEY_BYTES,
  );
  const key = authkeyFromBytes(derived, "secret");
  return createEnvelope({ cipher: "aes256", hash: "sha256", key, fillRandom: fillSystemRandom })!;
}
