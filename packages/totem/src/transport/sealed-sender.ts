import { ALL_RECEIVERS, type ReplayGuard } from "@corosync/crypto/internal";
import { PacketBatch } from "../ring/environment.ts";

/** Converts a ring's packets to their form on the wire. */
export interface PacketSeal {
  /** Returns the sealed batch, which is valid until three more have been sealed. */
  sealBatch(plain: PacketBatch): PacketBatch;
  /** Returns one sealed packet in a new buffer. @param receiver a node id, or by default all nodes */
  seal(packet: Uint8Array, length: number, receiver?: number): Uint8Array;
}

/** Without encryption packets travel as they are. */
const BARE: PacketSeal = {
  sealBatch: (plain) => plain,
  seal: (packet, length) => packet.slice(0, length),
};

/** How many sealed batches can be in use at a time. */
const BUFFER_COUNT = 4;

/**
 * @param capacity the number of packets in the largest batch
 * @param packetBytes the length of the longest packet that this node makes
 */
export function packetSeal(guard: ReplayGuard | null, capacity: number, packetBytes: number): PacketSeal {
  return guard === null ? BARE : new SealedSender(guard, capacity, packetBytes);
}

/**
 * Seals packets before they are sent: once each, whatever the number of receivers. The sealed bytes
 * rotate through a few buffers, because a socket may still read one after the call that sent it.
 */
class SealedSender implements PacketSeal {
  readonly #buffers: PacketBatch[];
  #next = 0;
  readonly #guard: ReplayGuard;
  readonly #packetBytes: number;

  /**
   * @param capacity packets of the largest batch
   * @param packetBytes longest plaintext that goes through the slots; longer ones get memory of their own
   */
  constructor(guard: ReplayGuard, capacity: number, packetBytes: number) {
    this.#guard = guard;
    this.#packetBytes = packetBytes;
    const slotBytes = guard.sealedLength(packetBytes);
    this.#buffers = Array.from({ length: BUFFER_COUNT }, () => newBuffer(capacity, slotBytes));
  }

  sealBatch(plain: PacketBatch): PacketBatch {
    // The room for one sealed packet changes with the cipher or hash.
    const slotBytes = this.#guard.sealedLength(this.#packetBytes);
    let sealed = this.#buffers[this.#next]!;
    const capacity = sealed.offsets.length;
    if (plain.count > capacity || sealed.bytes.length < capacity * slotBytes) {
      // The ring's max_messages was raised while it runs, or its cipher or hash takes more room.
      sealed = newBuffer(Math.max(plain.count, capacity), slotBytes);
      this.#buffers[this.#next] = sealed;
    }
    this.#next = (this.#next + 1) % this.#buffers.length;
    const slots = plain.count === 1 ? this.#roomFor(plain.lengths[0]!, sealed, slotBytes) : sealed;
    slots.count = 0;
    for (let i = 0; i < plain.count; i++) {
      const at = i * slotBytes;
      const length = this.#guard.seal(
        plain.bytes,
        plain.offsets[i]!,
        plain.lengths[i]!,
        slots.bytes,
        at,
        ALL_RECEIVERS,
      );
      slots.add(at, length);
    }
    return slots;
  }

  /** Makes room for a packet from a peer with a larger netmtu. Retransmission and recovery send those singly. */
  #roomFor(plainLength: number, sealed: PacketBatch, slotBytes: number): PacketBatch {
    const length = this.#guard.sealedLength(plainLength);
    return length <= slotBytes ? sealed : newBuffer(1, length);
  }

  seal(packet: Uint8Array, length: number, receiver = ALL_RECEIVERS): Uint8Array {
    const sealed = new Uint8Array(this.#guard.sealedLength(length));
    const sealedLength = this.#guard.seal(packet, 0, length, sealed, 0, receiver);
    return sealed.subarray(0, sealedLength);
  }
}

function newBuffer(capacity: number, slotBytes: number): PacketBatch {
  const batch = new PacketBatch(capacity);
  batch.bytes = new Uint8Array(capacity * slotBytes);
  return batch;
}
