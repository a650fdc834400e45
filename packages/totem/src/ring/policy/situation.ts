import type { MembershipState } from "../ring-state.ts";

/** The state of the ring at the time of a call to `Reachability`. Times are in milliseconds of this node's clock. */
export interface Situation {
  readonly nowMs: number;
  readonly state: MembershipState;
  /** The members of the last installed ring, and the sequence of the current ring id. */
  readonly members: readonly number[];
  readonly ringSequence: number;
  /** The search for the next ring. */
  readonly gather: {
    readonly processors: readonly number[];
    readonly failed: readonly number[];
    /** The nodes whose leave message was heard. */
    readonly leavers: ReadonlySet<number>;
    /** When the last ring ended. */
    readonly startedMs: number;
  };
  /**
   * How long a verdict, a report or a received packet counts as evidence. It is the consensus timeout, but at least
   * long enough for several hellos or merge detects to arrive.
   */
  readonly lifetimeMs: number;
  /** A candidate that has not been heard since this time has stopped sending joins. */
  readonly joinsSinceMs: number;
  /** Whether GATHER has only just begun, so that a member may not have sent a join yet. */
  readonly isGatherNew: boolean;
  /** Whether this node is so far behind that a peer's silence is no evidence (spec totem 6.9). */
  readonly defersJudgement: boolean;
  /** Whether this node has been behind for so long that the log says so. */
  readonly isOverloaded: boolean;
  /** Whether a node is in the node list. */
  isListed(nodeId: number): boolean;
  /** The other nodes of the node list. */
  readonly peers: readonly number[];
  /** Whether a ring of these nodes would have quorum. */
  wouldBeQuorate(nodeIds: readonly number[]): boolean;
  /**
   * A node's instability, as computed by `rateInstability`. It is 0 for a stable node, and has the highest possible
   * value for one that is quarantined or has just fallen silent.
   */
  instabilityOf(nodeId: number): number;
  /** Whether either of two nodes says that the other misses many of its probes. */
  isBadPath(one: number, other: number): boolean;
  /** Whether a candidate has answered its recent probes. */
  isAnswering(nodeId: number): boolean;
  /** The length of a failover, which is the stall that one crash causes: token + consensus, but at least 4 s. */
  readonly failoverMs: number;
  /** The pause that the administrator has allowed: the failure timeout, or else the token timeout. */
  readonly allowedPauseMs: number;
  /** How long an accused node must go without a relapse before the accusation ends: `totem.quarantine_time`. */
  readonly quarantineMs: number;
}

/**
 * How far the pause limit exceeds one failover. It is a fixed time and not a multiple of the failover, because in a
 * large cluster two failovers take longer than a watchdog waits.
 */
const PAUSE_MARGIN_MS = 8000;

/** The pause limit: if a single stall lasts this long, Totem's own timeouts are no longer expected to end it. */
export function pauseLimitMs({ failoverMs }: Pick<Situation, "failoverMs">): number {
  return failoverMs + PAUSE_MARGIN_MS;
}

/** Whether `count` nodes are more than half of the node list. */
export function isMajority(count: number, { peers }: Pick<Situation, "peers">): boolean {
  return 2 * count > peers.length + 1;
}
