import type { ByteSpan } from "@corosync/codec";
import { STAMP_BYTES } from "@corosync/codec/internal";
import { ANNOUNCEMENT_CODE } from "@corosync/virtual-synchrony/internal";
import {
  checkHeader,
  HEADER_BYTES,
  isHeaderFault,
  NODE_ID_AT,
  NOT_MCAST,
  PacketType,
  TYPE_AT,
  writeHeader,
} from "./header.ts";
import { HoldCancelMark } from "./hold-cancel.ts";
import { isRingIdAt, RING_ID_BYTES, writeRingId } from "./ring-id-field.ts";

/** The length of the headers before the payload. */
export const OUT_OF_BAND_BYTES = HEADER_BYTES + RING_ID_BYTES;

/**
 * Encodes a datagram from one node to another that is no part of any ring (spec totem 2.11). On the wire it is a hold
 * cancel for a ring that cannot exist, which C ignores.
 */
export function encodeOutOfBand(sender: number, payload: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(OUT_OF_BAND_BYTES + payload.length);
  const view = new DataView(bytes.buffer);
  writeHeader(view, 0, PacketType.holdCancel, NOT_MCAST, sender);
  writeRingId(view, HEADER_BYTES, HoldCancelMark.outOfBand);
  bytes.set(payload, OUT_OF_BAND_BYTES);
  return bytes;
}

/** Returns the sender and a view of the payload, or null for any other packet. */
export function decodeOutOfBand(packet: ByteSpan): { sender: number; payload: Uint8Array } | null {
  const { view, offset, length } = packet;
  if (length < OUT_OF_BAND_BYTES || view.getInt8(offset + TYPE_AT) !== PacketType.holdCancel) return null;
  if (
    isHeaderFault(checkHeader(view, offset, length)) ||
    !isRingIdAt(view, offset + HEADER_BYTES, HoldCancelMark.outOfBand)
  )
    return null;
  return {
    sender: view.getUint32(offset + NODE_ID_AT, true),
    payload: packet.subarray(OUT_OF_BAND_BYTES, length),
  };
}

/**
 * Returns a view of the payload after its stamp, which begins with the code of the datagram's kind, or null for any other
 * packet. The stamp is not checked.
 */
export function datagramIn(packet: ByteSpan): Uint8Array | null {
  return decodeOutOfBand(packet)?.payload.subarray(STAMP_BYTES) ?? null;
}

/** Whether a packet announces the names and addresses of embedded nodes. */
export function isAnnouncement(packet: ByteSpan): boolean {
  return datagramIn(packet)?.[0] === ANNOUNCEMENT_CODE;
}
