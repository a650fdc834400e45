// For simulations. Any release may change these.
export type { Application } from "../protocol/copy.ts";
export { joinFields, splitFields } from "../protocol/fields.ts";
export type { ReplicaHost } from "../protocol/host.ts";
export type { Mode } from "../protocol/log.ts";
export { Replica, type ReplicaOptions, TICK_MS } from "../protocol/replica.ts";
export { Database } from "../storage/database.ts";
export { LogStorage } from "../storage/log-storage.ts";
export { SimulatedDisk } from "../storage/simulated-disk.ts";
export { openSqlite } from "../storage/sqlite.ts";
export { type CommandHead, StoreState } from "../store/store-state.ts";
