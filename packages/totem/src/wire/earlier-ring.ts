import type { ByteSpan } from "@corosync/codec";
import type { RingId } from "@corosync/virtual-synchrony";
import { NO_NODE, PacketType, TYPE_AT } from "./header.ts";
import { Mcast } from "./mcast.ts";
import { isEarlierRingAt, RING_ID_BYTES } from "./ring-id-field.ts";

/** A merge detect has its ring id right after `system_from`, which is where a mcast has it (spec totem 2.5). */
const MERGE_DETECT_RING_ID_AT = Mcast.systemFromAt + 4;

/** The sender of a mcast or merge detect of a ring before `ringId`, or `NO_NODE` for any other packet. */
export function senderInEarlierRing({ view, offset, length }: ByteSpan, ringId: RingId): number {
  if (length <= TYPE_AT) return NO_NODE;
  const type = view.getInt8(offset + TYPE_AT);
  if (type !== PacketType.mcast && type !== PacketType.mergeDetect) return NO_NODE;
  const at = type === PacketType.mcast ? Mcast.ringIdAt : MERGE_DETECT_RING_ID_AT;
  if (length < at + RING_ID_BYTES || !isEarlierRingAt(view, offset + at, ringId)) return NO_NODE;
  return view.getUint32(offset + Mcast.systemFromAt, true);
}
