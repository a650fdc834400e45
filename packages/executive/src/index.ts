export { ByteSpan } from "@corosync/codec";
export type { ServiceEngine, ServiceHost } from "@corosync/service";
export { type AccessPolicy, type AccessRules, accessPolicy, type IdSet } from "./access-policy.ts";
export {
  createExecutive,
  type Executive,
  type ExecutiveOptions,
  type Listen,
  ServiceLoadError,
} from "./executive.ts";
export { LocalRing, type LocalRingOptions } from "./local-ring.ts";
export { type ClusterNode, createNode } from "./node/create-node.ts";
export type { KnetControl } from "./node/link-status.ts";
export { knetCompression, type NodeConfiguration, nodeConfiguration } from "./node/node-configuration.ts";
export { nodeMap, sectionKeys } from "./node/node-map.ts";
export type {
  HostObserver,
  NodePlatform,
  ReloadPlatform,
  RolloutPlatform,
  StopReason,
  StoreHost,
} from "./node/platform.ts";
export type { CryptoSuite } from "./node/ring-crypto.ts";
export type { ExecutiveLog } from "./rare-log.ts";
export type { ClientObserver } from "./service-endpoint.ts";
export { machineLoad } from "./system/machine-load.ts";
export { StateDirectory } from "./system/state-directory.ts";
export { systemPlatform } from "./system/system-platform.ts";
