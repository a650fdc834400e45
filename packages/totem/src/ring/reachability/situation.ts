/** The state of the ring at the time of a call to `Reachability`. Times are in milliseconds of this node's clock. */
export interface Situation {
  readonly nowMs: number;
  readonly state: "operational" | "gather" | "commit" | "recovery";
  /** The members of the last installed ring, and the sequence of the current ring id. */
  readonly members: readonly number[];
  readonly ringSequence: number;
  /** The search for the next ring. */
  readonly gather: {
    readonly processors: readonly number[];
    readonly failed: readonly number[];
    /** The nodes whose leave message was heard. */
    readonly leavers: ReadonlySet<number>;
    /** When the last ring ended, and when the lists last changed. */
    readonly startedMs: number;
    readonly changedMs: number;
  };
  /** How long a verdict, a report or a packet counts as evidence. It is the consensus timeout, unless that is short. */
  readonly lifetimeMs: number;
  /** A candidate that has not been heard since this time has stopped sending joins. */
  readonly joinsSinceMs: number;
  /** Whether GATHER has only just begun, so that a member may not have sent a join yet. */
  readonly isGatherNew: boolean;
  /** Whether the member list has a node. */
  isListed(nodeId: number): boolean;
}
