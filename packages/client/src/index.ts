export type { CfgClient } from "@corosync/cfg";
export type {
  CfgNodeStatus,
  NodeLinkStatus,
  RingStatusEntry,
  ShutdownKind,
  ShutdownTest,
} from "@corosync/cfg/internal";
export type { CmapClient } from "@corosync/cmap";
export type {
  CmapChange,
  CmapInput,
  CmapKey,
  CmapListOptions,
  CmapTracking,
  CmapTrackOptions,
  CmapType,
  CmapValue,
} from "@corosync/cmap/internal";
export type {
  ChangeReason,
  CpgChange,
  CpgConfiguration,
  CpgEvent,
  CpgGroup,
  CpgGroupOptions,
  CpgMember,
  CpgMembership,
  CpgMessage,
  CpgMissed,
  CpgReceiver,
  GroupName,
} from "@corosync/cpg";
export type { GroupEntry } from "@corosync/cpg/internal";
export {
  type ConsumerStatus,
  CsError,
  type CsErrorName,
  type DetailedServiceStatus,
  type Disconnected,
  type DurationHistogram,
  type Events,
  type IterationOptions,
  type ListenOptions,
  type OperationStatus,
  type Reconnected,
  type RingId,
  type ServiceClient,
  type ServiceMemberStatus,
  type ServiceProblem,
  type ServiceStatus,
  type Subscription,
  type SubscriptionEvent,
} from "@corosync/engine";
export type { LoadOptions } from "@corosync/pload/internal";
export type { Quorum } from "@corosync/quorum";
export type {
  CauseKind,
  JoinedKind,
  LeftKind,
  MembersChange,
  MembershipReason,
  MembershipRecord,
  NodesReason,
  QuorumChange,
  QuorumEvent,
  Reason,
} from "@corosync/quorum/internal";
export { NotAppliedError, OutcomeUnknownError, ServiceError, TooLargeError } from "@corosync/service";
export type {
  MembershipObservation,
  QuarantineEvent,
  QuarantineReport,
  RecordedHost,
  RecordedNodelist,
} from "@corosync/virtual-synchrony";
export type { Votequorum } from "@corosync/votequorum";
export type {
  DeviceEvents,
  DeviceInformation,
  ExpectedVotesChange,
  ExtraInformationChange,
  QuorumDevice,
  VoteInformation,
  VoteMembersChange,
  VoteQuorumChange,
  VotequorumEvent,
  VoterState,
} from "@corosync/votequorum/internal";
export type { ReconnectOptions } from "./back-off.ts";
export type { Cmap } from "./cmap.ts";
export { type Cluster, type ConnectOptions, connect } from "./connect.ts";
export type { ClusterEvent } from "./connections.ts";
export type { Cpg, CpgJoinOptions, GroupListOptions } from "./cpg.ts";
export type { MembershipEvent } from "./membership/event-order.ts";
export type { Membership, MembershipOptions } from "./membership/membership.ts";
export type { Health, HealthOptions, ReadinessCheck, Unready } from "./monitoring/health.ts";
export { type MetricsRegistry, registerMetrics } from "./monitoring/register-metrics.ts";
export type { Pload } from "./pload.ts";
