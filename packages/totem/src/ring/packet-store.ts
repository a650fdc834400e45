import { ByteSpan } from "@corosync/codec";
import { invariantViolated } from "@corosync/support";
import { sequenceAfter, sequenceDistance } from "./sequence.ts";

/** The slots of a sort queue in C (spec totem 3.2), which limit how many packets can be unfreed. */
export const SORT_QUEUE_SLOTS = 16_384;
/** The upper limits on the memory and the number of slots that a store starts with. */
const FIRST_BYTES = 2 ** 21;
const FIRST_SLOTS_MAX = 256;
/** The length of a slot that holds no packet. */
const EMPTY = 0;
/** The highest count that fits into the 16 bits of the miss column. */
const MISSES_MAX = 0xffff;

/**
 * Totem's sort queue, which holds the packets of one ring by sequence number. The packets are stored in fixed-size
 * slots of one buffer (the slab), and parallel arrays hold their metadata. The store grows by doubling, up to
 * `SORT_QUEUE_SLOTS` slots. A packet that is too long for a slot, as from a peer with a larger netmtu, is allocated
 * separately.
 *
 * `add` stores a copy of a packet. To avoid that copy, a sender writes its packet in place: it calls `ensure`, writes
 * to `slab` at `slotOffset`, and then calls `occupy`.
 */
export class PacketStore {
  /** The span that `locate` returns. It is reused, so that delivering a packet allocates nothing. */
  readonly #located = new ByteSpan(new Uint8Array(0));

  readonly strideBytes: number;
  readonly #firstSlots: number;
  #slots = 0;
  #slabBytes: Uint8Array = new Uint8Array(0);
  #slabView: DataView = new DataView(this.#slabBytes.buffer);
  #seqColumn: Uint32Array = new Uint32Array(0);
  /** Packet length, or `EMPTY`. */
  #lengthColumn: Uint32Array = new Uint32Array(0);
  /** The missing packet that each slot waits for, and at how many token visits it was missing. */
  #missSeqColumn: Uint32Array = new Uint32Array(0);
  #missColumn: Uint16Array = new Uint16Array(0);
  readonly #oversize = new Map<number, ByteSpan>();
  /** Lowest sequence that can be held. */
  #head: number;
  readonly #sequenceBase: number;

  /**
   * @param strideBytes the size of a slot, which is the length of the longest packet that is stored in the slab
   * @param sequenceBase the sequence number that precedes the ring's first packet
   */
  constructor(strideBytes: number, sequenceBase = 0) {
    this.#sequenceBase = sequenceBase;
    this.strideBytes = strideBytes;
    this.#head = sequenceBase;
    let slots = FIRST_SLOTS_MAX;
    while (slots * strideBytes > FIRST_BYTES) slots /= 2;
    this.#firstSlots = slots;
    this.#allocate(slots);
  }

  /**
   * The buffer that contains the packet slots. The buffer is replaced when the store grows, so read this property after
   * calling `ensure`.
   */
  get slab(): Uint8Array {
    return this.#slabBytes;
  }

  get view(): DataView {
    return this.#slabView;
  }

  /** The number of allocated slots; at most `SORT_QUEUE_SLOTS`. */
  get slotCount(): number {
    return this.#slots;
  }

  /** The number of packets that are too long for a slot, and are therefore allocated separately. */
  get oversizeCount(): number {
    return this.#oversize.size;
  }

