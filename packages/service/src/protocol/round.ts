import type { ServiceHost } from "@corosync/engine";
import type { ServiceOutline } from "../definition/definition.ts";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { TaskQueue } from "../process/task-queue.ts";
import type { Calls } from "../serving/calls.ts";
import type { Subscribers } from "../serving/subscribers.ts";
import type { ServiceStatus } from "../status/service-status.ts";
import type { Member } from "./caller.ts";
import type { ProtocolMessage, RoundTag } from "./messages.ts";

/** The components of a service on one node that outlast its rounds. They exist until the node stops. */
export interface ServiceParts {
  readonly outline: ServiceOutline;
  readonly host: ServiceHost;
  readonly self: Member;
  readonly tasks: TaskQueue;
  readonly replica: LocalReplica;
  readonly calls: Calls;
  readonly subscribers: Subscribers;
  readonly status: ServiceStatus;
}

/**
 * A period in which a fixed set of members agrees on a state and then serves it. Each new ring begins a round. Another
 * round begins when a node withdraws or rejoins, or when a condition such as quorum or the nodelist changes. All
 * members begin a round at the same point of the total order.
 */
export interface Round extends ServiceParts {
  readonly tag: RoundTag;
  /** The time at which this node began the round, by its monotonic clock. */
  readonly beganAtMs: number;
  /** The members of the round, keyed by node id and in ascending order. */
  readonly members: ReadonlyMap<number, Member>;
  /**
   * Multicasts a message of this round as soon as the ring's send queue has room. Does nothing if the round has ended.
   */
  send(message: ProtocolMessage): void;
}
