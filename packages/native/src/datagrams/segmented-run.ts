import type { PacketSlices } from "./datagram-socket.ts";
import { type AddressOf, fixedMemory, type MessageHeaders, Vectors } from "./message-headers.ts";

const SOL_UDP = 17;
const UDP_SEGMENT = 103;
/** The size of `struct cmsghdr` plus a 16-bit value, without and with padding. */
const CONTROL_USED_BYTES = 18;
const CONTROL_BYTES = 24;

/** The limits of one run: the number of segments (UDP_MAX_SEGMENTS) and the total length without headers. */
const SEGMENTS_MAX = 64;
const RUN_BYTES_MAX = 65_000;

/**
 * Packets that are sent as one datagram, which the kernel or the network card splits up again. All have the same
 * length, except that the last may be shorter.
 */
export class SegmentedRun {
  readonly #addressOf: AddressOf;
  readonly #vectors = new Vectors(SEGMENTS_MAX);
  readonly #vectorsAddress: number;
  readonly #control = new DataView(fixedMemory(CONTROL_BYTES));
  readonly #controlAddress: number;
  #count = 0;
  /** The number of packets that the headers were made for. */
  #addressedCount = 0;
  /** The most recent packet buffer and its address. The reference keeps it alive while the kernel reads it. */
  #bytes: Uint8Array | null = null;
  #bytesAddress = 0;

  constructor(addressOf: AddressOf) {
    this.#addressOf = addressOf;
    this.#vectorsAddress = Number(addressOf(new Uint8Array(this.#vectors.memory)));
    this.#controlAddress = Number(addressOf(this.#control));
    this.#control.setUint32(0, CONTROL_USED_BYTES, true);
    this.#control.setInt32(8, SOL_UDP, true);
    this.#control.setInt32(12, UDP_SEGMENT, true);
  }

  /** Takes as many packets from `first` on as can be sent together, or one if `segment` is false. Returns the count. */
  take({ bytes, offsets, lengths, count }: PacketSlices, first: number, segment: boolean): number {
    if (bytes !== this.#bytes) {
      this.#bytes = bytes;
      this.#bytesAddress = Number(this.#addressOf(bytes));
    }
    const segmentBytes = lengths[first]!;
    const end = segment ? Math.min(count, first + SEGMENTS_MAX) : first + 1;
    let total = 0;
    let next = first;
    for (let short = false; next < end && !short; next++) {
      const length = lengths[next]!;
      if (length > segmentBytes || (next > first && total + length > RUN_BYTES_MAX)) break;
      this.#vectors.set(next - first, this.#bytesAddress + offsets[next]!, length);
      total += length;
      short = length < segmentBytes;
    }
    this.#count = next - first;
    this.#control.setUint16(16, segmentBytes, true);
    return this.#count;
  }

  /** Points headers at the run. */
  address(headers: MessageHeaders): void {
    if (this.#addressedCount === this.#count) return;
    this.#addressedCount = this.#count;
    const controlBytes = this.#count > 1 ? CONTROL_BYTES : 0;
    for (let i = 0; i < headers.count; i++) {
      headers.setVectors(i, this.#vectorsAddress, this.#count);
      headers.setControl(i, this.#controlAddress, controlBytes);
    }
  }

  /** Must be called when the headers have been replaced. */
  reset(): void {
    this.#addressedCount = 0;
  }
}
