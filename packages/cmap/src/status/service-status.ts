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
   * - `joining`: this node is loading the service's state from its files, or is receiving the state from another node.
   * - `waiting`: the service needs quorum, a node that has the newest state, or an administrator.
   * - `inactive`: too few nodes run the service, for example while a rollout is adding or removing it.
   * - `stopped`: this node cannot take part in the service, for example because its disk is full, and keeps trying.
   */
  readonly state: "serving" | "synchronizing" | "joining" | "waiting" | "inactive" | "stopped";
  /** The version of the service that the cluster is running, or 0 until this node has the service's state. */
  readonly version: number;
  /** The version that the service's code on this node declares. */
  readonly declaredVersion: number;
  /** The size in bytes of the service's serialized state, when it was last measured. */
  readonly bytes: number;
  /**
   * The number of errors in the service's code since this node started: bugs such as a `TypeError`, and all exceptions of
   * timers and callbacks. A command that refuses a call on purpose is not counted.
   */
  readonly errors: number;
  /** Why the service is not serving, and what to do about it. Null while the service is serving. */
  readonly reason: string | null;
  /**
   * A description of a problem, or null if there is none. A problem is a bug in the service's code, a state above the
   * size limit, a damaged file, a recent loss of the state, or a recent restart of the service's process. The service
   * may be serving despite the problem.
   */
  readonly problem: string | null;
}
