/** The engine of a service that was made with `defineService` publishes its status under this prefix and its name. */
export const SERVICE_STATUS_PREFIX = "runtime.defined_services.";

export const SERVICE_STATES = [
  "serving",
  "synchronizing",
  "joining",
  "waiting",
  "inactive",
  "stopped",
] as const;

/** The status on one node of a service that was made with `defineService`. */
export interface ServiceStatus {
  /** The name in its definition. */
  readonly name: string;
  /**
   * - `serving`: it answers calls.
   * - `synchronizing`: the members have just changed. This is brief.
   * - `joining`: this node has no state yet, or has lost it with its process, and is getting it.
   * - `waiting`: it needs quorum, a node that has the newest state, or an administrator.
   * - `inactive`: too few nodes run it, as while a rollout adds or removes it.
   * - `stopped`: this node could not join the others, and keeps trying.
   */
  readonly state: "serving" | "synchronizing" | "joining" | "waiting" | "inactive" | "stopped";
  /** The version at which the ring runs it, or 0 before this node has a state. */
  readonly version: number;
  /** The version of this node's code. */
  readonly declaredVersion: number;
  /** The serialized size of its state when that was last measured. */
  readonly bytes: number;
  /** Why it is not serving, and what to do. Null while it serves. */
  readonly reason: string | null;
  /** A mistake in the service, a recent loss of its state or restart of its process, or null. It may be serving nevertheless. */
  readonly problem: string | null;
}
