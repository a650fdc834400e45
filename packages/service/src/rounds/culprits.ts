/**
 * Remembers the timers and callbacks that have hung or killed this node's state machine.
 *
 * The problem: the node undoes such a function by restarting its process from the journal. A client's command is then
 * gone. But a timer is still due in the restored state, and `callerLeft` and `membersChanged` still have their cause, so
 * the same function would hang after every restart.
 *
 * The approach: the node names the function, a *culprit*, in its announcement. If the round continues from this node's
 * copy, the entry that starts the round drops the culprit's cause on all members. If another copy is chosen, its node
 * has either completed the function or names the same culprit.
 *
 * Example: a timer loops on nodes 1, 2 and 3. After `command_timeout` each node restarts its process, and announces the
 * timer. The next round cancels the timer, and serves.
 */

import type { ServiceHost } from "@corosync/engine";
import { isDeepStrictEqual } from "../node-library.ts";
import type { Culprit } from "../protocol/messages.ts";
import type { Suspect } from "../protocol/tasks.ts";

/**
 * The members of a round in which `membersChanged` has hung return one by one, and each return would call the function
 * again. So the function is not called until all of those members are back, but for at most this time.
 */
const MEMBERS_RETURN_MS = 60_000;

export class Culprits {
  list: Culprit[] = [];
  /** The timer or callback that was running when the process last died in one. */
  #suspected: Culprit | null = null;
  #cancelExpiry: (() => void) | null = null;

  /** @param expired called when `membersChanged` may run again, although some members have not returned */
  constructor(
    private readonly host: Pick<ServiceHost, "setTimer">,
    private readonly expired: () => void,
  ) {}

  /** Called when the state machine has failed in a function. Returns true if that function is now a culprit. */
  note({ activity, hasHung }: Suspect): boolean {
    if (activity.type === "command" || activity.type === "query") return false;
    // A process may die for reasons of its own, so it has to die in the same function twice.
    // The members of a call of `membersChanged` differ from round to round, as the nodes return one by one.
    const isAgain =
      activity.type === "membersChanged"
        ? this.#suspected?.type === activity.type
        : isDeepStrictEqual(activity, this.#suspected);
    const isCertain = hasHung || isAgain;
    this.#suspected = activity;
    if (!isCertain) return false;
    if (activity.type === "membersChanged") this.#forgetMembersChanged();
    this.list.push(activity);
    return true;
  }

  /**
   * Called when the start of a round is committed.
   *
   * @param dropped the culprits that the round's start entry has handled
   */
  roundStarted(dropped: readonly Culprit[], memberIds: readonly number[]): void {
    this.list = this.list.filter(
      (culprit) =>
        culprit.type === "membersChanged" &&
        dropped.some((other) => isDeepStrictEqual(culprit, other)) &&
        culprit.members.some(({ nodeId }) => !memberIds.includes(nodeId)),
    );
    if (this.list.length === 0) this.#forgetMembersChanged();
    else
      this.#cancelExpiry ??= this.host.setTimer(MEMBERS_RETURN_MS, () => {
        this.#forgetMembersChanged();
        this.expired();
      });
  }

  #forgetMembersChanged(): void {
    this.#cancelExpiry?.();
    this.#cancelExpiry = null;
    this.list = this.list.filter(({ type }) => type !== "membersChanged");
  }
}
