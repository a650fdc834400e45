import type { SyncCallbacks, SyncStart } from "@corosync/engine";
import type { MembershipReason, NodesReason } from "@corosync/virtual-synchrony";
import type { NodeListNotification } from "../protocol/events.ts";

/** The members as the service's own synchronizations show them (spec services-quorum-cmap-cfg 2.2). */
export class SyncView implements SyncCallbacks {
  /** The latest synchronization, complete or not; joined and left are relative to the last complete one. */
  change: NodeListNotification = {
    ringId: { representative: 0, sequence: 0 },
    members: [],
    joined: [],
    left: [],
    reason: null,
  };
  /** Why the rings since the last complete synchronization were formed. */
  #reason: MembershipReason | null = null;
  /** Members after the last complete synchronization. */
  #oldMembers: readonly number[] = [];

  /** @param started,completed called when a synchronization starts and when it completes */
  constructor(
    readonly started: (change: NodeListNotification) => void,
    readonly completed: (change: NodeListNotification) => void,
  ) {}

  /** Records why a ring was formed. A new reason for a node replaces the earlier one. */
  explain({ cause, left, joined }: MembershipReason): void {
    const before = this.#reason;
    this.#reason = {
      cause,
      left: [...filterReasons(before?.left ?? [], (id) => !isNamed(left, id)), ...left],
      joined: [...filterReasons(before?.joined ?? [], (id) => !isNamed(joined, id)), ...joined],
    };
  }

  /** A node that left and came back between two synchronizations has both left and joined. */
  init({ transitional, members, ringId }: SyncStart): void {
    const old = this.#oldMembers;
    const left = old.filter((nodeId) => !transitional.includes(nodeId) || !members.includes(nodeId));
    const joined = members.filter((nodeId) => !old.includes(nodeId) || left.includes(nodeId));
    const reason = this.#reason && {
      cause: this.#reason.cause,
      left: filterReasons(this.#reason.left, (id) => left.includes(id)),
      joined: filterReasons(this.#reason.joined, (id) => joined.includes(id)),
    };
    this.change = { ringId, members, joined, left, reason };
    this.started(this.change);
  }

  /** There is nothing to send to the others. */
  process(): boolean {
    return true;
  }

  activate(): void {
    this.#oldMembers = this.change.members;
    this.#reason = null;
    this.completed(this.change);
  }

  /** After an abort, changes are still relative to the last complete synchronization. */
  abort(): void {
    // There is nothing to undo, because the next `init` overwrites the state.
  }
}

function isNamed(reasons: readonly NodesReason<string>[], nodeId: number): boolean {
  return reasons.some(({ nodeIds }) => nodeIds.includes(nodeId));
}

/** Returns the reasons, restricted to the nodes that `includes` accepts. */
function filterReasons<Kind extends string>(
  reasons: readonly NodesReason<Kind>[],
  includes: (nodeId: number) => boolean,
): NodesReason<Kind>[] {
  return reasons
    .map((reason) => ({ ...reason, nodeIds: reason.nodeIds.filter(includes) }))
    .filter(({ nodeIds }) => nodeIds.length > 0);
}
