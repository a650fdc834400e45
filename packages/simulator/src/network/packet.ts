import { ByteSpan } from "@corosync/codec";
import type { Counts } from "../runtime/counts.ts";

/** Room for a packet of Corosync's default netmtu. */
const BUFFER_BYTES = 1536;
const FREE_MAX = 4096;

/** A message as an incarnation of a node gave it to knet. */
export interface KnetMessage {
  /** The incarnation that sent it. */
  readonly sender: { readonly nodeId: number };
  /** Counts the messages of one incarnation. */
  readonly number: number;
  readonly length: number;
  readonly hash: number;
}

/** A packet in transit. It is reference-counted, and its buffer is reused after the last release. */
export class Packet {
  readonly span: ByteSpan;
  holders = 0;
  /** The link of knet that it travels on. */
  link = 0;
  /** The knet message that the packet carries, in whole or in part. */
  message: KnetMessage | null = null;
  /** The index of the fragment, from 0, and the number of fragments. */
  part = 0;
  parts = 1;

  constructor(readonly buffer: Uint8Array) {
    this.span = new ByteSpan(buffer);
  }
}

/** Gives out packets, and takes them back when nobody holds them any more. */
export class PacketPool {
  readonly #free: Packet[] = [];

  /** A packet with a copy of these bytes, held by the caller. */
  copy(bytes: Uint8Array, offset: number, length: number): Packet {
    const packet = this.#take(length);
    packet.buffer.set(bytes.subarray(offset, offset + length));
    return packet;
  }

  /** Like `copy`, for a short packet. */
  copyShort(source: ByteSpan, length: number): Packet {
    const packet = this.#take(length);
    source.copyTo(packet.span.view, length);
    return packet;
  }

  #take(length: number): Packet {
    const packet =
      length > BUFFER_BYTES
        ? new Packet(new Uint8Array(length))
        : (this.#free.pop() ?? new Packet(new Uint8Array(BUFFER_BYTES)));
    packet.holders = 1;
    packet.link = 0;
    packet.message = null;
    packet.span.length = length;
    return packet;
  }

  release(packet: Packet): void {
    if (--packet.holders > 0) return;
    if (packet.buffer.length === BUFFER_BYTES && this.#free.length < FREE_MAX) this.#free.push(packet);
  }
}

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
