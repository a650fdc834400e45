/** A reason, with the nodes and the duration involved. */
export interface Reason<Kind extends string> {
  readonly kind: Kind;
  /** The other nodes involved, if any. */
  readonly by: readonly number[];
  /** How long the condition had lasted, in whole milliseconds; 0 when no duration applies. */
  readonly ms: number;
  /** With `noAnswer`: what is known of each node in `by`, in the same order. */
  readonly evidence?: readonly Evidence[] | undefined;
  /** The reason as readable text. It names other nodes as `node 3`, but not the nodes that it is about. */
  readonly text: string;
}

/** Why a node that did not answer counts as failed. The words are explained under `LeftKind`. */
type Evidence = "refused" | "restarted" | "silent";

/** The reason why one or more nodes left or joined. */
export interface NodesReason<Kind extends string> extends Reason<Kind> {
  /** The ids of those nodes, in ascending order. */
  readonly nodeIds: readonly number[];
}

/**
 * Why a node started to form a new ring.
 *
 * | kind | what happened | `by` | `ms` |
 * |---|---|---|---|
 * | `started` | this node has just started | | |
 * | `tokenLost` | no token was received | the member that passed on the last one | since then |
 * | `noAnswer` | members did not answer probes, and their daemons had ended or the failure timeout expired | those members | |
 * | `paused` | this process was paused, as when it is stopped or its machine suspended | | the duration |
 * | `shutDown` | a member announced that it was leaving | that member | |
 * | `foreignNode` | a node was detected outside the ring | that node | |
 * | `joinReceived` | a member sent a join to start a membership change | that member | since the last token |
 * | `failedToReceive` | this node failed to receive a message that the others had | | |
 * | `restored` | this machine was restored from a snapshot of its memory | | |
 * | `messageLost` | no member could retransmit a missing message | | |
 * | `interfaceChanged` | the network interface went down or came up | | |
 * | `forced` | a new ring was requested, or members were removed from the nodelist | the removed members | |
 * | `unstable` | members were quarantined, or this node separated from the others | the quarantined members | |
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
 * Why a node is not in the ring any more, or did not move to the new ring together with this node.
 *
 * | kind | what this node knows | `by` | `ms` |
 * |---|---|---|---|
 * | `shutDown` | it announced that it was leaving | | |
 * | `refused` | its host reports that the port is closed | | |
 * | `restarted` | a new daemon has replaced the one that was a member | | |
 * | `silent` | it was not heard any more | | the duration |
 * | `oneWayLink` | it was heard and does not hear this node | | |
 * | `partialPartition` | it was heard, but it and another member do not hear each other | that member, if it is known | |
 * | `unlisted` | the nodelist of this node does not have it any more | | |
 * | `otherRing` | it comes from another ring: it went on without this node, or has restarted | | since this node's last token |
 * | `failedToReceive` | it failed to receive a message that the others had, and gave up; or it was restored from a snapshot | | |
 * | `leftBehind` | this node failed to receive or was restored, and continues alone | | |
 * | `quarantined` | the majority keeps it out until it is stable | | the quarantine time |
 * | `thisNodeQuarantined` | this node is kept out, or keeps itself out, until it is stable | | the quarantine time |
 * | `unreliablePath` | the ring stalled, the path to it loses packets, and no majority could decide | | |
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

/** Whether a `LeftKind` is one that an administrator has asked for. */
export function isPlanned(kind: string): boolean {
  return kind === "shutDown" || kind === "unlisted";
}

/**
 * How a node came into the ring. `started` applies only to this node. All others are `merged`, because even a node that
 * has just started comes from a ring of its own.
 */
export type JoinedKind = "started" | "merged";

/** Why a ring was formed and why nodes left or joined, as far as one member knows. */
export interface MembershipReason {
  readonly cause: Reason<CauseKind>;
  readonly left: readonly NodesReason<LeftKind>[];
  readonly joined: readonly NodesReason<JoinedKind>[];
}
