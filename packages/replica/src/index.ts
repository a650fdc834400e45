export type { ReplicateOptions, Replication } from "./api/namespace.ts";
export { type Replicated, replicate } from "./api/replicate.ts";
export {
  type ChangesOptions,
  type MapEntry,
  type MapOptions,
  type MapUpdate,
  type ReplicatedMap,
  replicatedMap,
  type SetOptions,
} from "./api/replicated-map.ts";
export type { Serializer } from "./api/serializer.ts";
export type { CommandContext, StateMachine } from "./api/state-machine.ts";
export type { WaitOptions } from "./api/wait-limit.ts";
export type { ReplicaEvent } from "./protocol/host.ts";
export type { ReadOnlyReason } from "./protocol/read-only-reason.ts";
export type { StoreUsage } from "./store/store-messages.ts";
export type { MapChange } from "./store/store-state.ts";
