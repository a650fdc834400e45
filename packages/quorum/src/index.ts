export type {
  CauseKind,
  JoinedKind,
  LeftKind,
  MembershipReason,
  NodesReason,
  Reason,
} from "@corosync/virtual-synchrony";
export {
  type MembersChange,
  Quorum,
  type QuorumChange,
  type QuorumEvent,
  type RingIdentity,
} from "./client/quorum.ts";
export {
  createQuorumEngine,
  type QuorumEngineOptions,
  type QuorumProvider,
  type QuorumServiceEngine,
} from "./engine/quorum-engine.ts";
export * as protocol from "./protocol/index.ts";
export { MEMBERSHIP_REASON } from "./protocol/membership-reason.ts";
export { startYkd, type YkdContext } from "./ykd/ykd-provider.ts";
