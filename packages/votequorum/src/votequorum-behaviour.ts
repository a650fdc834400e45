/**
 * Switches that avoid observable defects of the C implementation (spec services-quorum-cmap-cfg section 11). True
 * selects our behaviour; false selects C's, to simulate C nodes and to forecast their quorum.
 */
export interface VotequorumBehaviour {
  /**
   * This half wins a tie only if the departed nodes have too few votes to be quorate by themselves. C counts those
   * nodes instead of their votes, so with unequal votes both sides of a partition can be quorate.
   */
  readonly weighTheOtherHalf: boolean;
  /**
   * A node gives up its quorum if its candidates lack the votes, and no new ring is ready in time. In C it stays quorate
   * until it has completed a ring, however long that takes.
   */
  readonly expireQuorum: boolean;
}

/** The choices of this implementation. */
export const VOTEQUORUM_BEHAVIOUR: VotequorumBehaviour = {
  weighTheOtherHalf: true,
  expireQuorum: true,
};

/** The choices of corosync 3.1.7. */
export const C_VOTEQUORUM_BEHAVIOUR: VotequorumBehaviour = {
  weighTheOtherHalf: false,
  expireQuorum: false,
};
