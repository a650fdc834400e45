import {
  type Authkey,
  type CipherName,
  createEnvelope,
  type HashName,
  type PacketEnvelope,
} from "@corosync/crypto";
import { CIPHER_NAMES, fillSystemRandom, HASH_NAMES, isCorosync2Message } from "@corosync/crypto/internal";
import type { PacketKind } from "./evidence.ts";

/** The facts that one cluster packet reveals about its sender. */
export interface ReadPacket {
  readonly kind: PacketKind;
  readonly type: "ping" | "pong" | "other";
  /** The sender's node id, or null if the packet is unreadable or from Corosync 2. */
  readonly nodeId: number | null;
  /** The number that the sender of a ping gives to the link. */
  readonly link?: number;
}

/** A cluster's encryption settings. Without a key, packets are not encrypted. */
export interface CryptoSettings {
  readonly cipher: CipherName;
  readonly hash: HashName;
  readonly key: Authkey | null;
}

const BUFFER_BYTES = 2048;
const KNET_VERSION = 1;
const KNET_TYPES: ReadonlyMap<number, ReadPacket["type"]> = new Map([
  [0x00, "other"],
  [0x81, "ping"],
  [0x82, "pong"],
  [0x83, "other"],
  [0x84, "other"],
]);
const TOTEM_MAGIC = 0xc070;
const TOTEM_HEADER_BYTES = 13;
const UNREADABLE: ReadPacket = {
  kind: { protocol: "unknown", crypto: "unreadable" },
  type: "other",
  nodeId: null,
};

/**
 * Decodes packets of knet (spec knet 2 and 3) and of udp and udpu (spec totem 2.1 and 16). It tries the configured
 * encryption first, then none, then the configured key with every other cipher and hash.
 */
export class PacketReader {
  readonly #envelopes: readonly (readonly [crypto: string, envelope: PacketEnvelope | null])[];
  readonly #plain = new Uint8Array(BUFFER_BYTES);
  /** The number of unreadable packets from each sender. */
  readonly #tries = new Map<string, number>();

  constructor({ cipher, hash, key }: CryptoSettings) {
    const envelopes: [string, PacketEnvelope | null][] = [];
    const add = (crypto: string, cipherName: CipherName, hashName: HashName) => {
      if (hashName === "none") envelopes.push([crypto, null]);
      if (hashName === "none" || key === null) return;
      for (const format of ["knet", "corosync2"] as const) {
        const options = { cipher: cipherName, hash: hashName, key, fillRandom: fillSystemRandom, format };
        try {
          envelopes.push([crypto, createEnvelope(options)]);
        } catch {
          // This OpenSSL or this format does not support the combination, so skip it.
        }
      }
    };
    add("as-configured", cipher, hash);
    if (hash !== "none") add("none", "none", "none");
    for (const otherHash of HASH_NAMES)
      for (const otherCipher of CIPHER_NAMES)
        if (otherHash !== "none" && (otherHash !== hash || otherCipher !== cipher))
          add(`${otherCipher}/${otherHash}`, otherCipher, otherHash);
    this.#envelopes = envelopes;
  }

  /** @param sender the sender's address; after a few unreadable packets from it, fewer envelopes are tried */
  read(payload: Uint8Array, sender: string): ReadPacket {
    const tries = this.#tries.get(sender) ?? 0;
    const envelopes = tries < 5 ? this.#envelopes : this.#envelopes.slice(0, 3);
    for (const [crypto, envelope] of envelopes) {
      const length =
        envelope === null ? payload.length : envelope.open(payload, 0, payload.length, this.#plain, 0);
      if (length <= 0) continue;
      const found = readPlain(envelope === null ? payload : this.#plain.subarray(0, length), crypto);
      if (found !== null) return found;
    }
    this.#tries.set(sender, tries + 1);
    return UNREADABLE;
  }
}

function readPlain(frame: Uint8Array, crypto: string): ReadPacket | null {
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
  if (frame.length >= TOTEM_HEADER_BYTES && view.getUint16(0, true) === TOTEM_MAGIC) {
    return { kind: { protocol: "totem", crypto }, type: "other", nodeId: view.getUint32(5, true) };
  }
  const type = frame.length >= 7 && frame[0] === KNET_VERSION ? KNET_TYPES.get(frame[1]!) : undefined;
  if (type === undefined)
    return isCorosync2Message(frame)
      ? { kind: { protocol: "corosync2", crypto }, type: "other", nodeId: null }
      : null;
  return {
    kind: { protocol: "knet", crypto },
    type,
    nodeId: view.getUint16(2),
    ...(type === "ping" && { link: frame[6]! }),
  };
}
