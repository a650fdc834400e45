import type { PacketSlices } from "./datagram-socket.ts";
import { type AddressOf, fixedMemory, type MessageHeaders, Vectors } from "./message-headers.ts";

const SOL_UDP = 17;
const UDP_SEGMENT = 103;
/** The size of `struct cmsghdr` plus a 16-bit value, without and with padding. */
const CONTROL_USED_BYTES = 18;
const CONTROL_BYTES = 24;
const SEGMENT_BYTES_AT = 16;
const VECTOR_BYTES = 16;

/** The limits of one run: the number of segments (UDP_MAX_SEGMENTS) and the total length without headers. */
const SEGMENTS_MAX = 64;
const RUN_BYTES_MAX = 65_000;

/**
 * Divides packets into runs. A run is sent as one datagram, which the kernel or the network card splits up again. Its
 * packets have the same length, except that the last may be shorter.
 */
export class SegmentedRuns {
  readonly #addressOf: AddressOf;
  /** One vector for each packet, and one control message for each run. */
  #vectors = new Vectors(0);
  #vectorsAddress = 0;
  #controls = new DataView(fixedMemory(0));
  #controlsAddress = 0;
  /** The index of each run's first packet, followed by the number of packets. */
  #starts = new Uint32Array(1);
  #count = 0;
  /** The most recent packet buffer and its address. The reference keeps it alive while the kernel reads it. */
  #bytes: Uint8Array | null = null;
  #bytesAddress = 0;

  constructor(addressOf: AddressOf) {
    this.#addressOf = addressOf;
  }

  get count(): number {
    return this.#count;
  }

  /** Replaces the runs. Unless `segment` is true, each packet is a run of its own. */
  divide({ bytes, offsets, lengths, count }: PacketSlices, segment: boolean): void {
    if (count > this.#vectors.count) this.#allocate(Math.max(count, SEGMENTS_MAX));
    if (bytes !== this.#bytes) {
      this.#bytes = bytes;
      this.#bytesAddress = Number(this.#addressOf(bytes));
    }
    this.#count = 0;
    for (let next = 0; next < count;) {
      const first = next;
      const segmentBytes = lengths[first]!;
      const end = segment ? Math.min(count, first + SEGMENTS_MAX) : first + 1;
      for (let total = 0, short = false; next < end && !short; next++) {
        const length = lengths[next]!;
        if (length > segmentBytes || (next > first && total + length > RUN_BYTES_MAX)) break;
        this.#vectors.set(next, this.#bytesAddress + offsets[next]!, length);
        total += length;
        short = length < segmentBytes;
      }
      this.#controls.setUint16(this.#count * CONTROL_BYTES + SEGMENT_BYTES_AT, segmentBytes, true);
      this.#starts[++this.#count] = next;
    }
  }

  #allocate(capacity: number): void {
    this.#vectors = new Vectors(capacity);
    this.#vectorsAddress = Number(this.#addressOf(new Uint8Array(this.#vectors.memory)));
    this.#controls = new DataView(fixedMemory(capacity * CONTROL_BYTES));
    this.#controlsAddress = Number(this.#addressOf(this.#controls));
    this.#starts = new Uint32Array(capacity + 1);
    for (let at = 0; at < this.#controls.byteLength; at += CONTROL_BYTES) {
      this.#controls.setUint32(at, CONTROL_USED_BYTES, true);
      this.#controls.setInt32(at + 8, SOL_UDP, true);
      this.#controls.setInt32(at + 12, UDP_SEGMENT, true);
    }
  }

  firstPacket(run: number): number {
    return this.#starts[run]!;
  }

  packetCount(run: number): number {
    return this.#starts[run + 1]! - this.#starts[run]!;
  }

  /** Points the header with this index at a run. */
  address(run: number, headers: MessageHeaders, index: number): void {
    const count = this.packetCount(run);
    headers.setVectors(index, this.#vectorsAddress + this.firstPacket(run) * VECTOR_BYTES, count);
    headers.setControl(index, this.#controlsAddress + run * CONTROL_BYTES, count > 1 ? CONTROL_BYTES : 0);
  }
}
