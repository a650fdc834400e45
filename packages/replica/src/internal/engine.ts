// For the node's thread of an embedded node, and for simulations. Any release may change these.
export type { Application } from "../protocol/copy.ts";
export { joinFields, splitFields } from "../protocol/fields.ts";
export type { ReplicaHost } from "../protocol/host.ts";
export type { Mode } from "../protocol/log.ts";
export { Replica, type ReplicaOptions, TICK_MS } from "../protocol/replica.ts";
export { SimulatedDisk } from "../storage/simulated-disk.ts";
export type { NodeList } from "../store/node-list.ts";
export { StoreServer, serveStore } from "../store/serve-store.ts";
export { Store } from "../store/store.ts";
export { type CommandHead, StoreState } from "../store/store-state.ts";
