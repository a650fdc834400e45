import type { ByteSpan } from "@corosync/codec";
import type { RingId } from "@corosync/virtual-synchrony";
import { PacketType, TYPE_AT } from "./header.ts";
import { Mcast } from "./mcast.ts";
import { MergeDetectFields } from "./merge-detect.ts";
import { isEarlierRingAt, RING_ID_BYTES } from "./ring-id-field.ts";

/**
 * The sender of a mcast or merge detect of a ring before `ringId`, or null for any other packet. This only peeks at a
 * packet that has not been checked yet, so a result does not mean that the packet is well-formed.
 */
export function senderInEarlierRing({ view, offset, length }: ByteSpan, ringId: RingId): number | null {
  if (length <= TYPE_AT) return null;
  const type = view.getInt8(offset + TYPE_AT);
  if (type !== PacketType.mcast && type !== PacketType.mergeDetect) return null;
  const { systemFromAt, ringIdAt } = type === PacketType.mcast ? Mcast : MergeDetectFields;
  if (length < ringIdAt + RING_ID_BYTES || !isEarlierRingAt(view, offset + ringIdAt, ringId)) return null;
  return view.getUint32(offset + systemFromAt, true);
}
