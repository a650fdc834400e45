import type { ByteSpan } from "@corosync/codec";
import type { RingId } from "@corosync/virtual-synchrony";
import { HEADER_BYTES, NO_NODE, NOT_MCAST, PacketType, writeHeader } from "./header.ts";
import { requireLength } from "./require-length.ts";
import { RING_ID_BYTES, readRingId, writeRingId } from "./ring-id-field.ts";

const LENGTH = HEADER_BYTES + RING_ID_BYTES;

/**
 * The kinds of packets that this project adds to the protocol are sent as hold cancels with these ring ids, which tell
 * them apart. C nodes ignore a hold cancel for another ring, and no ring has such an id, because each has a representative.
 */
export const HoldCancelMark = {
  livenessProbe: { representative: NO_NODE, sequence: 0 },
  outOfBand: { representative: NO_NODE, sequence: 1 },
  stabilityProbe: { representative: NO_NODE, sequence: 2 },
} as const satisfies Record<string, RingId>;

/** Returns the ring whose token is requested (spec totem 2.7). @throws CodecError naming the field at fault */
export function decodeHoldCancel({ view, offset, length }: ByteSpan): RingId {
  requireLength("token_hold_cancel", length, LENGTH);
  return readRingId(view, offset + HEADER_BYTES, "token_hold_cancel");
}

export function encodeHoldCancel(nodeId: number, ringId: RingId): Uint8Array {
  const bytes = new Uint8Array(LENGTH);
  const view = new DataView(bytes.buffer);
  writeHeader(view, 0, PacketType.holdCancel, NOT_MCAST, nodeId);
  writeRingId(view, HEADER_BYTES, ringId);
  return bytes;
}
