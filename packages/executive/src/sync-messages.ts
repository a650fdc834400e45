import { type ByteSpan, CodecError, i32, list, struct, u32, u64 } from "@corosync/codec";
import { requestHeader } from "@corosync/engine";
import type { RingId } from "@corosync/virtual-synchrony";

// Messages of the group `sync` (spec services-cpg-sam 2.1). Their ids are bare function numbers.

const SYNC_MESSAGE_ID = { barrier: 0, serviceBuild: 1 } as const;

/** The number of service ids that fit into a service build message. */
export const MAX_LISTED_SERVICES = 128;

const ringIdField = struct("ring id", 12, { representative: [0, u32], sequence: [4, u64] });

const barrierLayout = struct("sync barrier", 32, { ringId: [16, ringIdField] });

/** The ids follow at `SERVICES_AT`. */
export const serviceBuildLayout = struct("sync service build", 552, {
  ringId: [16, ringIdField],
  count: [32, i32],
});
const SERVICES_AT = 40;

/** Encodes a barrier, which ends this node's part in a round. The total order implies which service it is for. */
export function encodeBarrier(ringId: RingId): Uint8Array {
  const bytes = barrierLayout.encode({ ringId });
  requestHeader.encodeInto({ id: SYNC_MESSAGE_ID.barrier, size: bytes.length }, bytes);
  return bytes;
}

/** Encodes the list of this node's synchronizing services, in ascending order of id. */
export function encodeServiceBuild(ringId: RingId, services: readonly number[]): Uint8Array {
  const bytes = serviceBuildLayout.encode({ ringId, count: services.length });
  const view = new DataView(bytes.buffer);
  services.forEach((id, i) => {
    i32.write(view, SERVICES_AT + i * i32.size, id);
  });
  requestHeader.encodeInto({ id: SYNC_MESSAGE_ID.serviceBuild, size: bytes.length }, bytes);
  return bytes;
}

export type SyncMessage =
  | { readonly kind: "barrier"; readonly ringId: RingId }
  | { readonly kind: "serviceBuild"; readonly ringId: RingId; readonly services: readonly number[] };

/**
 * Reads either message; null for one of another kind.
 * @throws CodecError when it is short or lists more services than there can be
 */
export function decodeSyncMessage(message: ByteSpan): SyncMessage | null {
  const { id } = requestHeader.decodeSpan(message);
  if (id === SYNC_MESSAGE_ID.barrier)
    return { kind: "barrier", ringId: barrierLayout.decodeSpan(message).ringId };
  if (id !== SYNC_MESSAGE_ID.serviceBuild) return null;
  const { ringId, count } = serviceBuildLayout.decodeSpan(message);
  if (count < 0 || count > MAX_LISTED_SERVICES)
    throw new CodecError("sync service build", "count", `${count} is not in 0..${MAX_LISTED_SERVICES}`);
  return { kind: "serviceBuild", ringId, services: list(i32, message.subarray(), SERVICES_AT, count) };
}
