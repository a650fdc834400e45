import { hkdf } from "@noble/hashes/hkdf.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { getUint48, setUint48 } from "../uint48.ts";
import { CIPHER_KEY_BYTES } from "./cipher-suite.ts";
import type { PacketLabel } from "./packet-envelope.ts";
import { SALT_BYTES } from "./packet-layout.ts";
import { DATA_AT, type PacketCipher, type PacketScratch, SALT_AT } from "./packet-scratch.ts";

const RECEIVER_AT = DATA_AT;
const INDEX_AT = DATA_AT + 4;
const COUNTER_AT = DATA_AT + 10;
const KEY_PURPOSE = new TextEncoder().encode("corosync packet label");

/**
 * Carries a label in a packet's salt (spec replay 1): `salt = AES-256(k, receiver 4 | index 6 | counter 6)`. No two
 * labels are alike, except briefly after a virtual machine is restored from a snapshot. The salt is therefore as
 * unpredictable as CBC requires (NIST SP 800-38A, appendix C), and a node without labels takes it for random.
 *
 * The block is encrypted with CBC and an IV of zero, which for a single block is the plain block cipher.
 */
export class LabelCipher {
  readonly #scratch: PacketScratch = new Uint8Array(DATA_AT + SALT_BYTES);
  readonly #view = new DataView(this.#scratch.buffer);
  readonly #cipher: PacketCipher;

  /** @param createAes256 returns a cipher with that key, which works on that buffer */
  constructor(authkey: Uint8Array, createAes256: (key: Uint8Array, scratch: PacketScratch) => PacketCipher) {
    const key = hkdf(sha256, authkey, undefined, KEY_PURPOSE, CIPHER_KEY_BYTES.aes256);
    try {
      this.#cipher = createAes256(key, this.#scratch);
    } finally {
      key.fill(0);
    }
  }

  /** Writes the salt for a label into `out` at `at`. */
  encrypt({ receiver, index, counter }: PacketLabel, out: Uint8Array, at: number): void {
    const scratch = this.#scratch;
    for (let i = 0; i < SALT_BYTES; i++) scratch[SALT_AT + i] = 0;
    this.#view.setUint32(RECEIVER_AT, receiver);
    setUint48(this.#view, INDEX_AT, index);
    setUint48(this.#view, COUNTER_AT, counter);
    this.#cipher.encrypt(SALT_BYTES);
    for (let i = 0; i < SALT_BYTES; i++) out[at + i] = scratch[DATA_AT + i]!;
  }

  /** Reads the label from the salt at `at`. A random salt gives random numbers. */
  decrypt(packet: Uint8Array, at: number, label: PacketLabel): void {
    const scratch = this.#scratch;
    for (let i = 0; i < SALT_BYTES; i++) {
      scratch[SALT_AT + i] = 0;
      scratch[DATA_AT + i] = packet[at + i]!;
    }
    this.#cipher.decrypt(SALT_BYTES);
    label.receiver = this.#view.getUint32(RECEIVER_AT);
    label.index = getUint48(this.#view, INDEX_AT);
    label.counter = getUint48(this.#view, COUNTER_AT);
  }

  wipe(): void {
    this.#cipher.wipe();
  }
}
