import type { Counts } from "../runtime/counts.ts";
import type { Packet, PacketPool } from "./packet.ts";

/** Roughly the number of packets that a socket buffer holds. */
const WAITING_PACKETS_MAX = 3000;

/** A queue of packets. As in a socket buffer, packets that do not fit are lost. */
export class WaitingPackets {
  #packets: Packet[] = [];
  /** The peer of each packet, which is its sender or its receiver. */
  #peers: number[] = [];
  #head = 0;

  constructor(
    readonly pool: PacketPool,
    readonly counts: Counts,
  ) {}

  get length(): number {
    return this.#packets.length - this.#head;
  }

  add(packet: Packet, peer: number): void {
    if (this.length >= WAITING_PACKETS_MAX) {
      this.counts.overflowed++;
      return;
    }
    packet.holders++;
    this.#packets.push(packet);
    this.#peers.push(peer);
  }

  /** Removes the first packet and passes it to `use`. Returns false if the queue is empty. */
  take(use: (packet: Packet, peer: number) => void): boolean {
    if (this.length === 0) return false;
    const packet = this.#packets[this.#head]!;
    const peer = this.#peers[this.#head]!;
    if (++this.#head === this.#packets.length) this.#forget();
    use(packet, peer);
    this.pool.release(packet);
    return true;
  }

  clear(): void {
    for (let i = this.#head; i < this.#packets.length; i++) this.pool.release(this.#packets[i]!);
    this.#forget();
  }

  #forget(): void {
    this.#packets = [];
    this.#peers = [];
    this.#head = 0;
  }
}
