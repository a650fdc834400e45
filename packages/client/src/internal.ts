// For the other packages of this project. Any release may change these.
export type { CmapMapName, NodeStatus } from "@corosync/cmap/internal";
export { parseMembershipRecord, withNodelists } from "@corosync/quorum/internal";
export { deviceStateText, EXTRA_INFORMATION_MAX_BYTES, voteFlagNames } from "@corosync/votequorum/internal";
export type { OpenConnection } from "./connections.ts";
export { CLUSTER_METRICS } from "./monitoring/metrics.ts";
export {
  completeStatus,
  nameOrAddress,
  presentQuorum,
  readMaps,
  readNodelist,
  readNodeStatus,
  readNodes,
  readQuarantines,
} from "./monitoring/read-status.ts";
