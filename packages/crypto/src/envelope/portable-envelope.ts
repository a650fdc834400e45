import { cbc } from "@noble/ciphers/aes.js";
import { type _HMAC, hmac } from "@noble/hashes/hmac.js";
import { md5, sha1 } from "@noble/hashes/legacy.js";
import { type _SHA256, sha256, sha384, sha512 } from "@noble/hashes/sha2.js";
import { CbcEnvelope } from "./cbc-envelope.ts";
import {
  CIPHER_BLOCK_BYTES,
  CIPHER_KEY_BYTES,
  CipherSuiteError,
  DIGEST_BYTES,
  type RealCipherName,
  type RealHashName,
} from "./cipher-suite.ts";
import { type AuthenticatedOptions, type EnvelopeOptions, hmacKeyOf, suiteOf } from "./envelope-options.ts";
import { LabelCipher } from "./label-cipher.ts";
import type { Envelope } from "./packet-envelope.ts";
import { SALT_BYTES } from "./packet-layout.ts";
import {
  createPacketScratch,
  DATA_AT,
  type PacketAuthenticator,
  type PacketCipher,
  type PacketScratch,
  packetStart,
  SALT_AT,
} from "./packet-scratch.ts";

const HASHES = { md5, sha1, sha256, sha384, sha512 } as const;

/**
 * Creates an envelope that encrypts and authenticates packets in pure JavaScript, with the `@noble` libraries. This
 * envelope is slower than that of `createEnvelope`, and ignores the policy of the system's OpenSSL, so it is used only
 * where a program asks for it.
 * @returns the envelope, or null if both cipher and hash are "none"
 * @throws CipherSuiteError if a cipher is given without a hash, or if the cipher is 3des, which is not supported
 * @throws AuthkeyError if the key has been wiped
 */
export function createPortableEnvelope(options: AuthenticatedOptions): Envelope;
/**
 * Creates an envelope that encrypts and authenticates packets in pure JavaScript. Returns null if both cipher and hash
 * are "none".
 */
export function createPortableEnvelope(options: EnvelopeOptions): Envelope | null;
export function createPortableEnvelope(options: EnvelopeOptions): Envelope | null {
  const suite = suiteOf(options);
  if (suite === null) return null;
  return options.key.withBytes((key) => {
    const scratch = createPacketScratch();
    const authenticator = new PortableHmac(
      suite.hash,
      hmacKeyOf(key, suite.format),
      scratch,
      packetStart(suite.format),
    );
    const encryption = suite.cipher && {
      cipher: new PortableCbc(suite.cipher, key, scratch),
      labels: new LabelCipher(key, (labelKey, buffer) => new PortableCbc("aes256", labelKey, buffer)),
    };
    return new CbcEnvelope(scratch, authenticator, encryption, options.fillRandom, suite.format);
  });
}

/** The state of an HMAC. The type names SHA-256, but the methods used here are the same for every hash. */
type KeyedHmac = _HMAC<_SHA256>;

class PortableHmac implements PacketAuthenticator {
  readonly digestBytes: number;
  readonly #scratch: PacketScratch;
  readonly #packetAt: number;
  /** State after the key, copied over the working state for each packet. */
  readonly #keyed: KeyedHmac;
  readonly #working: KeyedHmac;

  constructor(hash: RealHashName, hmacKey: Uint8Array, scratch: PacketScratch, packetAt: number) {
    this.digestBytes = DIGEST_BYTES[hash];
    this.#scratch = scratch;
    this.#packetAt = packetAt;
    this.#keyed = hmac.create(HASHES[hash], hmacKey);
    this.#working = this.#keyed.clone();
  }

  digest(length: number, digest: Uint8Array): void {
    this.#keyed._cloneInto(this.#working);
    const packet = this.#scratch.subarray(this.#packetAt, this.#packetAt + length);
    this.#working.update(packet).digestInto(digest);
  }

  wipe(): void {
    this.#keyed.destroy();
    this.#working.destroy();
  }
}

class PortableCbc implements PacketCipher {
  readonly blockBytes: number;
  readonly #scratch: PacketScratch;
  readonly #key: Uint8Array;
  readonly #salt: Uint8Array;

  constructor(name: RealCipherName, key: Uint8Array, scratch: PacketScratch) {
    if (name === "3des")
      throw new CipherSuiteError("cipher 3des is not supported by the portable implementation");
    this.blockBytes = CIPHER_BLOCK_BYTES[name];
    this.#scratch = scratch;
    this.#key = key.slice(0, CIPHER_KEY_BYTES[name]);
    this.#salt = scratch.subarray(SALT_AT, SALT_AT + SALT_BYTES);
  }

  encrypt(length: number): void {
    const data = this.#scratch.subarray(DATA_AT, DATA_AT + length);
    const cipher = cbc(this.#key, this.#salt, { disablePadding: true });
    this.#scratch.set(cipher.encrypt(data), DATA_AT);
  }

  decrypt(length: number): void {
    const data = this.#scratch.subarray(DATA_AT, DATA_AT + length);
    const cipher = cbc(this.#key, this.#salt, { disablePadding: true });
    this.#scratch.set(cipher.decrypt(data), DATA_AT);
  }

  wipe(): void {
    this.#key.fill(0);
  }
}
