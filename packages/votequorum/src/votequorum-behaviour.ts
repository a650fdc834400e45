/**
 * Switches that avoid observable defects of the C implementation (spec services-quorum-cmap-cfg section 11). True
 * selects our behaviour; false selects C's, for comparison in simulations.
 */
export interface VotequorumBehaviour {
  /** Defect 8: expected votes tracking survives a restart; C loads the file but never writes it again. */
  readonly storeExpectedVotes: boolean;
  /** A nodeinfo about a node other than its sender is ignored. */
  readonly ignoreForeignNodeInfo: boolean;
  /** A registration whose client is gone is not carried out; in C the device stays registered. */
  readonly dropOrphanedRegistration: boolean;
  /**
   * This node always reports its own knowledge of its quorum device. In C, the delivery of the node's own earlier
   * message overwrites that state: a device that has just registered becomes unknown again, and stays unknown if
   * another message was sent meanwhile.
   */
  readonly keepOwnDeviceFlags: boolean;
  /**
   * This half wins a tie only if the departed nodes have too few votes to be quorate by themselves. C counts those
   * nodes instead of their votes, so with unequal votes both sides of a partition can be quorate.
   */
  readonly weighTheOtherHalf: boolean;
  /**
   * After a reload, a node announces its expected votes even if they have not changed. This clears values from the
   * period in which some nodes had the new votes or file and others the old. C nodes keep the higher sum, or the
   * quorum, from that period.
   */
  readonly restateExpectedVotes: boolean;
  /**
   * If all members of a ring support it, they decide about quorum from the same messages and therefore agree. In C each
   * node decides from its own past, so one member may be quorate while another is not.
   */
  readonly decideTogether: boolean;
}

/** The choices of this implementation. */
export const VOTEQUORUM_BEHAVIOUR: VotequorumBehaviour = {
  storeExpectedVotes: true,
  ignoreForeignNodeInfo: true,
  dropOrphanedRegistration: true,
  keepOwnDeviceFlags: true,
  weighTheOtherHalf: true,
  restateExpectedVotes: true,
  decideTogether: true,
};

/** The choices of corosync 3.1.7. */
export const C_VOTEQUORUM_BEHAVIOUR: VotequorumBehaviour = {
  storeExpectedVotes: false,
  ignoreForeignNodeInfo: false,
  dropOrphanedRegistration: false,
  keepOwnDeviceFlags: false,
  weighTheOtherHalf: false,
  restateExpectedVotes: false,
  decideTogether: false,
};
