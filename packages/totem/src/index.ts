export type { LogLevel } from "@corosync/codec";
export type {
  CauseKind,
  ConfigurationChange,
  GroupReceiver,
  JoinedKind,
  LeftKind,
  MembershipReason,
  NodesReason,
  ProcessGroups,
  QueueLevel,
  Reason,
  RingId,
  TotemGroup,
} from "@corosync/virtual-synchrony";
export { type CreateRingOptions, createRing } from "./create-ring/create-ring.ts";
export type { RingEvent, RingEvents, RingMembership, RingMessage } from "./create-ring/event-queue.ts";
export { JoinedRing } from "./create-ring/joined-ring.ts";
export { RingError, type RingErrorCode } from "./create-ring/ring-error.ts";
export {
  type EventLoop,
  type OpenTotemOptions,
  openTotem,
  type RingIdStore,
  SYSTEM_LOOP,
  TotemDriver,
  type TotemDriverOptions,
} from "./driver.ts";
export type { GroupCounters } from "./group/totem-groups.ts";
export { type Logger, subsystemLogs } from "./logger.ts";
export type { RingCounters } from "./ring/counters.ts";
export type { PacketBatch, RingEnvironment } from "./ring/environment.ts";
export type { MembershipState } from "./ring/ring-core.ts";
export {
  type TotemConfig,
  type TotemSettings,
  totemConfig,
  USUAL_FAILURE_TIMEOUT_MS,
} from "./ring/totem-config.ts";
export { RingIdFile, RingIdFileError } from "./ring-id-file.ts";
export { Totem } from "./totem.ts";
export { C_TOTEM_BEHAVIOUR, TOTEM_BEHAVIOUR, type TotemBehaviour } from "./totem-behaviour.ts";
export type { TotemObservation, TotemSizes } from "./totem-observation.ts";
export type { DatagramSocket, OpenDatagramSocket } from "./transport/batched-member-sockets.ts";
export { type KnetLinks, type KnetSettings, KnetTransport, knet } from "./transport/knet.ts";
export { createMemoryNetwork, type MemoryNetwork } from "./transport/memory-network.ts";
export type {
  LinkStatus,
  Member,
  OpenTransport,
  Transport,
  TransportInput,
  TransportReceiver,
} from "./transport/transport.ts";
export { type UdpSettings, udp } from "./transport/udp.ts";
export type { DatagramReceiver, SocketSettings } from "./transport/udp-options.ts";
export { type UdpuSettings, udpu } from "./transport/udpu.ts";
export { formatRingId, sameRing } from "./wire/ring-id-field.ts";
