import type { ByteSpan } from "@corosync/codec";
import type { MembershipReason } from "./membership-reason.ts";

/** Identity of a ring: its representative's node id and a sequence that only grows. Compared as a pair. */
export interface RingId {
  readonly representative: number;
  /** The ring sequence, which is below 2^53. */
  readonly sequence: number;
}

/** A change of membership as the process-group layer reports it (spec totem section 9). */
export interface ConfigurationChange {
  readonly kind: "transitional" | "regular";
  /** Node ids, ascending. */
  readonly members: readonly number[];
  /**
   * Nodes that were in the previous configuration and are not in this one. Only the transitional change names
   * them.
   */
  readonly left: readonly number[];
  /** The nodes that are new. Only the regular change names them. */
  readonly joined: readonly number[];
  /** The ring being installed; both changes of a pair carry the same one. */
  readonly ringId: RingId;
  /** The reason for the change; both changes of a pair carry the same one. A ring within one process has none. */
  readonly reason?: MembershipReason;
}

/** This node's present proposal for the next ring (spec totem section 6). That ring may never be formed. */
export interface Proposal {
  /** The ids of the nodes that it would have, this one included. */
  readonly candidates: readonly number[];
  /** The ring's token timeout, in milliseconds. */
  readonly tokenTimeoutMs: number;
}

/** How full the queue towards the ring is (spec totem 14.6). */
export type QueueLevel = "low" | "good" | "high" | "critical";

/**
 * The level of a queue that is `usedPercent` full. Between the bands the previous level stands, so that
 * a queue at the edge of one does not make it flap (spec totem 14.6).
 */
export function nextQueueLevel(previous: QueueLevel, usedPercent: number): QueueLevel {
  if (usedPercent >= 75) return "critical";
  if (usedPercent < 30) return "low";
  if (usedPercent > 40 && usedPercent < 50) return "good";
  if (usedPercent > 60 && usedPercent < 70) return "high";
  return previous;
}

/** Gets the messages and changes of a group, in the one order that all nodes share. Calls are synchronous. */
export interface GroupReceiver {
  /** Receives a message of the group. `message` is valid only during the call. */
  deliver(nodeId: number, message: ByteSpan): void;
  /** Called twice when the ring changes: with the transitional configuration, then with the regular one. */
  configurationChanged?(change: ConfigurationChange): void;
  /** Called when an attempt to form a new ring begins, and whenever its candidates may have changed. */
  ringProposed?(proposal: Proposal): void;
}

/** The ring as the service layer uses it: named groups, configuration changes, the two send queues. */
export interface ProcessGroups {
  readonly nodeId: number;
  /** Largest message accepted by `multicast`, header and payload together, in bytes. */
  readonly maxMessageBytes: number;
  readonly queueLevel: QueueLevel;
  /** Joins a group. Group names are at most 65535 bytes; the daemon uses `a` and `sync`. */
  join(group: string, receiver: GroupReceiver): TotemGroup;
  /** Reports that the services have synchronized, which releases the messages queued before the change. */
  acknowledgeTransition(): void;
  /**
   * Runs `work` after each token that this node sends, until `work` returns true.
   * @returns a function that cancels it
   */
  afterToken(work: () => boolean): () => void;
  /**
   * Calls `done` with true when the messages delivered so far are safe: every member of the ring has them, and delivers
   * them before its next configuration change unless it crashes. If the ring ends first, `done` is called with false
   * before that change is reported. Callbacks run in the order of these calls, and never within one.
   */
  whenSafe(done: (isSafe: boolean) => void): void;
  /** Calls `listener` whenever `queueLevel` changes. */
  onQueueLevel(listener: (level: QueueLevel) => void): void;
}

/** Membership in a group of this node's process-group layer. */
export interface TotemGroup {
  /**
   * Multicasts a message to all members of the group, this node included. Returns false, and sends nothing,
   * when the queue is full. The bytes are copied before the call returns.
   * A message without a payload is split only if it exceeds a packet, so that it cannot straddle the end of a
   * synchronization.
   * @param queue `normal` makes the message wait for the end of a running synchronization, behind the messages from
   *   before it. By default it is sent as part of that synchronization.
   */
  multicast(header: ByteSpan, payload?: ByteSpan, queue?: "current" | "normal"): boolean;
}
