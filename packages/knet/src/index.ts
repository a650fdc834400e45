export type { LogLevel } from "@corosync/codec";
export type { LinkPolicy } from "./host.ts";
export {
  type Datagrams,
  type HostEvents,
  KnetCore,
  type KnetEnvironment,
  type KnetHost,
  type KnetTopology,
  type LinkSettings,
} from "./knet-core.ts";
export type { KnetCounters, WorkTimes } from "./knet-counters.ts";
export { type Link, type LinkCounters, type LinkTimes, TICK_MS, type Traffic } from "./link.ts";
export type { BatchSocket, OpenBatchSocket } from "./link-socket.ts";
export {
  COMPRESSION_NAMES,
  type Codec,
  CompressionError,
  type CompressionName,
  type CompressionSettings,
  createCompression,
  type FindCodec,
  type MessageCompression,
} from "./message-compression.ts";
export {
  Knet,
  type KnetLink,
  type KnetNetwork,
  type KnetOptions,
  openKnet,
} from "./open-knet.ts";
