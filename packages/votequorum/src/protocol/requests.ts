import { bytes, i32, type StructValue, struct, u32, u64Bits } from "@corosync/codec";
import { deviceName } from "./device-name.ts";

// Requests of clients (spec services-quorum-cmap-cfg 3.11), header included in the size.

/** Asks about a node; 0 is the node itself. */
export const getInfoRequest = struct("votequorum getinfo", 24, { nodeId: [16, u32] });

/** Sets the expected votes of the cluster. */
export const setExpectedRequest = struct("votequorum setexpected", 24, { expectedVotes: [16, u32] });

/** Sets the votes of a node. */
export const setVotesRequest = struct("votequorum setvotes", 24, { votes: [16, u32], nodeId: [20, u32] });

/** Asks for events; each carries the context, whose 8 bytes mean something only to the client. */
export const trackStartRequest = struct("votequorum trackstart", 32, {
  context: [16, bytes(8)],
  flags: [24, u32],
});

/** qdevice_register and qdevice_unregister. */
export const deviceNameRequest = struct("votequorum qdevice", 272, { name: [16, deviceName] });

/** Renames the device. */
export const deviceUpdateRequest = struct("votequorum qdevice_update", 528, {
  oldName: [16, deviceName],
  newName: [271, deviceName],
});

/** Says that the device is alive, and whether it casts its vote in that ring. */
export const devicePollRequest = struct("votequorum qdevice_poll", 296, {
  name: [16, deviceName],
  castVote: [272, i32],
  ringNodeId: [280, u32],
  ringSequence: [288, u64Bits],
});

/** Sets whether the partition with the device's master is quorate. */
export const deviceMasterWinsRequest = struct("votequorum qdevice_master_wins", 280, {
  name: [16, deviceName],
  allow: [272, u32],
});

// Responses (spec services-quorum-cmap-cfg 3.11), header included in the size.

/** The answer about a node, and the cluster. */
export const getInfoResponse = struct("votequorum getinfo response", 320, {
  nodeId: [24, u32],
  state: [28, u32],
  votes: [32, u32],
  expectedVotes: [36, u32],
  highestExpected: [40, u32],
  totalVotes: [44, u32],
  quorum: [48, u32],
  flags: [52, u32],
  deviceVotes: [56, u32],
  deviceName: [60, deviceName],
});

/** The fields of a getinfo response. */
export type GetInfoResponse = StructValue<typeof getInfoResponse>;
