export { describeCause, describeLeft } from "./describe-reason.ts";
export type {
  CauseKind,
  JoinedKind,
  LeftKind,
  MembershipReason,
  NodesReason,
  Reason,
} from "./membership-reason.ts";
export { MemoryGroups } from "./memory-groups.ts";
export {
  type BlobFetch,
  type BlobKind,
  blobBytesMax,
  type ChannelHost,
  type DatagramKind,
  OutOfBandChannel,
} from "./out-of-band-channel.ts";
export {
  type ConfigurationChange,
  type GroupReceiver,
  nextQueueLevel,
  type ProcessGroups,
  type QueueLevel,
  type RingId,
  type TotemGroup,
} from "./process-group.ts";
