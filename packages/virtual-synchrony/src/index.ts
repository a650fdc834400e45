export type {
  CauseKind,
  JoinedKind,
  LeftKind,
  MembershipReason,
  NodesReason,
  Reason,
} from "./membership-reason.ts";
export { MemoryGroups } from "./memory-groups.ts";
export type { MembershipObservation } from "./observation.ts";
export type {
  ConfigurationChange,
  GroupReceiver,
  ProcessGroups,
  Proposal,
  QueueLevel,
  RingId,
  TotemGroup,
} from "./process-group.ts";
export type { QuarantineEvent, QuarantineReport } from "./quarantine-report.ts";
export type { RecordedHost, RecordedNodelist } from "./recorded-nodelist.ts";
