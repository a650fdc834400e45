import { CodecError } from "@corosync/codec";
import type { RingId } from "@corosync/virtual-synchrony";

/** By how much a new ring's sequence exceeds the highest that its representative has heard of. */
export const RING_SEQUENCE_STEP = 4;

/** A ring id inside a packet: representative u32, sequence u64 (spec totem 2.2). */
export const RING_ID_BYTES = 12;
const SEQUENCE_AT = 4;
/** A sequence is accessed as two 32-bit words, to avoid allocating a BigInt. */
const HIGH_WORD_AT = 4;
const WORD_RANGE = 0x1_0000_0000;

/**
 * The largest accepted ring sequence: far above any that a cluster can reach, and below 2^53, so that it is exact.
 * A node that adopted this very number could never form another ring. So it is not a power of two, which a single
 * flipped bit could produce.
 */
export const RING_SEQUENCE_MAX = 5e15;

/** The content of a ring id field that names no ring. */
export const NO_RING: RingId = { representative: 0, sequence: 0 };

function sequenceAt(view: DataView, offset: number): number {
  return view.getUint32(offset + HIGH_WORD_AT, true) * WORD_RANGE + view.getUint32(offset, true);
}

/** Reads a ring sequence. @throws CodecError above `RING_SEQUENCE_MAX` */
export function readRingSequence(view: DataView, offset: number, struct: string): number {
  const sequence = sequenceAt(view, offset);
  if (sequence > RING_SEQUENCE_MAX)
    throw new CodecError(struct, "ring_seq", `must be at most ${RING_SEQUENCE_MAX}, but is ${sequence}`);
  return sequence;
}

/** @throws CodecError when the sequence exceeds `RING_SEQUENCE_MAX` */
export function readRingId(view: DataView, offset: number, struct: string): RingId {
  return {
    representative: view.getUint32(offset, true),
    sequence: readRingSequence(view, offset + SEQUENCE_AT, struct),
  };
}

export function writeRingSequence(view: DataView, offset: number, sequence: number): void {
  view.setUint32(offset, sequence % WORD_RANGE, true);
  view.setUint32(offset + HIGH_WORD_AT, Math.floor(sequence / WORD_RANGE), true);
}

export function writeRingId(view: DataView, offset: number, ringId: RingId): void {
  view.setUint32(offset, ringId.representative, true);
  writeRingSequence(view, offset + SEQUENCE_AT, ringId.sequence);
}

/** Whether the ring id at `offset` is `ringId`; nothing is allocated. */
export function isRingIdAt(view: DataView, offset: number, ringId: RingId): boolean {
  return (
    view.getUint32(offset, true) === ringId.representative &&
    sequenceAt(view, offset + SEQUENCE_AT) === ringId.sequence
  );
}

/** Whether the ring id at `offset` has a lower sequence than `ringId`; nothing is allocated. */
export function isEarlierRingAt(view: DataView, offset: number, ringId: RingId): boolean {
  return sequenceAt(view, offset + SEQUENCE_AT) < ringId.sequence;
}

/** Whether two ids name the same ring. */
export function sameRing(a: RingId, b: RingId): boolean {
  return a.sequence === b.sequence && a.representative === b.representative;
}

/** Formats a ring id as the C daemon does, with both parts in hexadecimal. */
export function formatRingId(ringId: RingId): string {
  return `${ringId.representative.toString(16)}.${ringId.sequence.toString(16)}`;
}
