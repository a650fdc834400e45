export type { LogLevel } from "@corosync/support";
export type { LinkPolicy } from "./host.ts";
export { KnetCore } from "./knet-core.ts";
export type { KnetHost, KnetTopology } from "./knet-environment.ts";
export type { LinkTimes } from "./link.ts";
export { CompressionError, type CompressionName, type CompressionSettings } from "./message-compression.ts";
export { Knet, type KnetLink, type KnetNetwork, type KnetOptions, openKnet } from "./open-knet.ts";
