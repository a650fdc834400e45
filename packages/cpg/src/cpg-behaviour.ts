/**
 * Switches for the defects that recorded sessions of C Corosync show. D1 to D4 are the numbers of the defects in
 * spec services-cpg-sam section 11. True selects the corrected behaviour of this implementation. False selects the
 * behaviour of C Corosync, so that the recordings can be replayed.
 */
export interface CpgBehaviour {
  /**
   * If true, a connection that has left its group may join a group again. In C Corosync, the connection stays partly
   * joined until it is closed (defect D1).
   */
  readonly leaveResetsConnection: boolean;
  /**
   * If true, a connection can leave only the group that it joined, and every joined connection leaves its group when it
   * closes. C Corosync leaves whichever group the request names, and sends no leave for a closing connection whose
   * group has an empty name (defect D2).
   */
  readonly leaveOnlyJoinedGroup: boolean;
  /**
   * If true, the leave message of a process that dies while the services are synchronizing is held back until the
   * synchronization has ended. This avoids the defects D3 and D4 of C Corosync.
   */
  readonly holdLeavesWhileSynchronizing: boolean;
  /**
   * If true, a leave message that arrives after its node's joinlist removes the process from that joinlist. A joinlist
   * is the list of group members that a node sends during synchronization. This avoids the defect D3 of C Corosync.
   */
  readonly leaveDropsJoinlistEntry: boolean;
}

/** The choices of this implementation. */
export const CPG_BEHAVIOUR: CpgBehaviour = {
  leaveResetsConnection: true,
  leaveOnlyJoinedGroup: true,
  holdLeavesWhileSynchronizing: true,
  leaveDropsJoinlistEntry: true,
};

/** The choices of corosync 3.1.7. */
export const C_CPG_BEHAVIOUR: CpgBehaviour = {
  leaveResetsConnection: false,
  leaveOnlyJoinedGroup: false,
  holdLeavesWhileSynchronizing: false,
  leaveDropsJoinlistEntry: false,
};
