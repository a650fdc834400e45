import { bytes, struct, u32, u64Bits } from "@corosync/codec";
import { requestHeader } from "@corosync/engine";
import { cpgName } from "./cpg-name.ts";
import { REQUEST_ID } from "./message-ids.ts";

// Requests of clients (spec services-cpg-sam 5.1), header included in the size.

/** Asks to join a group. */
export const joinRequest = struct("cpg join", 168, {
  name: [16, cpgName],
  pid: [152, u32],
  flags: [160, u32],
});

/** Asks to leave the group. */
export const leaveRequest = struct("cpg leave", 160, { name: [16, cpgName], pid: [152, u32] });

/** Asks to multicast a message. The header has 24 bytes, and the data follows at offset 40. */
export const mcastRequest = struct("cpg mcast", 40, { guarantee: [24, u32], messageLength: [32, u32] });

/** Asks to multicast a fragment. The header has 24 bytes, and the data follows at offset 56. */
export const partialMcastRequest = struct("cpg partial mcast", 56, {
  guarantee: [24, u32],
  messageLength: [32, u32],
  fragmentLength: [40, u32],
  type: [48, u32],
});

/** Asks for the members of a group. */
export const membershipGetRequest = struct("cpg membership_get", 152, { name: [16, cpgName] });

/** Opens an iteration. This layout omits the name, which is defined only for an iteration over one group. */
export const iterationInitializeRequest = struct("cpg iteration_initialize", 160, { type: [152, u32] });
/** The layout of `iterationInitializeRequest` including the group's name. */
export const namedIterationInitializeRequest = struct("cpg iteration_initialize", 160, {
  name: [16, cpgName],
  type: [152, u32],
});

/** Names the file of a zero-copy buffer. The path is NUL-terminated. */
export const zeroCopyAllocRequest = struct("cpg zc_alloc", 152, { path: [24, bytes(128)] });

/** The layout of the requests iteration_next and iteration_finalize. */
export const iterationRequest = struct("cpg iteration", 24, { handle: [16, u64Bits] });

/** A fragment of a message that is too long for one request; `data` is the fragment. */
export function encodePartialMcastRequest(
  fields: { guarantee: number; messageLength: number; type: number },
  data: Uint8Array,
): Uint8Array {
  const request = partialMcastRequest.encode({ ...fields, fragmentLength: data.length }, data.length);
  requestHeader.encodeInto({ id: REQUEST_ID.partialMcast, size: request.length }, request);
  request.set(data, partialMcastRequest.size);
  return request;
}

/** The maximum number of open iterations per connection. C has no limit. */
export const MAX_ITERATIONS = 64;
