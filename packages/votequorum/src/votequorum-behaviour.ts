/**
 * Switches that avoid observable defects of C Corosync (spec services-quorum-cmap-cfg section 11). True selects the
 * behaviour of this implementation. False selects that of C Corosync, in order to simulate its nodes and to forecast
 * their quorum.
 */
export interface VotequorumBehaviour {
  /**
   * If true, a partition with half of the votes wins the tie only if the nodes that left have too few votes to be
   * quorate by themselves. C Corosync counts those nodes instead of their votes, so with unequal votes both sides of a
   * partition can be quorate.
   */
  readonly weighTheOtherHalf: boolean;
  /**
   * If true, a node gives up its quorum when the nodes that it proposes for the next ring lack the votes, and no new
   * ring forms in time. A node that runs C Corosync stays quorate until it has formed a new ring, however long that
   * takes.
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
