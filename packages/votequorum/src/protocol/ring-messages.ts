import { struct, u8, u32 } from "@corosync/codec";
import { deviceName } from "./device-name.ts";

// Messages on the ring (spec services-quorum-cmap-cfg 3.4), 16-byte header included in the size.

/** A node's message about itself, or with node id 0 about its quorum device. As in C, further bytes are ignored. */
export const nodeInfo = struct("nodeinfo", 32, {
  nodeId: [16, u32],
  votes: [20, u32],
  expectedVotes: [24, u32],
  flags: [28, u32],
});

/** The contents of a nodeinfo. */
export interface NodeInfo {
  readonly nodeId: number;
  readonly votes: number;
  readonly expectedVotes: number;
  readonly flags: number;
}

/** A change that an administrator or the configuration asked for. */
export const reconfigure = struct("reconfigure", 32, {
  nodeId: [16, u32],
  value: [20, u32],
  parameter: [24, u8],
});

/** Registers or unregisters a device. */
export const deviceRegistration = struct("qdevice_reg", 280, {
  operation: [16, u32],
  name: [20, deviceName],
});

/** Renames a device. */
export const deviceReconfigure = struct("qdevice_reconfigure", 528, {
  oldName: [16, deviceName],
  newName: [271, deviceName],
});
