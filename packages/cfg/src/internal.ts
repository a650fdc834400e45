// For the other packages of this project. Any release may change these.
export { RolloutClient, rollout } from "./client/rollout-client.ts";
export type { ShutdownKind, ShutdownTest } from "./client/shutdown-test.ts";
export type { CfgServiceEngine } from "./engine/cfg-engine.ts";
export type { ReloadOutcome } from "./engine/environment.ts";
export * as protocol from "./protocol/index.ts";
export type { NodeAddresses } from "./protocol/node-addresses.ts";
export type { CfgNodeStatus, NodeLinkStatus } from "./protocol/node-status.ts";
export type { RingStatusEntry } from "./protocol/ring-status.ts";
export {
  type ConfigurationStore,
  hasInlineKey,
  NOT_ACCEPTED,
  type StagedFile,
  type StampedFile,
} from "./rollout/environment.ts";
export {
  type EncryptedKeys,
  FILE_BYTES_MAX as ROLLOUT_FILE_BYTES_MAX,
  type FileCheck,
  type NodeVote,
  type Proposal,
  type RolloutOutcome,
  type RolloutState,
  supersedes,
} from "./rollout/messages.ts";
export { describeRolloutReasons } from "./rollout/reasons.ts";
export { createRolloutEngine, type RolloutServiceEngine } from "./rollout/rollout-engine.ts";
