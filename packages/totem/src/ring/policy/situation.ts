import type { MembershipState } from "../ring-state.ts";

/**
 * The input of the membership policy's rules: the current state of the ring, combined with the policy's own
 * measurements. Times are in milliseconds of this node's clock.
 */
export interface Situation {
  readonly nowMs: number;
  readonly state: MembershipState;
  /** The members of the last installed ring. `ringSequence` is the sequence number of the current ring id. */
  readonly members: readonly number[];
  readonly ringSequence: number;
  /**
   * The state of the GATHER phase, in which nodes agree on the next ring. `processors` holds the proposed nodes, and
   * `failed` the excluded nodes.
   */
  readonly gather: {
    readonly processors: readonly number[];
    readonly failed: readonly number[];
    /** The nodes from which a leave message has arrived, announcing a clean shutdown. */
    readonly leavers: ReadonlySet<number>;
    /** When the last installed ring ended, and the current membership change began. */
    readonly startedMs: number;
  };
  /**
   * How long evidence about a path stays valid: this node's finding that the path is broken, a peer's report, or a
   * received packet. The value is the consensus timeout, but at least long enough for several hellos or merge detects
   * to arrive.
   */
  readonly lifetimeMs: number;
  /**
   * The cutoff time for joins. A candidate counts as having stopped sending joins if, since this time, it has been
   * heard neither through a join nor through a packet from another ring.
   */
  readonly joinsSinceMs: number;
  /** Whether GATHER has only just begun, so that a member may not have sent a join yet. */
  readonly isGatherNew: boolean;
  /**
   * True if this node is overloaded and its timers are running late. A peer's silence is then no evidence of a broken
   * path (spec totem 6.9).
   */
  readonly defersJudgement: boolean;
  /**
   * True if this node's timers have been running late for so long that the log reports a shortage of processor time.
   */
  readonly isOverloaded: boolean;
  /** Whether a node is in the node list. */
  isListed(nodeId: number): boolean;
  /** The ids of all nodes in the node list except this node, whether or not they are members of the ring. */
  readonly peers: readonly number[];
  /** Whether a ring of these nodes would have quorum. */
  wouldBeQuorate(nodeIds: readonly number[]): boolean;
  /**
   * Returns a node's instability, the rating of its packet loss that `rateInstability` computes. The rating is 0 for a
   * stable node. A node that is quarantined or has just fallen silent gets the highest possible rating.
   */
  instabilityOf(nodeId: number): number;
  /** Returns true if either of the two nodes reports that the other has missed many of its recent stability probes. */
  isBadPath(one: number, other: number): boolean;
  /** Whether a candidate has answered its recent probes. */
  isAnswering(nodeId: number): boolean;
  /**
   * The length of a *failover*, which is the stall that one crash causes: the token timeout plus the consensus timeout,
   * but at least 4 s.
   */
  readonly failoverMs: number;
  /**
   * How long the ring may stall before any node is penalized for the stall: the token timeout, or the failure timeout
   * if that is in effect and shorter.
   */
  readonly allowedPauseMs: number;
  /**
   * The setting `totem.quarantine_time`: how long a node that is accused of stalling the ring must be free of faults
   * before the accusation ends.
   */
  readonly quarantineMs: number;
}

/**
 * The time that `pauseLimitMs` adds to one failover (token + consensus). The margin is a fixed time and not a multiple
 * of the failover, because in a large cluster two failovers take longer than a watchdog waits.
 */
const PAUSE_MARGIN_MS = 8000;

/**
 * Returns the *pause limit*, in milliseconds. Once a single stall of the ring has lasted this long, Totem's own
 * timeouts are no longer expected to end it, and the node that causes it can be quarantined.
 */
export function pauseLimitMs({ failoverMs }: Pick<Situation, "failoverMs">): number {
  return failoverMs + PAUSE_MARGIN_MS;
}

/** Whether `count` nodes are more than half of the node list. */
export function isMajority(count: number, { peers }: Pick<Situation, "peers">): boolean {
  return 2 * count > peers.length + 1;
}
