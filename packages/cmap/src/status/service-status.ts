/** The engine of a service that was made with `defineService` publishes its status under this prefix and its name. */
export const SERVICE_STATUS_PREFIX = "runtime.defined_services.";

export const SERVICE_STATES = ["serving", "synchronizing", "joining", "waiting", "stopped"] as const;

/** The status on one node of a service that was made with `defineService`. */
export interface ServiceStatus {
  /** The name in its definition. */
  readonly name: string;
  /**
   * - `serving`: it answers calls.
   * - `synchronizing`: the members have just changed. This is brief.
   * - `joining`: this node has no state yet, and is getting it.
   * - `waiting`: it needs quorum, or a node that has the newest state.
   * - `stopped`: it hung, exhausted its heap, or could not join.
   */
  readonly state: "serving" | "synchronizing" | "joining" | "waiting" | "stopped";
  /** The version at which the ring runs it, or 0 before this node has a state. */
  readonly version: number;
  /** The version of this node's code. */
  readonly declaredVersion: number;
  /** The serialized size of its state when that was last measured. */
  readonly bytes: number;
  /** Why it is not serving, and what to do. Null while it serves. */
  readonly reason: string | null;
  /** A mistake in the service, such as states that differed between nodes, or null. It may be serving nevertheless. */
  readonly problem: string | null;
}
