// For the other packages of this project. Any release may change these.
export type {
  CauseKind,
  JoinedKind,
  LeftKind,
  MembershipReason,
  NodesReason,
  Reason,
} from "@corosync/virtual-synchrony";
export { type MembershipRecord, parseMembershipRecord, withNodelists } from "./client/membership-record.ts";
export type { MembersChange, QuorumChange, QuorumEvent } from "./client/quorum.ts";
export * as protocol from "./protocol/index.ts";
export { startYkd } from "./ykd/ykd-provider.ts";
