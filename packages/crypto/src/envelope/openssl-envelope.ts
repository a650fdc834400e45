import { type Cipher, createCipheriv, createDecipheriv, type Decipher, hash as digestOf } from "node:crypto";
import { CbcEnvelope } from "./cbc-envelope.ts";
import {
  CIPHER_BLOCK_BYTES,
  CIPHER_KEY_BYTES,
  CipherSuiteError,
  DIGEST_BYTES,
  HASH_BLOCK_BYTES,
  type RealCipherName,
  type RealHashName,
  SALT_BYTES,
} from "./cipher-suite.ts";
import type { EnvelopeOptions } from "./envelope-options.ts";
import { type AuthenticatedOptions, hmacKeyOf, suiteOf } from "./envelope-options.ts";
import { LabelCipher } from "./label-cipher.ts";
import type { OpensslCalls, OpensslCipher, OpensslHmac } from "./openssl-calls.ts";
import type { Envelope } from "./packet-envelope.ts";
import {
  createPacketScratch,
  DATA_AT,
  type PacketAuthenticator,
  type PacketCipher,
  type PacketScratch,
  packetStart,
  SALT_AT,
} from "./packet-scratch.ts";

/** ipad and opad of HMAC (RFC 2104). */
const INNER_PAD = 0x36;
const OUTER_PAD = 0x5c;

const OPENSSL_CIPHERS: Readonly<Record<RealCipherName, string>> = {
  aes256: "aes-256-cbc",
  aes192: "aes-192-cbc",
  aes128: "aes-128-cbc",
  "3des": "des-ede3-cbc",
};

/**
 * Creates the packet envelope of corosync 2.x (spec totem 16) or, with the format "knet", of knet (spec knet 3), using
 * the OpenSSL inside Node. Returns null for none/none, whose packets are sent unprotected. Nothing replaces an algorithm
 * that OpenSSL refuses, because that may be the system's policy, as in FIPS mode; see `createPortableEnvelope`.
 * @throws CipherSuiteError when a cipher comes without a hash, or this OpenSSL lacks one of the two
 * @throws AuthkeyError when the key has been wiped
 */
export function createEnvelope(options: AuthenticatedOptions): Envelope;
/** Returns null if cipher and hash are "none". */
export function createEnvelope(options: EnvelopeOptions): Envelope | null;
export function createEnvelope(options: EnvelopeOptions): Envelope | null {
  const suite = suiteOf(options);
  if (suite === null) return null;
  const { openssl = null } = options;
  return options.key.withBytes((key) => {
    const scratch = createPacketScratch();
    const hmacKey = hmacKeyOf(key, suite.format);
    const packetAt = packetStart(suite.format);
    const authenticator = requireSupported(`hash ${suite.hash}`, () => {
      if (openssl === null) return new NodeCryptoHmac(suite.hash, hmacKey, scratch, packetAt);
      return new DirectHmac(openssl, suite.hash, hmacKey, scratch, packetAt);
    });
    const cipher = suite.cipher === null ? null : createCipher(suite.cipher, key, scratch, openssl);
    const labels = cipher && new LabelCipher(key, (...parts) => createCipher("aes256", ...parts, openssl));
    return new CbcEnvelope(scratch, authenticator, cipher, labels, options.fillRandom, suite.format);
  });
}

function createCipher(
  name: RealCipherName,
  key: Uint8Array,
  scratch: PacketScratch,
  openssl: OpensslCalls | null,
): PacketCipher {
  return requireSupported(`cipher ${name}`, () => {
    // The direct calls need an IV that fills the salt, but that of 3DES is only half as long.
    if (openssl === null || name === "3des") return new NodeCryptoCbc(name, key, scratch);
    const cipherKey = key.subarray(0, CIPHER_KEY_BYTES[name]);
    return new DirectCbc(openssl, OPENSSL_CIPHERS[name], cipherKey, scratch);
  });
}

