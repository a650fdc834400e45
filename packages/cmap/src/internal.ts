// For the other packages of this project. Any release may change these.
export type { RecordedHost } from "@corosync/virtual-synchrony";
export type { CmapListOptions } from "./client/cmap-client.ts";
export type { CmapInput, CmapType, CmapValue } from "./client/cmap-value.ts";
export type { CmapKey } from "./client/key-iteration.ts";
export type { CmapMapName } from "./client/map-access.ts";
export type { CmapChange, CmapTracking, CmapTrackOptions } from "./client/tracking.ts";
export * as protocol from "./protocol/index.ts";
export { ClientStatistics } from "./statistics/client-statistics.ts";
export {
  HISTORY_BYTES_MAX,
  historyFileName,
  linesFrom,
  MembershipHistory,
} from "./statistics/membership-history.ts";
export { ScheduleMisses } from "./statistics/schedule-misses.ts";
export { type ClearSubject, count, type Statistic, StatisticsMap } from "./statistics/statistics-map.ts";
export {
  exitsHeader,
  killedText,
  type NodeStatus,
  nodelistOfStatus,
  otherHostOfExits,
  parseExits,
  parseNodeStatus,
  parseQuarantines,
  QUARANTINES_KEY,
  type RunEnd,
  runningText,
} from "./status/node-status.ts";
export { readServiceStatus } from "./status/service-status.ts";
export {
  BLOCKED_CRYPTO_KEYS,
  nodesFromMap,
  STATUS_KEYS,
  statusFromMaps,
} from "./status/status-from-maps.ts";
