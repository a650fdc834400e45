import { struct, u8, u32 } from "@corosync/codec";
import { csName } from "./text-fields.ts";

// Requests of clients (spec services-quorum-cmap-cfg 6.1), header included in the size. Those without
// fields of their own are a bare header: ring status, ring reenable, local get, reload, reopen, track stop.

/** Asks to end another node, or this one. */
export const killNodeRequest = struct("cfg kill_node", 288, { nodeId: [16, u32], reason: [24, csName] });

/** Asks to shut this node down. */
export const tryShutdownRequest = struct("cfg try_shutdown", 24, { flags: [16, u32] });

/** Answers a test-shutdown event. A response of 0 refuses. */
export const replyToShutdownRequest = struct("cfg replyto_shutdown", 24, { response: [16, u32] });

/** Asks for the configured addresses of a node; 0 is this one. */
export const nodeAddressesRequest = struct("cfg get_node_addrs", 24, { nodeId: [16, u32] });

/** Asks for the status of a node and its links. */
export const nodeStatusRequest = struct("cfg node_status_get", 32, { nodeId: [16, u32], version: [24, u32] });

/** Asks for test-shutdown events. The flags are not used. */
export const trackStartRequest = struct("cfg trackstart", 24, { flags: [16, u8] });

/** The id of this node. */
export const localGetResponse = struct("cfg local_get response", 32, { nodeId: [24, u32] });

/** Asks a program that tracks shutdowns whether this node may stop. */
export const testShutdownEvent = struct("cfg test_shutdown", 32, { flags: [24, u32] });
