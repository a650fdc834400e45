import { DATA_AT, type PacketScratch, SALT_AT } from "./packet-scratch.ts";

/**
 * Lets one CBC cipher object encrypt all packets, each with its own IV. Creating an object costs three times as much as
 * encrypting a packet.
 *
 * The object XORs the first block of a packet with the last block that it produced, where the IV should be used. So the
 * first block is XORed beforehand with that last block, which cancels it, and with the IV. Decryption needs no such help:
 * the IV is fed in as a block of ciphertext, and its plaintext is discarded.
 */
export class CbcChain {
  readonly #scratch: PacketScratch;
  readonly #update: (length: number) => void;
  /** The last block that the object has produced. At first this is its IV, which must therefore be zero. */
  readonly #last: Uint8Array;

  /** @param update encrypts `length` bytes at `DATA_AT` in place, with a cipher object that nothing else uses */
  constructor(scratch: PacketScratch, blockBytes: number, update: (length: number) => void) {
    this.#scratch = scratch;
    this.#update = update;
    this.#last = new Uint8Array(blockBytes);
  }

  /** As `PacketCipher.encrypt`. */
  encrypt(length: number): void {
    const scratch = this.#scratch;
    const last = this.#last;
    for (let i = 0; i < last.length; i++) scratch[DATA_AT + i]! ^= scratch[SALT_AT + i]! ^ last[i]!;
    this.#update(length);
    const lastAt = DATA_AT + length - last.length;
    for (let i = 0; i < last.length; i++) last[i] = scratch[lastAt + i]!;
  }
}
