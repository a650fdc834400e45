export type {
  CfgClient,
  CfgNodeStatus,
  NodeLinkStatus,
  RingStatusEntry,
  ShutdownKind,
  ShutdownTest,
} from "@corosync/cfg";
export type {
  CmapChange,
  CmapClient,
  CmapInput,
  CmapKey,
  CmapListOptions,
  CmapMapName,
  CmapTracking,
  CmapTrackOptions,
  CmapType,
  CmapValue,
  NodeStatus,
} from "@corosync/cmap";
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
  CpgReceiver,
  GroupEntry,
  GroupName,
} from "@corosync/cpg";
export type { LoadOptions } from "@corosync/pload";
export type {
  CauseKind,
  JoinedKind,
  LeftKind,
  MembersChange,
  MembershipReason,
  NodesReason,
  Quorum,
  QuorumChange,
  QuorumEvent,
  Reason,
  RingIdentity,
} from "@corosync/quorum";
export {
  CsError,
  type CsErrorCode,
  type CsErrorName,
  type Disconnected,
  type Events,
  type IterationOptions,
  type ListenOptions,
  type Reconnected,
  type ServiceClient,
  type ServiceConnector,
  type Session,
  type SessionHandler,
  type Subscription,
  type SubscriptionEvent,
} from "@corosync/service";
export type {
  DeviceEvents,
  DeviceInformation,
  ExpectedVotesChange,
  QuorumDevice,
  VoteInformation,
  VoteMembersChange,
  VoteQuorumChange,
  Votequorum,
  VotequorumEvent,
  VoteRingId,
  VoterState,
} from "@corosync/votequorum";
export { deviceStateText, voteFlagNames } from "@corosync/votequorum";
export type { ReconnectOptions } from "./back-off.ts";
export type { Cmap, Pload } from "./cmap.ts";
export { type Cluster, type ConnectOptions, connect } from "./connect.ts";
export type { ClusterEvent, OpenConnection } from "./connections.ts";
export type { Cpg, CpgJoinOptions, GroupListOptions } from "./cpg.ts";
export type { MembershipEvent } from "./membership/event-order.ts";
export type { Membership, MembershipOptions } from "./membership/membership.ts";
export type { MembershipRecord } from "./membership/membership-history.ts";
export type { Health, HealthOptions, ReadinessCheck, Unready } from "./monitoring/health.ts";
export { CLUSTER_METRICS, type MetricDefinition, type MetricSample } from "./monitoring/metrics.ts";
export {
  nameOrAddress,
  presentQuorum,
  readMaps,
  readNodeStatus,
  readNodes,
  type StatusServices,
  withServices,
} from "./monitoring/read-status.ts";
export { type MetricsRegistry, registerMetrics } from "./monitoring/register-metrics.ts";
