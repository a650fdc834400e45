/**
 * Switches for the cases in which this implementation behaves differently from C Corosync 3.1.7 when all nodes work
 * correctly. True selects the behaviour of this implementation. False selects the behaviour of C Corosync, for
 * comparisons in simulations and in replays of captured traffic. The wire protocol is the same with either value.
 * Labels such as Q7 refer to the list of C Corosync's quirks (spec totem section 17).
 *
 * The following differences have no switch:
 * - Defects of C Corosync that appear in no recorded test vector are not reproduced (Q5, Q8 to Q10, Q12 to Q14).
 * - Every field is validated before it is used, which makes no difference between correct nodes (Q4).
 * - Member lists may have any size (Q15), and the delay of a join message blocks nothing else (Q18).
 * - Sockets, interfaces, files, the log and statistics are handled differently (Q1, Q17).
 */
export interface TotemBehaviour {
  /**
   * If true, a member does not resend a message during recovery if another member has already resent it in the new
   * ring. In C Corosync, every member that comes from the old ring resends all messages (spec totem Q7).
   */
  readonly skipRecoveredMessages: boolean;
  /**
   * If true, only tokens that the node accepts count as idle rotations and cause messages to be freed. In C Corosync,
   * any received token has these effects (spec totem Q11). That is a defect, but captured traffic of C Corosync can be
   * replayed only if the defect is reproduced.
   */
  readonly judgeAcceptedTokensOnly: boolean;
  /**
   * If true, a node does not answer a join message that changes none of its candidate and failed lists, and its gather
   * timers keep running (spec totem 6.3). C Corosync restarts the timers and answers immediately.
   */
  readonly answerOnlyNews: boolean;
  /**
   * If true, most join messages in a large cluster are sent only to the representative (spec totem 6.2). C Corosync
   * sends every join message to every node.
   */
  readonly paceJoins: boolean;
  /**
   * If true, a join message is dropped if it arrives after packets of its sender's next ring. C Corosync treats the
   * failed list of such a stale join message as current, so two nodes that have just separated declare each other
   * failed again. That repeats after every consensus timeout for as long as the join messages arrive late.
   */
  readonly dropOvertakenJoins: boolean;
  /**
   * If true, the members of a new ring ignore all other nodes until the token has completed one rotation, so that every
   * member has installed the ring (spec totem 6.6). In C Corosync, the first member that installs the ring may end it
   * before the other members have installed it.
   */
  readonly awaitInstallation: boolean;
  /**
   * If true, a node is kept out of the ring if a member does not list the node, if a member does not receive the node's
   * packets, or if the node does not receive a member's packets. C Corosync forms a new ring whenever it receives a
   * packet from such a node.
   */
  readonly handlePartialPartitions: boolean;
  /**
   * If true, a representative that is holding the token of an idle ring sends its queued messages before it releases
   * the token. In C Corosync, the token first makes a full rotation (spec totem 10.2).
   */
  readonly sendFromHeldToken: boolean;
  /**
   * If true, and no member runs C Corosync, the representative holds the token as soon as all members have all
   * messages, and a request for the token (hold cancel) is sent only to the representative. In C Corosync, the token
   * first makes 31 more rotations, and a hold cancel is sent to all members (spec totem 10.2).
   */
  readonly holdEarly: boolean;
  /**
   * If true, a token or a hold cancel is retransmitted as soon as the token is later than the measured rotation times
   * predict, and a commit token that a member ignores is abandoned after `token_retransmit`. C Corosync always waits
   * for `token_retransmit` before it retransmits the token, regardless of the network (spec totem 10.7).
   */
  readonly measureRotation: boolean;
  /**
   * If true, packet loss is repaired as follows (spec totem 10.8):
   *
   * - A missing packet is requested after `max_network_delay` at the latest.
   * - A packet that is lost repeatedly is sent to the members that lack it, with extra copies of its fragments.
   * - If no member runs C Corosync, retransmissions never fill two consecutive token visits of a node that has messages
   *   of its own to send.
   * - A node sends less when token rotations take long.
   *
   * C Corosync only counts token visits and packets, regardless of how long they take.
   */
  readonly repairEarly: boolean;
  /**
   * If true, a node probes the other nodes when the token is overdue, and excludes those that have failed
   * (spec totem 13.6). C Corosync relies on the token and consensus timeouts alone.
   */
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
