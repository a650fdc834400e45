export { ByteSpan } from "@corosync/codec";
export { CipherSuiteError, type CryptoLibrary } from "@corosync/crypto";
export type { LogLevel } from "@corosync/support";
export type { RingId } from "@corosync/virtual-synchrony";
export { type CreateRingOptions, createRing } from "./create-ring/create-ring.ts";
export type { RingEvent, RingEvents, RingMembership, RingMessage } from "./create-ring/event-queue.ts";
export { JoinedRing } from "./create-ring/joined-ring.ts";
export { RingError, type RingErrorCode } from "./create-ring/ring-error.ts";
export type { SettingChanges } from "./create-ring/ring-settings.ts";
export type { Logger } from "./logger.ts";
export type { PacketBatch, RepairTarget } from "./ring/environment.ts";
export type { TotemConfig, TotemSettings } from "./ring/totem-config.ts";
export { RingIdFileError } from "./ring-id-file-error.ts";
export { type KnetLinks, type KnetSettings, knet } from "./transport/knet.ts";
export { createMemoryNetwork, type MemoryNetwork } from "./transport/memory-network.ts";
export { type PacketPath, packetPath } from "./transport/packet-path.ts";
export type {
  LinkStatus,
  Member,
  OpenTransport,
  Transport,
  TransportInput,
  TransportReceiver,
} from "./transport/transport.ts";
export { type UdpSettings, udp } from "./transport/udp.ts";
export type { SocketSettings } from "./transport/udp-options.ts";
export { type UdpuSettings, udpu } from "./transport/udpu.ts";
