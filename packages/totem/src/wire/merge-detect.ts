import { type ByteSpan, CodecError } from "@corosync/codec";
import type { RingId } from "@corosync/virtual-synchrony";
import { NOT_MCAST, PacketType, writeHeader } from "./header.ts";
import { readRingId, writeRingId } from "./ring-id-field.ts";

const SYSTEM_FROM_AT = 13;
const RING_ID_AT = 17;
const LENGTH = 29;

/** Announces a ring to the nodes outside it (spec totem 2.5). */
export interface MergeDetect {
  readonly systemFrom: number;
  readonly ringId: RingId;
}

/** @throws CodecError naming the field at fault */
export function decodeMergeDetect({ view, offset, length }: ByteSpan): MergeDetect {
  if (length < LENGTH)
    throw new CodecError(
      "memb_merge_detect",
      "length",
      `${length} bytes is too short; expected at least ${LENGTH}`,
    );
  return {
    systemFrom: view.getUint32(offset + SYSTEM_FROM_AT, true),
    ringId: readRingId(view, offset + RING_ID_AT, "memb_merge_detect"),
  };
}

export function encodeMergeDetect({ systemFrom, ringId }: MergeDetect): Uint8Array {
  const bytes = new Uint8Array(LENGTH);
  const view = new DataView(bytes.buffer);
  writeHeader(view, 0, PacketType.mergeDetect, NOT_MCAST, systemFrom);
  view.setUint32(SYSTEM_FROM_AT, systemFrom, true);
  writeRingId(view, RING_ID_AT, ringId);
  return bytes;
}
