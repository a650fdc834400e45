import { CbcChain } from "./cbc-chain.ts";
import { DIGEST_BYTES, type RealHashName, SALT_BYTES } from "./cipher-suite.ts";
import type { OpensslCalls, OpensslCipher, OpensslHmac } from "./openssl-calls.ts";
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

/** Runs AES-CBC directly on the scratch buffer. */
export class DirectCbc implements PacketCipher {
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
