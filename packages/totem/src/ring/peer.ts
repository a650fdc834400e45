/** The state of another node, as learnt from its joins and from its packets in other rings. */
export interface Peer {
  heardMs: number;
  ringSequence: number;
  /** When a join last showed that the peer hears this node; 0 if its latest join does not show that. */
  answeredMs: number;
  /** Whether the peer's latest join lists itself as failed, because it could not get a message. */
  gaveUp: boolean;
  /** The nodes that the peer's latest join names as unreachable. `unlisted` is null for a C node, which names none. */
  unlisted: readonly number[] | null;
  unheard: readonly number[];
  /** When this node began to wait for a C member to propose the peer; 0 if it has not, infinite once logged. */
  leftToOthersMs: number;
}

/** Why this node cannot share a ring with another. */
export interface Unreachable {
  /** The other node is not in this node's member list, is not heard, or is heard but does not answer. */
  readonly cause: "unlisted" | "unheard" | "oneWay";
  /** The sequence of the ring in which the other node was heard. */
  readonly ringSequence: number;
}