/** Runs `create`, and reports its failure as an algorithm that OpenSSL lacks. */
function requireSupported<T>(what: string, create: () => T): T {
  try {
    return create();
  } catch (error) {
    throw new CipherSuiteError(
      `${what} is not supported by the OpenSSL in use (${process.versions.openssl ?? "unknown version"}), which may be in FIPS mode; configure another algorithm, such as aes256 with sha256`,
      { cause: error },
    );
  }
}

/**
 * Computes the HMAC from two one-shot digests (RFC 2104). This is twice as fast as one Hmac object per packet, although
 * the key blocks are hashed each time. Digests are returned as latin1 ("binary") strings, which cost half as much as a
 * Buffer. The inner key block stays in the scratch buffer, right before the packet.
 */
class NodeCryptoHmac implements PacketAuthenticator {
  readonly digestBytes: number;
  readonly #hash: RealHashName;
  readonly #scratch: PacketScratch;
  readonly #packetAt: number;
  readonly #innerAt: number;
  /** The outer key block, followed by the inner digest. */
  readonly #outer: Uint8Array;
  readonly #outerBlockBytes: number;

  constructor(hash: RealHashName, hmacKey: Uint8Array, scratch: PacketScratch, packetAt: number) {
    const blockBytes = HASH_BLOCK_BYTES[hash];
    this.#hash = hash;
    this.digestBytes = DIGEST_BYTES[hash];
    this.#scratch = scratch;
    this.#packetAt = packetAt;
    this.#innerAt = packetAt - blockBytes;
    this.#outerBlockBytes = blockBytes;
    this.#outer = new Uint8Array(blockBytes + this.digestBytes);
    const blockKey = hmacKey.length > blockBytes ? digestOf(hash, hmacKey, "buffer") : hmacKey;
    for (let i = 0; i < blockBytes; i++) {
      const keyByte = blockKey[i] ?? 0;
      scratch[this.#innerAt + i] = keyByte ^ INNER_PAD;
      this.#outer[i] = keyByte ^ OUTER_PAD;
    }
    if (blockKey !== hmacKey) blockKey.fill(0);
    // Fails here and not at the first packet if OpenSSL lacks the hash.
    this.digest(0, new Uint8Array(this.digestBytes));
  }

  digest(length: number, digest: Uint8Array): void {
    const inner = digestOf(
      this.#hash,
      this.#scratch.subarray(this.#innerAt, this.#packetAt + length),
      "binary",
    );
    for (let i = 0; i < this.digestBytes; i++) this.#outer[this.#outerBlockBytes + i] = inner.charCodeAt(i);
    const outer = digestOf(this.#hash, this.#outer, "binary");
    for (let i = 0; i < this.digestBytes; i++) digest[i] = outer.charCodeAt(i);
  }

  wipe(): void {
    this.#outer.fill(0);
  }
}

/**
 * One cipher object serves all packets, because creating one costs three times as much as encrypting a packet. It takes
 * the block that it encrypted last as the next IV. XOR with both that block and the packet's IV replaces the one by the
 * other. For decryption, the IV is fed in as a block of ciphertext, and its plaintext is discarded.
 */
class CbcChain {
  readonly #scratch: PacketScratch;
  readonly #last: Uint8Array;

  constructor(scratch: PacketScratch, blockBytes: number) {
    this.#scratch = scratch;
    this.#last = new Uint8Array(blockBytes);
  }

  beforeEncryption(): void {
    const scratch = this.#scratch;
    const last = this.#last;
    for (let i = 0; i < last.length; i++) scratch[DATA_AT + i]! ^= scratch[SALT_AT + i]! ^ last[i]!;
  }

  afterEncryption(length: number): void {
    const last = this.#last;
    const at = DATA_AT + length - last.length;
    for (let i = 0; i < last.length; i++) last[i] = this.#scratch[at + i]!;
  }
}

/** Runs CBC with node:crypto. */
class NodeCryptoCbc implements PacketCipher {
  readonly blockBytes: number;
  readonly #scratch: PacketScratch;
  readonly #chain: CbcChain;
  #cipher: Cipher;
  #decipher: Decipher;
  readonly #name: string;
  readonly #keyBytes: number;
  /** For decryption, the IV is fed from right before the data. */
  readonly #ivAt: number;

  constructor(name: RealCipherName, key: Uint8Array, scratch: PacketScratch) {
    this.blockBytes = CIPHER_BLOCK_BYTES[name];
    this.#scratch = scratch;
    this.#chain = new CbcChain(scratch, this.blockBytes);
    this.#ivAt = DATA_AT - this.blockBytes;
    const cipherKey = key.subarray(0, CIPHER_KEY_BYTES[name]);
    const zeroIv = new Uint8Array(this.blockBytes);
    this.#name = OPENSSL_CIPHERS[name];
    this.#keyBytes = cipherKey.length;
    this.#cipher = createCipheriv(this.#name, cipherKey, zeroIv).setAutoPadding(false);
    this.#decipher = createDecipheriv(this.#name, cipherKey, zeroIv).setAutoPadding(false);
  }

  encrypt(length: number): void {
    const scratch = this.#scratch;
    this.#chain.beforeEncryption();
    scratch.set(this.#cipher.update(scratch.subarray(DATA_AT, DATA_AT + length)), DATA_AT);
    this.#chain.afterEncryption(length);
  }

  decrypt(length: number): void {
    const scratch = this.#scratch;
    // A block of 3DES is half of the salt: the IV is the first half, unused random bytes the second.
    if (this.blockBytes < SALT_BYTES) scratch.copyWithin(this.#ivAt, SALT_AT, this.#ivAt);
    const decrypted = this.#decipher.update(scratch.subarray(this.#ivAt, DATA_AT + length));
    scratch.set(decrypted, this.#ivAt);
  }

  wipe(): void {
    // OpenSSL clears its copy of the key when a cipher object is freed, so both objects are replaced.
    const zeroKey = new Uint8Array(this.#keyBytes);
    const zeroIv = new Uint8Array(this.blockBytes);
    this.#cipher = createCipheriv(this.#name, zeroKey, zeroIv).setAutoPadding(false);
    this.#decipher = createDecipheriv(this.#name, zeroKey, zeroIv).setAutoPadding(false);
  }
}

/** Computes the HMAC directly on the scratch buffer. */
class DirectHmac implements PacketAuthenticator {
  readonly digestBytes: number;
  readonly #hmac: OpensslHmac;
  readonly #packetAt: number;

  constructor(
    openssl: OpensslCalls,
    hash: RealHashName,
    key: Uint8Array,
    scratch: PacketScratch,
    packetAt: number,
  ) {
    this.digestBytes = DIGEST_BYTES[hash];
    this.#hmac = openssl.hmac(hash, key, scratch);
    this.#packetAt = packetAt;
  }

  digest(length: number, digest: Uint8Array): void {
    this.#hmac.digest(this.#packetAt, length, digest);
  }

  wipe(): void {
    this.#hmac.free();
  }
}

/** Runs AES-CBC directly on the scratch buffer. */
class DirectCbc implements PacketCipher {
  readonly blockBytes = SALT_BYTES;
  readonly #chain: CbcChain;
  readonly #encryption: OpensslCipher;
  readonly #decryption: OpensslCipher;

  constructor(openssl: OpensslCalls, name: string, key: Uint8Array, scratch: PacketScratch) {
    this.#chain = new CbcChain(scratch, SALT_BYTES);
    this.#encryption = openssl.cbc(name, key, true, scratch);
    this.#decryption = openssl.cbc(name, key, false, scratch);
  }

  encrypt(length: number): void {
    this.#chain.beforeEncryption();
    this.#encryption.update(DATA_AT, length);
    this.#chain.afterEncryption(length);
  }

  decrypt(length: number): void {
    this.#decryption.update(SALT_AT, SALT_BYTES + length);
  }

  wipe(): void {
    this.#encryption.free();
    this.#decryption.free();
  }
}
