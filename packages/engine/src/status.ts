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
  /**
   * The size in bytes of the service's serialized state, when it was last measured. It is 0 while the node measures a
   * state that it has just loaded or received.
   */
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
  /** Set if `problem` only says that an administrator has restored a backup, so that nobody needs to act. */
  readonly isInformation?: true;
}

/** Everything that a node knows about one of its defined services. `Cluster.serviceStatus` returns it. */
export interface DetailedServiceStatus extends ServiceStatus {
  /** The service id, as given to `defineService`. */
  readonly id: number;
  readonly requireQuorum: boolean;
  /** The ids of the absent nodes that may have a newer state. Empty unless the service is waiting for such nodes. */
  readonly waitingFor: readonly number[];
  /** The members of the current round, by ascending node id. Empty while this node is in no round. */
  readonly members: readonly ServiceMemberStatus[];
  /**
   * The number of entries (commands, timers and callbacks) that this node has applied in the current round, or null
   * if this node does not have the round's state. Each round counts from 0, and its first entry is the round's start.
   */
  readonly applied: number | null;
  /** The supported size of the serialized state, in bytes. */
  readonly limitBytes: number;
  /**
   * The size in bytes of the objects in the heap of the service's process, including garbage that has not been collected
   * yet. It is 0 if the service has no process of its own.
   */
  readonly heapBytes: number;
  /** The setting `max_heap_mb` in bytes, or 0 if the service has no process of its own. */
  readonly heapLimitBytes: number;
  /** The size in bytes of this node's journal file, which holds a snapshot and the later entries. */
  readonly journalBytes: number;
  /** The durations of the journal's writes since this node started. Each write includes its sync to disk. */
  readonly journalSyncs: DurationHistogram;
  /** The number of timers that are set in this node's copy of the state. */
  readonly pendingTimers: number;
  /** The named consumers of the service's events, as of about a second ago. */
  readonly consumers: readonly ConsumerStatus[];
  /** The commands and queries that the service's code on this node offers to clients. */
  readonly operations: readonly OperationStatus[];
  /** The number of calls on this node that named an operation which is not in `operations`. */
  readonly unknownCalls: number;
  /** The current problems, the newest first. `problem` joins their texts. */
  readonly problems: readonly ServiceProblem[];
}

/** A named consumer, with the events that the service is keeping for it. */
export interface ConsumerStatus {
  readonly name: string;
  /** The node of the subscriber that has the consumer's events, or null if the consumer has no subscriber. */
  readonly nodeId: number | null;
  /** The number and the size of the events that the consumer has not acknowledged. */
  readonly events: number;
  readonly bytes: number;
  /** The size above which the service drops the consumer's oldest events. */
  readonly limitBytes: number;
  /** When the oldest of those events was emitted, in ms since 1970, or null if there is none. */
  readonly oldestMs: number | null;
  /** The number of events that the service has dropped since the consumer's last acknowledgement. */
  readonly missed: number;
}

/** A member of a service's current round. */
export interface ServiceMemberStatus {
  readonly nodeId: number;
  /**
   * The number of the round's entries that the member has on disk, as far as this node knows, or null if that is
   * unknown. Compare it with `applied`. Without `requireQuorum`, the other members report it only once a second.
   */
  readonly stored: number | null;
}

/** A command or query, with the calls that this node's own clients have made since the node started. */
export interface OperationStatus {
  readonly name: string;
  readonly kind: "command" | "query";
  /** The number of calls that have ended. An attempt that the client library repeats is not counted. */
  readonly calls: number;
  /** The number of those calls that ended with an error. An error that the operation throws on purpose counts too. */
  readonly errors: number;
  /** For each of those calls, the time from when the node accepted the call until the node had the answer. */
  readonly latency: DurationHistogram;
}

/** A histogram of durations, with cumulative buckets as in Prometheus. */
export interface DurationHistogram {
  readonly count: number;
  readonly sumMs: number;
  /** For each upper bound, in ascending order, the number of durations that did not exceed the bound. */
  readonly buckets: readonly { readonly upToMs: number; readonly count: number }[];
}

/** A problem that a service reports. The service may be serving despite the problem. */
export interface ServiceProblem {
  /**
   * These kinds describe an event, and are listed for an hour, or for a day in the case of `loss` and `restore`:
   *
   * - `loss`: the service has continued although acknowledged commands may be missing.
   * - `restore`: an administrator has restored a backup. This is information, and no fault.
   * - `backup`: this node's files were an outdated copy, such as a backup, and have not been used.
   * - `damage`: one of this node's files was damaged, removed or replaced.
   * - `files`: the state directory has files of another cluster or node id.
   * - `restart`: the service's process has died or hung, and was restarted.
   * - `lag`: the service's process has fallen behind the other nodes.
   * - `callback`: a timer or callback has thrown.
   * - `difference`: a command has had different effects on different nodes.
   *
   * These kinds describe a condition:
   *
   * - `clock`: the service's time is far ahead of the nodes' clocks.
   * - `conflict`: another node has an incompatible service with the same id.
   * - `consumer`: a consumer is far behind, or has missed events.
   * - `heap`: the heap of the service's process is nearly full.
   * - `size`: the state is larger than its limit.
   * - `timers`: pending timers need commands that not all nodes have.
   * - `upgrade`: an upgrade function has thrown.
   *
   * A newer node may report further kinds.
   */
  readonly kind:
    | "loss"
    | "restore"
    | "clock"
    | "backup"
    | "damage"
    | "files"
    | "restart"
    | "lag"
    | "callback"
    | "conflict"
    | "consumer"
    | "difference"
    | "heap"
    | "size"
    | "timers"
    | "upgrade";
  /** A description of the problem for an administrator. */
  readonly text: string;
}

/** Returns the short form of a status, which health checks and surveys carry. */
export function summaryOf(status: ServiceStatus): ServiceStatus {
  const { name, state, version, declaredVersion, bytes, errors, reason, problem, isInformation } = status;
  const summary = { name, state, version, declaredVersion, bytes, errors, reason, problem };
  return isInformation ? { ...summary, isInformation } : summary;
}
