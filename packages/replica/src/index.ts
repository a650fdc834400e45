export type { RestoreOptions } from "./api/checked-dump.ts";
export type { Replication, WriteOptions } from "./api/namespace.ts";
export {
  type ChangesOptions,
  type MapEntry,
  type MapOptions,
  type MapUpdate,
  type ReplicatedMap,
  replicatedMap,
  type SetOptions,
} from "./api/replicated-map.ts";
export {
  ChangesLostError,
  ClosedError,
  LockLostError,
  NotAppliedError,
  OutcomeUnknownError,
  StoreFullError,
  TooLargeError,
} from "./api/store-errors.ts";
export type { WaitOptions } from "./api/wait-limit.ts";
export type { ReplicaEvent } from "./protocol/host.ts";
export type { ReadOnlyReason } from "./protocol/read-only-reason.ts";
export type { MapChange, StoreUsage } from "./store/store-messages.ts";
