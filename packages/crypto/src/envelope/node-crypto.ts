import {
  type Cipheriv,
  createCipheriv,
  createDecipheriv,
  type Decipheriv,
  hash as digestOf,
} from "node:crypto";
import { CbcChain } from "./cbc-chain.ts";
import {
  CIPHER_BLOCK_BYTES,
  CIPHER_KEY_BYTES,
  DIGEST_BYTES,
  HASH_BLOCK_BYTES,
  OPENSSL_CIPHERS,
  type RealCipherName,
  type RealHashName,
} from "./cipher-suite.ts";
import { SALT_BYTES } from "./packet-layout.ts";
import {
  DATA_AT,
  type PacketAuthenticator,
  type PacketCipher,
  type PacketScratch,
  SALT_AT,
} from "./packet-scratch.ts";

/** ipad and opad of HMAC (RFC 2104). */
const INNER_PAD = 0x36;
const OUTER_PAD = 0x5c;

/**
 * Computes the HMAC from two one-shot digests (RFC 2104). This is twice as fast as one Hmac object per packet, although
 * the key blocks are hashed each time. Digests are returned as latin1 ("binary") strings, which cost half as much as a
 * Buffer. The inner key block stays in the scratch buffer, right before the packet.
 */
export class NodeCryptoHmac implements PacketAuthenticator {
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

/** Runs CBC with node:crypto. */
export class NodeCryptoCbc implements PacketCipher {
  readonly blockBytes: number;
  readonly #scratch: PacketScratch;
  readonly #chain: CbcChain;
  #cipher: Cipheriv;
  #decipher: Decipheriv;
  readonly #name: string;
  readonly #keyBytes: number;
  /** For decryption, the IV is fed from right before the data. */
  readonly #ivAt: number;

  constructor(name: RealCipherName, key: Uint8Array, scratch: PacketScratch) {
    this.blockBytes = CIPHER_BLOCK_BYTES[name];
    this.#scratch = scratch;
    this.#ivAt = DATA_AT - this.blockBytes;
    const cipherKey = key.subarray(0, CIPHER_KEY_BYTES[name]);
    const zeroIv = new Uint8Array(this.blockBytes);
    this.#name = OPENSSL_CIPHERS[name];
    this.#keyBytes = cipherKey.length;
    this.#cipher = createCipheriv(this.#name, cipherKey, zeroIv).setAutoPadding(false);
    this.#decipher = createDecipheriv(this.#name, cipherKey, zeroIv).setAutoPadding(false);
    this.#chain = new CbcChain(scratch, this.blockBytes, (length) => {
      scratch.set(this.#cipher.update(scratch.subarray(DATA_AT, DATA_AT + length)), DATA_AT);
    });
  }

  encrypt(length: number): void {
    this.#chain.encrypt(length);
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