  /**
   * Removes all packets, shrinks the store to its initial size, and restarts the sequence numbers at the sequence base.
   */
  reset(): void {
    if (this.#slots !== this.#firstSlots) this.#allocate(this.#firstSlots);
    this.#seqColumn.fill(0);
    this.#lengthColumn.fill(EMPTY);
    this.#missSeqColumn.fill(0);
    this.#missColumn.fill(0);
    this.#oversize.clear();
    this.#head = this.#sequenceBase;
  }

  has(seq: number): boolean {
    const slot = this.#slotOf(seq);
    return (
      this.#seqColumn[slot] === seq && this.#lengthColumn[slot] !== EMPTY && this.#distance(seq) < this.#slots
    );
  }

  /**
   * Returns the packet with the sequence number `seq`, or null if the store does not have it. The returned span is
   * valid only until the next call of any method of the store.
   */
  locate(seq: number): ByteSpan | null {
    if (!this.has(seq)) return null;
    const slot = this.#slotOf(seq);
    const length = this.#lengthColumn[slot]!;
    if (length > this.strideBytes) {
      const large =
        this.#oversize.get(seq) ??
        invariantViolated(`oversized packet ${seq} of ${length} bytes has no buffer in the sort queue`);
      this.#located.pointAt(large.bytes, large.view, 0, length);
    } else this.#located.pointAt(this.#slabBytes, this.#slabView, slot * this.strideBytes, length);
    return this.#located;
  }

  /**
   * Returns true if `seq` is within the range of sequence numbers that the store can hold at its maximum size. Unlike
   * `ensure`, this method does not grow the store.
   */
  inRange(seq: number): boolean {
    return this.#distance(seq) < SORT_QUEUE_SLOTS;
  }

  /**
   * Grows the store if necessary, so that it has a slot for the sequence number `seq`. Returns false if `seq` is
   * outside the range that the store can hold. Growing replaces `slab`.
   */
  ensure(seq: number): boolean {
    const distance = this.#distance(seq);
    if (distance < this.#slots) return true;
    if (distance >= SORT_QUEUE_SLOTS) return false;
    let slots = this.#slots;
    while (slots <= distance) slots *= 2;
    this.#grow(slots);
    return true;
  }

  /**
   * Returns the offset in `slab` of the slot for the sequence number `seq`. At most `strideBytes` bytes may be written
   * there. Call `ensure` first.
   */
  slotOffset(seq: number): number {
    return this.#slotOf(seq) * this.strideBytes;
  }

  /**
   * Marks the slot for the sequence number `seq` as filled, after the caller has written a packet of `length` bytes at
   * `slotOffset`.
   */
  occupy(seq: number, length: number): void {
    if (length > this.strideBytes)
      invariantViolated(`packet ${seq} of ${length} bytes overflows its slot of ${this.strideBytes} bytes`);
    this.#record(seq, length);
  }

  #record(seq: number, length: number): void {
    const slot = this.#slotOf(seq);
    this.#seqColumn[slot] = seq;
    this.#lengthColumn[slot] = length;
    this.#missColumn[slot] = 0;
  }

  /**
   * Stores a copy of a packet. Returns false if `seq` is outside the range that the store can hold, or if the store
   * already has that packet.
   */
  add(seq: number, bytes: Uint8Array, offset: number, length: number): boolean {
    if (!this.ensure(seq) || this.has(seq)) return false;
    if (length > this.strideBytes) {
      this.#oversize.set(seq, new ByteSpan(bytes.slice(offset, offset + length)));
    } else {
      // A packet from a Node socket fills its whole buffer, so it needs no subarray.
      const alone = offset === 0 && length === bytes.length;
      this.#slabBytes.set(alone ? bytes : bytes.subarray(offset, offset + length), this.slotOffset(seq));
    }
    this.#record(seq, length);
    return true;
  }

  /**
   * Frees all packets up to and including the sequence number `seq`. `seq` must either have a slot, or be the last
   * sequence number that was freed.
   */
  release(seq: number): void {
    const count = this.#distance(sequenceAfter(seq));
    if (count > this.#slots)
      invariantViolated(
        `freeing packets up to ${seq}, outside the ${this.#slots} slots from ${this.#head} on`,
      );
    if (this.#oversize.size > 0) {
      for (const large of this.#oversize.keys())
        if (this.#distance(large) < count) this.#oversize.delete(large);
    }
    this.#head = sequenceAfter(seq);
  }

  /** Removes every packet whose sequence number comes after `seq`. */
  forgetAfter(seq: number): void {
    const kept = this.#distance(seq);
    // A sequence before the window has a huge distance. That includes `seq` itself, if it was just released.
    const isAfter = (other: number): boolean => {
      const distance = this.#distance(other);
      if (distance >= SORT_QUEUE_SLOTS) return false;
      const keepsNothing = kept >= SORT_QUEUE_SLOTS;
      return keepsNothing || distance > kept;
    };
    for (let slot = 0; slot < this.#slots; slot++)
      if (isAfter(this.#seqColumn[slot]!)) this.#lengthColumn[slot] = EMPTY;
    for (const large of this.#oversize.keys()) if (isAfter(large)) this.#oversize.delete(large);
  }

  /**
   * Records one more token visit at which the packet `seq` was missing, and returns the number of such visits. Sequence
   * numbers that are `slotCount` apart share a counter, and reset each other's count.
   */
  countMiss(seq: number): number {
    const slot = this.#slotOf(seq);
    if (this.#missSeqColumn[slot] !== seq) {
      this.#missSeqColumn[slot] = seq;
      this.#missColumn[slot] = 0;
    }
    const count = this.#missColumn[slot]!;
    if (count < MISSES_MAX) this.#missColumn[slot] = count + 1;
    return this.#missColumn[slot]!;
  }

  /** The number of slots is a power of two, so a mask gives the remainder. */
  #slotOf(seq: number): number {
    return seq & (this.#slots - 1);
  }

  /** How far `seq` lies beyond the lowest sequence that can be held; huge when it lies before it. */
  #distance(seq: number): number {
    return sequenceDistance(this.#head, seq);
  }

  #allocate(slots: number): void {
    this.#slots = slots;
    this.#slabBytes = new Uint8Array(slots * this.strideBytes);
    this.#slabView = new DataView(this.#slabBytes.buffer);
    this.#seqColumn = new Uint32Array(slots);
    this.#lengthColumn = new Uint32Array(slots);
    this.#missSeqColumn = new Uint32Array(slots);
    this.#missColumn = new Uint16Array(slots);
  }

  #grow(slots: number): void {
    const { strideBytes } = this;
    const oldSlots = this.#slots;
    const slabBytes = this.#slabBytes;
    const seqColumn = this.#seqColumn;
    const lengthColumn = this.#lengthColumn;
    const missSeqColumn = this.#missSeqColumn;
    const missColumn = this.#missColumn;
    this.#allocate(slots);
    for (let old = 0; old < oldSlots; old++) {
      const seq = seqColumn[old]!;
      const length = lengthColumn[old]!;
      if (length !== EMPTY && this.#distance(seq) < oldSlots) {
        this.#seqColumn[this.#slotOf(seq)] = seq;
        this.#lengthColumn[this.#slotOf(seq)] = length;
        const at = old * strideBytes;
        if (length <= strideBytes)
          this.#slabBytes.set(slabBytes.subarray(at, at + length), this.slotOffset(seq));
      }
      // An unused counter has the sequence 0, and would overwrite the counter in that sequence's slot.
      if (missColumn[old] === 0) continue;
      const missSeq = missSeqColumn[old]!;
      this.#missSeqColumn[this.#slotOf(missSeq)] = missSeq;
      this.#missColumn[this.#slotOf(missSeq)] = missColumn[old]!;
    }
  }
}
