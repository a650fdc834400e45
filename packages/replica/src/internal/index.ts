export { type MapCommand, type MapState, mapMachine } from "../api/map-state.ts";
export type { Outcome } from "../protocol/application.ts";
export type { ReplicaHost } from "../protocol/host.ts";
export type { Mode } from "../protocol/log.ts";
export type { Proposal } from "../protocol/proposals.ts";
export { Replica, type ReplicaOptions, TICK_MS } from "../protocol/replica.ts";
export { VALUES } from "../protocol/serializer.ts";
export { type Disk, LogWriter } from "../storage/log-writer.ts";
export { MemoryDisk } from "./memory-disk.ts";
