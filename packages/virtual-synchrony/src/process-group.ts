import type { ByteSpan } from "@corosync/codec";
import type { MembershipReason } from "./membership-reason.ts";

/**
 * Identifies a ring by the node id of its representative and a sequence number that only increases. Two ring ids are
 * equal only if both fields are equal.
 */
export interface RingId {
  /** The id of the node that created the ring, which is the lowest node id among the ring's members. */
  readonly representative: number;
  /** The ring's sequence number, which increases with each membership change. The value is below 2^53. */
  readonly sequence: number;
}

/**
 * A change of the ring's membership (spec totem section 9). Each new ring is reported as two changes. The
 * *transitional* change lists the members that come from the same old ring as this node. The *regular* change follows,
 * and lists all members of the new ring.
 */
export interface ConfigurationChange {
  readonly kind: "transitional" | "regular";
  /** The node ids of the members after this change, in ascending order. */
  readonly members: readonly number[];
  /**
   * The ids of the nodes that were in the previous configuration, but are not in this configuration. Only the
   * transitional change lists them; in the regular change, the list is empty.
   */
  readonly left: readonly number[];
  /**
   * The ids of the nodes that have joined the ring. Only the regular change lists them; in the transitional change, the
   * list is empty.
   */
  readonly joined: readonly number[];
  /** The id of the new ring. The transitional and the regular change carry the same id. */
  readonly ringId: RingId;
  /**
   * Why the membership changed. The transitional and the regular change carry the same reason. Undefined for an
   * in-memory ring within one process.
   */
  readonly reason?: MembershipReason;
}

/**
 * The membership that this node currently proposes for the next ring (spec totem section 6). The proposed ring may
 * never be formed.
 */
export interface Proposal {
  /** The ids of the nodes that the proposed ring would contain, including this node. */
  readonly candidates: readonly number[];
  /** The ring's token timeout, in milliseconds. */
  readonly tokenTimeoutMs: number;
}

/**
 * How full this node's queue of outgoing messages is, from `low` (below 30 %) to `critical` (75 % or more)
 * (spec totem 14.6).
 */
export type QueueLevel = "low" | "good" | "high" | "critical";

/**
 * Returns the level of a send queue that is `usedPercent` full. Between the ranges of two levels, the previous level is
 * kept. This hysteresis keeps the level from flapping (spec totem 14.6).
 */
export function nextQueueLevel(previous: QueueLevel, usedPercent: number): QueueLevel {
  if (usedPercent >= 75) return "critical";
  if (usedPercent < 30) return "low";
  if (usedPercent > 40 && usedPercent < 50) return "good";
  if (usedPercent > 60 && usedPercent < 70) return "high";
  return previous;
}

/**
 * Receives a group's messages and the ring's membership changes, in the total order that all nodes share. The methods
 * are called synchronously.
 */
export interface GroupReceiver {
  /**
   * Called for each message of the group, with the node id of the sender. `message` is valid only during the call, so
   * copy any bytes that are needed later.
   */
  deliver(nodeId: number, message: ByteSpan): void;
  /** Called twice when the ring changes: with the transitional configuration, then with the regular one. */
  configurationChanged?(change: ConfigurationChange): void;
  /**
   * Called when this node begins an attempt to form a new ring, and again whenever the proposed members may have
   * changed.
   */
  ringProposed?(proposal: Proposal): void;
}

/**
 * The interface through which services use the ring. Services join named groups, multicast messages in one total order,
 * and are notified of membership changes. There are two send queues: a normal queue, and a queue for the
 * synchronization of services after a membership change.
 */
export interface ProcessGroups {
  readonly nodeId: number;
  /**
   * The size of the largest message that `multicast` accepts, in bytes, counting the header and the payload together.
   */
  readonly maxMessageBytes: number;
  readonly queueLevel: QueueLevel;
  /**
   * Joins a group, and returns the handle for multicasting to it. `receiver` is called with the group's messages. A
   * group name has at most 65535 bytes; the daemon uses the groups `a` and `sync`.
   */
  join(group: string, receiver: GroupReceiver): TotemGroup;
  /**
   * Tells the ring that the services have finished synchronizing after a membership change. The ring then resumes
   * sending the messages that were queued before the change.
   */
  acknowledgeTransition(): void;
  /**
   * Calls `work` each time this node has passed on the token, until `work` returns true.
   * @returns a function that cancels further calls
   */
  afterToken(work: () => boolean): () => void;
  /**
   * Calls `done` with true when all messages delivered so far are *safe*. A message is safe when every member of the
   * ring has received it, and will deliver it before its next configuration change unless that member crashes.
   *
   * If the ring ends first, `done` is called with false before the configuration change is reported. Callbacks run in
   * the order in which they were registered, and never synchronously within `whenSafe`.
   */
  whenSafe(done: (isSafe: boolean) => void): void;
  /** Calls `listener` whenever `queueLevel` changes. */
  onQueueLevel(listener: (level: QueueLevel) => void): void;
}

/** The handle for sending messages to a group that this node has joined with `ProcessGroups.join`. */
export interface TotemGroup {
  /**
   * Multicasts a message, which consists of `header` followed by `payload`, to all members of the group, including this
   * node. The bytes are copied before the call returns.
   *
   * A message that has only a header is not fragmented if it fits into one packet. Such a message therefore cannot
   * straddle the end of the synchronization of services that follows a membership change.
   *
   * @param queue the send queue to use while services are synchronizing. With `current`, the default, the message is
   *   sent as part of the synchronization. With `normal`, the message waits until the synchronization has ended, behind
   *   the messages that were queued before it began.
   * @returns false if the send queue is full, in which case nothing is sent
   */
  multicast(header: ByteSpan, payload?: ByteSpan, queue?: "current" | "normal"): boolean;
}
