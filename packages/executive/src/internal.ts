// For the other packages of this project. Any release may change these.
export { accessPolicy, type IdSet } from "./access-policy.ts";
export { type ClusterNode, createNode } from "./node/create-node.ts";
export type { KnetControl } from "./node/knet-control.ts";
export { knetCompression, type NodeConfiguration, nodeConfiguration } from "./node/node-configuration.ts";
export { nodeMap, sectionKeys } from "./node/node-map.ts";
export type {
  EarlierHistory,
  HistoryStore,
  LoadedFile,
  NodePlatform,
  RolloutPlatform,
  StopReason,
  StoreHost,
} from "./node/platform.ts";
export { machineLoad } from "./system/machine-load.ts";
export { StateDirectory } from "./system/state-directory.ts";
export { systemPlatform } from "./system/system-platform.ts";
