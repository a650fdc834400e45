import { ALL_RECEIVERS, type ReplayGuard } from "@corosync/crypto/internal";
import { PacketBatch } from "../ring/environment.ts";

/** Converts a ring's packets to their form on the wire. */
export interface PacketSeal {
  /**
   * Returns the sealed batch.
   * @param mayReuse whether the result may be in the buffer of the last batch. Node's own sockets can read a buffer
   *   after the call that sent it, whereas the native sockets copy what they cannot send at once.
   */
  sealBatch(plain: PacketBatch, mayReuse: boolean): PacketBatch;
  /** Returns one sealed packet in a new buffer. @param receiver a node id, or by default all nodes */
  seal(packet: Uint8Array, length: number, receiver?: number): Uint8Array;
}

/** Without encryption packets travel as they are. */
const BARE: PacketSeal = {
  sealBatch: (plain) => plain,
  seal: (packet, length) => packet.slice(0, length),
};

export function packetSeal(guard: ReplayGuard | null): PacketSeal {
  return guard === null ? BARE : new SealedSender(guard);
}

/** Seals packets before they are sent: once each, whatever the number of receivers. */
class SealedSender implements PacketSeal {
  #sealed = new PacketBatch(0);
  readonly #guard: ReplayGuard;

  constructor(guard: ReplayGuard) {
    this.#guard = guard;
  }

  sealBatch({ bytes, offsets, lengths, count, maySegment }: PacketBatch, mayReuse: boolean): PacketBatch {
    let neededBytes = 0;
    for (let i = 0; i < count; i++) neededBytes += this.#guard.sealedLength(lengths[i]!);
    if (this.#sealed.offsets.length < count) this.#sealed = new PacketBatch(count);
    const sealed = this.#sealed;
    if (!mayReuse || sealed.bytes.length < neededBytes) sealed.bytes = new Uint8Array(neededBytes);
    sealed.count = 0;
    sealed.maySegment = maySegment;
    for (let i = 0, at = 0; i < count; i++) {
      const length = this.#guard.seal(bytes, offsets[i]!, lengths[i]!, sealed.bytes, at, ALL_RECEIVERS);
      sealed.add(at, length);
      at += length;
    }
    return sealed;
  }

  seal(packet: Uint8Array, length: number, receiver = ALL_RECEIVERS): Uint8Array {
    const sealed = new Uint8Array(this.#guard.sealedLength(length));
    const sealedLength = this.#guard.seal(packet, 0, length, sealed, 0, receiver);
    return sealed.subarray(0, sealedLength);
  }
}
