export type { MapChange, MapEntry, MapUpdate } from "./api/map-state.ts";
export { type Replicated, type ReplicateOptions, replicate } from "./api/replicate.ts";
export {
  type ChangesOptions,
  type ReplicatedMap,
  replicatedMap,
  type SetOptions,
} from "./api/replicated-map.ts";
export type { WaitOptions } from "./api/wait-limit.ts";
export type { ReplicaEvent } from "./protocol/host.ts";
export type { ReadOnlyReason } from "./protocol/read-only-reason.ts";
export type { Serializer } from "./protocol/serializer.ts";
export type { CommandContext, StateMachine } from "./protocol/state-machine.ts";
