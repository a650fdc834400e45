import { hkdf } from "@noble/hashes/hkdf.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { authkeyFromBytes, MIN_AUTHKEY_BYTES } from "./authkey.ts";
import { CRYPTO_LIBRARIES, type CryptoLibrary } from "./envelope/crypto-library.ts";
import type { EnvelopeOptions } from "./envelope/envelope-options.ts";
import { isOpenFailure, type PacketEnvelope } from "./envelope/packet-envelope.ts";

/** HKDF does not slow down guessing, so the secret itself must be too long to guess. */
const SECRET_CHARACTERS_MIN = 32;
const ADVICE = 'Make one with "openssl rand -hex 32", and give all instances the same secret.';
/** With `insecure`, packets have the same format, so that a node can tell that its peer has no secret. */
const PUBLIC_SECRET = "insecure";
const DIGEST_BYTES = 8;

interface SecretOptions extends Pick<EnvelopeOptions, "format" | "openssl"> {
  /** Defaults to "openssl". */
  readonly library?: CryptoLibrary;
}

/**
 * Returns the secrets that keys are derived from, the newest first. Surrounding white space, such as a file's line end,
 * does not count.
 * @throws TypeError when there is none, or one together with `insecure`; RangeError when one is too short
 */
export function checkSecrets(secret: unknown, insecure: boolean | undefined): readonly string[] {
  const isList = Array.isArray(secret);
  const isMissing =
    secret === undefined || secret === null || secret === "" || (isList && secret.length === 0);
  if (insecure === true) {
    if (isMissing) return [PUBLIC_SECRET];
    throw new TypeError("insecure: cannot be combined with secret. Remove one of them.");
  }
  if (isMissing) {
    throw new TypeError(
      `secret: is missing; is its environment variable set? ${ADVICE} To run without one, pass insecure: true.`,
    );
  }
  return isList
    ? secret.map((one, index) => checkSecret(one, `secret[${index}]`))
    : [checkSecret(secret, "secret")];
}

function checkSecret(secret: unknown, option: string): string {
  if (typeof secret !== "string") throw new TypeError(`${option}: must be a string. ${ADVICE}`);
  // UTF-8 would turn every lone surrogate into U+FFFD, so that different secrets gave the same key.
  if (!secret.isWellFormed()) throw new TypeError(`${option}: contains a lone surrogate. ${ADVICE}`);
  const trimmed = secret.trim();
  if (trimmed.length >= SECRET_CHARACTERS_MIN) return trimmed;
  throw new RangeError(
    `${option}: has ${trimmed.length} characters, but needs at least ${SECRET_CHARACTERS_MIN}. ${ADVICE}`,
  );
}

/**
 * Returns an envelope that opens the packets of all the secrets. At first it seals with the oldest, because instances
 * that have not been restarted know no other. When a packet arrives under a newer secret, it switches to that one,
 * because the sender may no longer have the older ones. A secret can therefore be changed in two rolling restarts:
 * from `old` to `[new, old]`, and then to `new`.
 * @param secrets the newest first
 */
export function secretEnvelope(secrets: readonly string[], options: SecretOptions = {}): PacketEnvelope {
  const envelopes = secrets.map((secret) => derivedEnvelope(secret, options));
  const oldest = envelopes.at(-1);
  if (oldest === undefined) throw new RangeError("an envelope needs at least one secret");
  let sealing = oldest;
  return {
    overheadBytes: sealing.overheadBytes,
    carriesLabels: true,
    sealedLength: (plainLength) => sealing.sealedLength(plainLength),
    plainLimit: (sealedBytes) => sealing.plainLimit(sealedBytes),
    seal: (plain, offset, length, out, outOffset, label) =>
      sealing.seal(plain, offset, length, out, outOffset, label),
    open(packet, offset, length, out, outOffset, label) {
      const result = sealing.open(packet, offset, length, out, outOffset, label);
      if (!isOpenFailure(result)) return result;
      for (const envelope of envelopes) {
        if (envelope === sealing) continue;
        const plainLength = envelope.open(packet, offset, length, out, outOffset, label);
        if (isOpenFailure(plainLength)) continue;
        const isNewer = envelopes.indexOf(envelope) < envelopes.indexOf(sealing);
        if (isNewer) sealing = envelope;
        return plainLength;
      }
      return result;
    },
    wipe() {
      for (const envelope of envelopes) envelope.wipe();
    },
  };
}

/**
 * Returns a digest of each secret as 16 hexadecimal digits, or no digest with `insecure`. A digest may be published:
 * HKDF derives it independently of the key, and it helps to guess the secret no more than any captured packet does.
 * @param secrets the result of `checkSecrets`
 */
export function secretDigests(secrets: readonly string[]): string[] {
  return secrets
    .filter((secret) => secret !== PUBLIC_SECRET)
    .map((secret) => bytesToHex(derive(secret, "corosync embedded cluster identity", DIGEST_BYTES)));
}

/** Returns an envelope with AES-256 and HMAC-SHA-256, whose key is derived from the secret. */
function derivedEnvelope(secret: string, { library = "openssl", ...options }: SecretOptions): PacketEnvelope {
  const key = authkeyFromBytes(derive(secret, "corosync embedded authkey", MIN_AUTHKEY_BYTES), "secret");
  const createEnvelope = CRYPTO_LIBRARIES[library];
  return createEnvelope({ ...options, cipher: "aes256", hash: "sha256", key });
}

/** Derives bytes from a secret by HKDF. The results for different purposes reveal nothing about each other. */
function derive(secret: string, purpose: string, lengthBytes: number): Uint8Array {
  const bytes = (text: string) => new TextEncoder().encode(text);
  return hkdf(sha256, bytes(secret), undefined, bytes(purpose), lengthBytes);
}
