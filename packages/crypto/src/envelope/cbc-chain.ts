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
