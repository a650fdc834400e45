/**
 * Switches for the cases in which this ring behaves differently from corosync 3.1.7 among correct nodes. Both settings
 * speak the same protocol (spec totem section 17). True selects our behaviour; false selects C's, for comparison in
 * simulations and replays.
 *
 * These differences have no switch:
 * - defects of C that no recorded vector shows are not reproduced (Q5, Q8 to Q10, Q12 to Q14);
 * - every field is checked before it is used, which makes no difference between correct nodes (Q4);
 * - member lists may have any size (Q15), and the delay of a join holds up nothing else (Q18);
 * - the handling of sockets, interfaces, files, log and statistics (Q1, Q17).
 */
export interface TotemBehaviour {
  /**
   * Q7: in recovery a member does not resend messages that another member has already sent on the new ring. In C every
   * member that comes from the old ring sends everything.
   */
  readonly skipRecoveredMessages: boolean;
  /**
   * Q11: only tokens that are accepted count as idle rotations and free messages. In C any token does, which is a
   * defect, but the recorded packets of C can be replayed only with it.
   */
  readonly judgeAcceptedTokensOnly: boolean;
  /**
   * A join that changes none of this node's lists is not answered, and the gather timers keep running (spec totem 6.3).
   * C restarts them and answers at once.
   */
  readonly answerOnlyNews: boolean;
  /** In a large cluster most joins go only to the representative (spec totem 6.2). In C all go to every node. */
  readonly paceJoins: boolean;
  /**
   * A join is dropped if it arrives after packets of its sender's next ring. C treats its failed list as current, so
   * two nodes that have just separated count each other as failed again. That repeats after every consensus timeout for
   * as long as their joins arrive late.
   */
  readonly dropOvertakenJoins: boolean;
  /**
   * Nodes outside a new ring are ignored until its token has gone round once, so that all members have installed it
   * (spec totem 6.6). In C the first member that installs it may end it for the others.
   */
  readonly awaitInstallation: boolean;
  /**
   * A node is kept out of the ring if a member does not list or hear it, or if it does not hear a member. C forms a new
   * ring whenever it hears such a node.
   */
  readonly handlePartialPartitions: boolean;
  /**
   * A representative that holds the idle token sends its queued messages before it releases the token. In C the token
   * goes round first (spec totem 10.2).
   */
  readonly sendFromHeldToken: boolean;
  /**
   * In a ring of only our nodes, the token is held as soon as all members have all messages, and a hold cancel goes
   * only to the representative. In C the token makes 31 more rotations, and all get the cancel (spec totem 10.2).
   */
  readonly holdEarly: boolean;
  /**
   * A token is sent again as soon as it is later than measured rotations explain, and so is a hold cancel. In C that
   * takes `token_retransmit`, whatever the network. A commit token that a member ignores is given up after that time
   * (spec totem 10.7).
   */
  readonly measureRotation: boolean;
  /**
   * A missing packet is requested after `max_network_delay` at the latest, and is sent with extra copies of its
   * fragments to the members that lack it if it is lost again and again. Without C members, retransmissions never fill
   * two visits in a row while a node has messages of its own. A node sends less when rotations take long. C counts visits and packets,
   * however long they take (spec totem 10.8).
   */
  readonly repairEarly: boolean;
  /** Nodes are probed when the token is overdue, and excluded when they have failed (spec totem 13.6). */
  readonly detectFailures: boolean;
}

/** The choices of this implementation. */
export const TOTEM_BEHAVIOUR: TotemBehaviour = {
  skipRecoveredMessages: true,
  judgeAcceptedTokensOnly: true,
  answerOnlyNews: true,
  paceJoins: true,
  dropOvertakenJoins: true,
  awaitInstallation: true,
  handlePartialPartitions: true,
  sendFromHeldToken: true,
  holdEarly: true,
  measureRotation: true,
  repairEarly: true,
  detectFailures: true,
};

/** The choices of corosync 3.1.7. */
export const C_TOTEM_BEHAVIOUR: TotemBehaviour = {
  skipRecoveredMessages: false,
  judgeAcceptedTokensOnly: false,
  answerOnlyNews: false,
  paceJoins: false,
  dropOvertakenJoins: false,
  awaitInstallation: false,
  handlePartialPartitions: false,
  sendFromHeldToken: false,
  holdEarly: false,
  measureRotation: false,
  repairEarly: false,
  detectFailures: false,
};
