// For the other packages of this project. Any release may change these.
export type { Datagrams, HostEvents } from "./knet-core.ts";
export type { KnetCounters, WorkTimes } from "./knet-counters.ts";
export { type Link, type LinkCounters, TICK_MS, type Traffic } from "./link.ts";
export { COMPRESSION_NAMES, CompressionError, createCompression } from "./message-compression.ts";
export { setReceiveBuffer } from "./receive-buffer.ts";
