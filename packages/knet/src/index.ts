export type { LogLevel } from "@corosync/codec/internal";
export type { LinkPolicy } from "./host.ts";
export { KnetCore, type KnetHost, type KnetTopology } from "./knet-core.ts";
export type { LinkTimes } from "./link.ts";
export { CompressionError, type CompressionName, type CompressionSettings } from "./message-compression.ts";
export { Knet, type KnetLink, type KnetNetwork, type KnetOptions, openKnet } from "./open-knet.ts";
