import type { Disconnected, Reconnected, RingId } from "@corosync/engine";
import type { ProcessAddress } from "../protocol/address-entry.ts";
import { REASON } from "../protocol/message-ids.ts";

/**
 * Why a process joined or left a group:
 *
 * - `join`, `leave`: the process asked to join or leave.
 * - `nodeUp`, `nodeDown`: the process's node joined or left the ring.
 * - `procDown`: the process died, or closed its connection without leaving.
 * - `"undefined"` (the string): the daemon gave no known reason.
 */
export type ChangeReason = keyof typeof REASON;

/** A member of a process group, identified by the id of its node and its process id. */
export interface CpgMember {
  readonly nodeId: number;
  readonly pid: number;
}

/** A process that has joined or left a group, with the reason. */
export interface CpgChange extends CpgMember {
  readonly reason: ChangeReason;
}

/** A message that a member multicast to the group. `nodeId` and `pid` identify the sender. */
export interface CpgMessage {
  readonly type: "message";
  readonly nodeId: number;
  readonly pid: number;
  readonly data: Uint8Array;
}

/**
 * An event that is delivered in place of a message that this process missed. `nodeId` and `pid` identify the sender.
 *
 * A message of about 1 MiB or more is sent in fragments. This process misses such a message if the first fragment was
 * sent before the sender and this process were in the group together. Other members do receive the message.
 *
 * This process stays in the group. If the members keep shared state, ask the other members to send that state again.
 */
export interface CpgMissed extends CpgMember {
  readonly type: "missed";
}

/**
 * An event that reports that processes joined or left the group. `members` is the complete new member list, sorted by
 * node id and pid.
 */
export interface CpgMembership {
  readonly type: "membership";
  readonly members: readonly CpgMember[];
  readonly left: readonly CpgChange[];
  readonly joined: readonly CpgChange[];
}

/**
 * An event that reports the ring, which is the set of nodes that are currently in contact. The event is sent whenever a
 * new ring forms, and by default also once after this process's join. `members` lists the ids of all nodes in the ring,
 * including nodes that have no process in the group.
 */
export interface CpgConfiguration {
  readonly type: "configuration";
  readonly ringId: RingId;
  readonly members: readonly number[];
}

/**
 * An event of a process group. Every member receives the `message`, `membership` and `configuration` events in the same
 * order.
 *
 * If the client was connected with the option `reconnect`, `disconnected` and `reconnected` mark a period in which the
 * local daemon was unavailable. During that period this process is not a member, and misses the group's events.
 */
export type CpgEvent = CpgMessage | CpgMissed | CpgMembership | CpgConfiguration | Disconnected | Reconnected;

const REASON_NAMES = new Map<number, ChangeReason>(
  Object.entries(REASON).map(([name, number]) => [number, name as ChangeReason]),
);

export function changeOf({ nodeId, pid, reason }: ProcessAddress): CpgChange {
  return { nodeId, pid, reason: REASON_NAMES.get(reason) ?? "undefined" };
}
