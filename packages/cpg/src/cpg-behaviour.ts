/**
 * Switches for the defects that recorded sessions of the C implementation show (spec services-cpg-sam section 11). True
 * selects our behaviour; false selects C's, so that the recordings can be replayed.
 */
export interface CpgBehaviour {
  /** D1: a connection that left may join again; in C it stays half joined until it is closed. */
  readonly leaveResetsConnection: boolean;
  /**
   * D2: only the joined group can be left, and every joined connection leaves when it closes. C takes the group that the
   * request names, and sends no leave for a closing connection whose group has an empty name.
   */
  readonly leaveOnlyJoinedGroup: boolean;
  /** D3, D4: if a process dies during a synchronization, its leave is sent after the synchronization. */
  readonly holdLeavesWhileSynchronizing: boolean;
  /** D3: a leave that arrives after its node's joinlist removes the process from that joinlist. */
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
