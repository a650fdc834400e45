import { CbcChain } from "./cbc-chain.ts";
import {
  CIPHER_BLOCK_BYTES,
  CIPHER_KEY_BYTES,
  DIGEST_BYTES,
  OPENSSL_CIPHERS,
  type RealCipherName,
  type RealHashName,
} from "./cipher-suite.ts";
import type { OpensslCalls, OpensslCipher, OpensslHmac } from "./openssl-calls.ts";
import { SALT_BYTES } from "./packet-layout.ts";
import {
  DATA_AT,
  type PacketAuthenticator,
  type PacketCipher,
  type PacketScratch,
  SALT_AT,
} from "./packet-scratch.ts";

/** Computes the HMAC directly on the scratch buffer. */
export class DirectHmac implements PacketAuthenticator {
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

/** Runs AES-CBC directly on the scratch buffer. Decryption needs an IV that fills the salt, which rules out 3DES. */
export class DirectCbc implements PacketCipher {
  readonly blockBytes: number;
  readonly #chain: CbcChain;
  readonly #encryption: OpensslCipher;
  readonly #decryption: OpensslCipher;

  constructor(
    openssl: OpensslCalls,
    name: Exclude<RealCipherName, "3des">,
    key: Uint8Array,
    scratch: PacketScratch,
  ) {
    this.blockBytes = CIPHER_BLOCK_BYTES[name];
    const cipherKey = key.subarray(0, CIPHER_KEY_BYTES[name]);
    this.#encryption = openssl.cbc(OPENSSL_CIPHERS[name], cipherKey, true, scratch);
    this.#decryption = openssl.cbc(OPENSSL_CIPHERS[name], cipherKey, false, scratch);
    this.#chain = new CbcChain(scratch, this.blockBytes, (length) =>
      this.#encryption.update(DATA_AT, length),
    );
  }

  encrypt(length: number): void {
    this.#chain.encrypt(length);
  }

  decrypt(length: number): void {
    // The salt is fed in as a block of ciphertext, which makes it the IV of the data.
    this.#decryption.update(SALT_AT, SALT_BYTES + length);
  }

  wipe(): void {
    this.#encryption.free();
    this.#decryption.free();
  }
}
