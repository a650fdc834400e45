import type { CpgEvent, CpgGroup } from "@corosync/cpg";
import type { QuorumEvent } from "@corosync/quorum";
import type { Disconnected, Reconnected } from "@corosync/service";
import type { VotequorumEvent } from "@corosync/votequorum";

/** The events of a service, without those about its connection. */
export type Said<E> = Exclude<E, Disconnected | Reconnected>;

/** An event of one of a node's services, in the one order that `Cluster.membership` gives them. */
export type MembershipEvent =
  | { readonly type: "cpg"; readonly group: CpgGroup; readonly event: Said<CpgEvent> }
  | { readonly type: "quorum"; readonly event: QuorumEvent }
  | { readonly type: "votequorum"; readonly event: VotequorumEvent }
  | Disconnected
  | Reconnected;

/**
 * The steps of a change of membership, in the order in which the engine takes them (services synchronize by
 * their ids) and in which a program sees them.
 */
export const STEP = {
  /** CPG: processes that came and went with their nodes. */
  processes: 0,
  /** CPG: the ring's configuration. */
  configuration: 1,
  /** Quorum: the members, and the nodes that joined and left. */
  members: 2,
  /** Votequorum: the members. */
  voters: 3,
  /** Quorum: whether this node is quorate. */
  decision: 4,
  /** Votequorum: the same, and the state of every node. */
  votes: 5,
  /** Everything that is not part of a change: messages and other events in the ring. */
  after: 6,
} as const;

/** Where an event belongs: the ring's sequence number, which only grows, and the step. */
export interface Place {
  readonly ring: number;
  readonly step: number;
}

/** An event with its place. The place is null for `disconnected` and `reconnected`. */
export interface Placed {
  readonly place: Place | null;
  readonly event: MembershipEvent;
}

/** Negative when `a` comes first. */
export function comparePlaces(a: Place, b: Place): number {
  return a.ring - b.ring || a.step - b.step;
}
