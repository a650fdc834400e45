/**
 * The reason for a membership event, such as a new ring or a node that left, with the nodes and the duration involved.
 */
export interface Reason<Kind extends string> {
  readonly kind: Kind;
  /**
   * The ids of the other nodes that are involved in the reason, such as the member that did not answer. May be empty.
   * The tables of `CauseKind` and `LeftKind` say which nodes these are for each kind.
   */
  readonly by: readonly number[];
  /**
   * The duration that belongs to the reason, in whole milliseconds, such as how long no token was received. The value
   * is 0 if no duration applies.
   */
  readonly ms: number;
  /** Why each node in `by` is considered failed, in the same order as `by`. Present only if `kind` is `noAnswer`. */
  readonly evidence?: readonly Evidence[] | undefined;
  /**
   * The reason as an English phrase, such as "partial partition: cut off from node 3". The phrase names the nodes in
   * `by`. In a `NodesReason`, the phrase does not name the nodes in `nodeIds`, whose departure or arrival it explains.
   * Programs should test `kind` instead of this text.
   */
  readonly text: string;
}

/**
 * Why a node that did not answer is considered failed: its host reports that the port is closed (`refused`), a new
 * daemon has replaced the old one (`restarted`), or the failure timeout has expired (`silent`).
 */
type Evidence = "refused" | "restarted" | "silent";

/** The reason why one or more nodes left or joined the ring. */
export interface NodesReason<Kind extends string> extends Reason<Kind> {
  /** The ids of the nodes that left or joined for this reason, in ascending order. */
  readonly nodeIds: readonly number[];
}

/**
 * Why this node started to form a new ring. The last two columns give the meaning of the fields `by` and `ms` of the
 * `Reason`.
 *
 * | kind | what happened | `by` | `ms` |
 * |---|---|---|---|
 * | `started` | this node has just started | | |
 * | `tokenLost` | no token was received | the member that passed on the last token | time since the last token |
 * | `noAnswer` | members did not answer probes, and their daemons had ended or the failure timeout expired | those members | |
 * | `paused` | this process was paused, as when it is stopped or its machine suspended | | length of the pause |
 * | `shutDown` | a member announced that it was leaving | that member | |
 * | `foreignNode` | a node was detected outside the ring | that node | |
 * | `joinReceived` | a member sent a join to start a membership change | that member | time since the last token |
 * | `failedToReceive` | this node failed to receive a message that the other members had received | | |
 * | `restored` | this machine was restored from a snapshot of its memory | | |
 * | `messageLost` | no member could retransmit a missing message | | |
 * | `interfaceChanged` | the network interface went down or came up | | |
 * | `forced` | a new ring was requested, or members were removed from the nodelist | the removed members | |
 * | `unstable` | members were quarantined, or this node separated from the other nodes | the quarantined members | |
 */
export type CauseKind =
  | "started"
  | "tokenLost"
  | "noAnswer"
  | "paused"
  | "shutDown"
  | "foreignNode"
  | "joinReceived"
  | "failedToReceive"
  | "restored"
  | "messageLost"
  | "interfaceChanged"
  | "forced"
  | "unstable";

/**
 * Why a peer is no longer in the ring, or did not move to the new ring together with this node. The last two columns
 * give the meaning of the fields `by` and `ms` of the `Reason`.
 *
 * | kind | what this node knows | `by` | `ms` |
 * |---|---|---|---|
 * | `shutDown` | the peer announced that it was leaving | | |
 * | `refused` | the peer's host reports that the port is closed | | |
 * | `restarted` | a new daemon has replaced the daemon that was a member | | |
 * | `silent` | no more packets arrived from the peer | | length of the silence |
 * | `oneWayLink` | the peer's packets arrive, but the peer does not receive this node's packets | | |
 * | `partialPartition` | the peer's packets arrive, but the peer and another member cannot reach each other | that member, if known | |
 * | `unlisted` | the peer is no longer in this node's nodelist | | |
 * | `otherRing` | the peer comes from another ring: it continued without this node, or has restarted | | time since this node's last token |
 * | `failedToReceive` | the peer failed to receive a message and gave up, or was restored from a snapshot | | |
 * | `leftBehind` | this node failed to receive a message or was restored from a snapshot, and continues alone | | |
 * | `quarantined` | the majority keeps the peer out until the peer is stable | | the quarantine time |
 * | `thisNodeQuarantined` | this node is kept out, or keeps itself out, until it is stable | | the quarantine time |
 * | `unreliablePath` | the ring stalled, the path to the peer loses packets, and neither side is a majority | | |
 */
export type LeftKind =
  | "shutDown"
  | "refused"
  | "restarted"
  | "silent"
  | "oneWayLink"
  | "partialPartition"
  | "unlisted"
  | "otherRing"
  | "failedToReceive"
  | "leftBehind"
  | "quarantined"
  | "thisNodeQuarantined"
  | "unreliablePath";

/**
 * Returns true if a `LeftKind` means that the node left on purpose: an administrator shut it down or removed it from
 * the nodelist.
 */
export function isPlanned(kind: string): boolean {
  return kind === "shutDown" || kind === "unlisted";
}

/**
 * How a node came into the ring. `started` means that this node has just started, and never describes another node.
 * Every other node is reported as `merged`, because even a node that has just started first forms a single-node ring.
 */
export type JoinedKind = "started" | "merged";

/** Why a ring was formed and why nodes left or joined, as far as one member knows. */
export interface MembershipReason {
  readonly cause: Reason<CauseKind>;
  readonly left: readonly NodesReason<LeftKind>[];
  readonly joined: readonly NodesReason<JoinedKind>[];
}
