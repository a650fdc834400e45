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

/** The status, on one node, of a service that was created with `defineService`. */
export interface ServiceStatus {
  /** The name of the service, as given to `defineService`. */
  readonly name: string;
  /**
   * The state of the service on this node:
   *
   * - `serving`: the service is answering calls.
   * - `synchronizing`: the membership has just changed. This state is brief.
   * - `joining`: this node is receiving the service's state, because it has no state yet or lost the state together
   *   with the service's process.
   * - `waiting`: the service needs quorum, a node that has the newest state, or an administrator.
   * - `inactive`: too few nodes run the service, for example while a rollout is adding or removing it.
   * - `stopped`: this node could not join the other nodes that run the service, and keeps trying.
   */
  readonly state: "serving" | "synchronizing" | "joining" | "waiting" | "inactive" | "stopped";
  /** The version of the service that the cluster is running, or 0 until this node has the service's state. */
  readonly version: number;
  /** The version that the service's code on this node declares. */
  readonly declaredVersion: number;
  /** The size in bytes of the service's serialized state, when it was last measured. */
  readonly bytes: number;
  /** Why the service is not serving, and what to do about it. Null while the service is serving. */
  readonly reason: string | null;
  /**
   * A description of a problem, or null if there is none. A problem is a bug in the service's code, a recent loss of
   * its state, or a recent restart of its process. The service may be serving despite the problem.
   */
  readonly problem: string | null;
}
