import { CodecError, list, struct, u32, u64Bits } from "@corosync/codec";
import { addressEntry, type ProcessAddress } from "./address-entry.ts";
import { cpgName } from "./cpg-name.ts";

// Responses (spec services-cpg-sam 5.2), header included in the size.

/** The id of this node. */
export const localGetResponse = struct("cpg local_get response", 32, { nodeId: [24, u32] });

/** The handle of a new iteration. */
export const iterationInitializeResponse = struct("cpg iteration_initialize response", 32, {
  handle: [24, u64Bits],
});

/** One process of one group. */
export const iterationNextResponse = struct("cpg iteration_next response", 168, {
  name: [24, cpgName],
  nodeId: [160, u32],
  pid: [164, u32],
});

/** Length of a membership_get response, whatever its count. */
export const MEMBERSHIP_GET_RESPONSE_BYTES = 9248;
/** The offset of the number of members in a membership_get response. */
export const MEMBERSHIP_COUNT_AT = 24;
const MEMBERSHIP_ENTRIES_AT = 32;
/** The number of processes that fit into a membership_get response. */
export const MEMBERSHIP_GET_MAX_ENTRIES =
  (MEMBERSHIP_GET_RESPONSE_BYTES - MEMBERSHIP_ENTRIES_AT) / addressEntry.size;

/** Writes count and entries of a membership_get response, whose header is already there. */
export function writeMembership(response: Uint8Array, members: readonly ProcessAddress[]): void {
  const view = new DataView(response.buffer, response.byteOffset, response.byteLength);
  const count = Math.min(members.length, MEMBERSHIP_GET_MAX_ENTRIES);
  view.setUint32(MEMBERSHIP_COUNT_AT, count, true);
  for (let i = 0; i < count; i++)
    addressEntry.write(view, MEMBERSHIP_ENTRIES_AT + i * addressEntry.size, members[i]!);
}

/** @throws CodecError when it counts more entries than it holds */
export function decodeMembership(response: Uint8Array): ProcessAddress[] {
  const view = new DataView(response.buffer, response.byteOffset, response.byteLength);
  if (response.length < MEMBERSHIP_ENTRIES_AT)
    throw new CodecError("cpg membership_get response", "count", `missing in ${response.length} bytes`);
  const count = view.getUint32(MEMBERSHIP_COUNT_AT, true);
  if (MEMBERSHIP_ENTRIES_AT + count * addressEntry.size > response.length)
    throw new CodecError("cpg membership_get response", "count", `${count} in ${response.length} bytes`);
  return list(addressEntry, response, MEMBERSHIP_ENTRIES_AT, count);
}
