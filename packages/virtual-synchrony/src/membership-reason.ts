/** A reason, with the nodes and the duration involved. */
export interface Reason<Kind extends string> {
  readonly kind: Kind;
  /** The other nodes involved, if any. */
  readonly by: readonly number[];
  /** How long the condition had lasted, in whole milliseconds; 0 when no duration applies. */
  readonly ms: number;
  /** The reason as readable text. It names other nodes as `node 3`, but not the nodes that it is about. */
  readonly text: string;
}

/** The reason why one or more nodes left or joined. */
export interface NodesReason<Kind extends string> extends Reason<Kind> {
  /** The ids of those nodes, in ascending order. */
  readonly nodeIds: readonly number[];
}

/**
 * Why a node began to look for a new ring.
 *
 * | kind | what happened | `by` | `ms` |
 * |---|---|---|---|
 * | `started` | this node has just started | | |
 * | `tokenLost` | no token came | the member that passed on the last one | since then |
 * | `noAnswer` | members did not answer probes, and their daemons had ended or the failure timeout expired | those members | |
 * | `paused` | this process was paused, as when it is stopped or its machine suspended | | the duration |
 * | `shutDown` | a member announced that it was leaving | that member | |
 * | `heard` | a node was heard that was not in the ring | that node | |
 * | `called` | a member looked for a new ring | that member | since the last token |
 * | `failedToReceive` | this node could not get a message that others had | | |
 * | `messageLost` | no member had a message that the ring counted | | |
 * | `interfaceChanged` | the network interface went down or came up | | |
 * | `forced` | somebody asked for a new ring | | |
 */
export type CauseKind =
  | "started"
  | "tokenLost"
  | "noAnswer"
  | "paused"
  | "shutDown"
  | "heard"
  | "called"
  | "failedToReceive"
  | "messageLost"
  | "interfaceChanged"
  | "forced";

/**
 * Why a node is not in the ring any more, or did not move to the new ring together with this node.
 *
 * | kind | what this node knows | `by` | `ms` |
 * |---|---|---|---|
 * | `shutDown` | it announced that it was leaving | | |
 * | `refused` | its host says that no daemon listens on its port | | |
 * | `restarted` | a new daemon has taken the place of the one that was a member | | |
 * | `silent` | it was not heard any more | | the duration |
 * | `deaf` | it was heard and does not hear this node | | |
 * | `apart` | it was heard, but it and another member do not hear each other | that member, if it is known | |
 * | `unlisted` | the nodelist of this node does not have it any more | | |
 * | `elsewhere` | it comes from another ring: it went on without this node, or has restarted | | |
 * | `failedToReceive` | it could not get a message that others had, and gave up | | |
 * | `leftBehind` | this node failed to receive, and continues alone | | |
 */
export type LeftKind =
  | "shutDown"
  | "refused"
  | "restarted"
  | "silent"
  | "deaf"
  | "apart"
  | "unlisted"
  | "elsewhere"
  | "failedToReceive"
  | "leftBehind";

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
