import { HASH_BLOCK_BYTES } from "./cipher-suite.ts";
import type { PacketFormat } from "./envelope-options.ts";
import { HEADER_BYTES, MAX_PACKET_BYTES, SALT_BYTES } from "./packet-layout.ts";

/**
 * The buffer in which packets are built and parsed. Each envelope has one, so that no packet needs one of its own, and
 * every part is at a known, aligned offset.
 *
 * ```
 * authenticator's room (128) | header (4) | salt (16) | data … | digest   (without cipher the data stands at SALT_AT)
 *                            PACKET_AT    SALT_AT     DATA_AT
 * ```
 * Packets of knet have no header and start with the salt.
 */
export type PacketScratch = Uint8Array;

/** Room before the packet, for one block of any hash: HMAC digests a key block before the message. */
const PACKET_AT = HASH_BLOCK_BYTES.sha512;
export const SALT_AT = PACKET_AT + HEADER_BYTES;
export const DATA_AT = SALT_AT + SALT_BYTES;

export function createPacketScratch(): PacketScratch {
  return new Uint8Array(SALT_AT + MAX_PACKET_BYTES + 1);
}

/** Where packets of a format start. */
export function packetStart(format: PacketFormat): number {
  return format === "knet" ? SALT_AT : PACKET_AT;
}

/** Computes the HMAC of the packet in the scratch buffer. */
export interface PacketAuthenticator {
  readonly digestBytes: number;
  /** Writes the digest of the first `length` bytes of the packet to the start of `digest`. */
  digest(length: number, digest: Uint8Array): void;
  /** Overwrites the key material outside the scratch buffer. Digests are invalid afterwards. */
  wipe(): void;
}

/** Encrypts and decrypts the packet in the scratch buffer with CBC. */
export interface PacketCipher {
  readonly blockBytes: number;
  /**
   * Encrypts the `length` bytes at `DATA_AT` in place; they must be whole blocks. The IV is the first block of the salt
   * at `SALT_AT`, which is left unchanged.
   */
  encrypt(length: number): void;
  /** Decrypts the `length` bytes at `DATA_AT` in place; they must be whole blocks. The salt at `SALT_AT` may be overwritten. */
  decrypt(length: number): void;
  /** Overwrites the key. */
  wipe(): void;
}
