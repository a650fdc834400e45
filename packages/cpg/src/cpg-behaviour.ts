/**
 * Switches for avoidable defects of the C implementation (spec services-cpg-sam section 11). True selects our
 * behaviour; the C behaviour exists for comparison in simulations. There is no switch for validating input from clients
 * and other nodes (D6, D7), nor for retrying a fragment when the queue is full (D8).
 */
export interface CpgBehaviour {
  /** D1: a connection that left may join again; in C it stays half joined until it is closed. */
  readonly leaveResetsConnection: boolean;
  /** D2: only the joined group can be left; C takes the group that the request names. */
  readonly leaveOnlyJoinedGroup: boolean;
  /** D3, D4: if a process dies during a synchronization, its leave is sent after the synchronization. */
  readonly holdLeavesWhileSynchronizing: boolean;
  /** D3: a leave that arrives after its node's joinlist removes the process from that joinlist. */
  readonly leaveDropsJoinlistEntry: boolean;
  /** D5: each synchronization starts with an empty joinlist, also after an aborted one. */
  readonly clearJoinlistAtSyncStart: boolean;
  /** D9: multicasts that arrive while a synchronization runs wait for its end; C drops them. */
  readonly keepMulticastsWhileSynchronizing: boolean;
}

/** The choices of this implementation. */
export const CPG_BEHAVIOUR: CpgBehaviour = {
  leaveResetsConnection: true,
  leaveOnlyJoinedGroup: true,
  holdLeavesWhileSynchronizing: true,
  leaveDropsJoinlistEntry: true,
  clearJoinlistAtSyncStart: true,
  keepMulticastsWhileSynchronizing: true,
};

/** The choices of corosync 3.1.7. */
export const C_CPG_BEHAVIOUR: CpgBehaviour = {
  leaveResetsConnection: false,
  leaveOnlyJoinedGroup: false,
  holdLeavesWhileSynchronizing: false,
  leaveDropsJoinlistEntry: false,
  clearJoinlistAtSyncStart: false,
  keepMulticastsWhileSynchronizing: false,
};
