import { namesAllNodes } from "@corosync/engine/internal";
import { invariantViolated } from "@corosync/support";
import { offsetOf } from "../plan/agreed-time.ts";
import { dropEarlierStates, noteCommand } from "../plan/history.ts";
import type { Plan } from "../plan/plan.ts";
import type { Member } from "../protocol/caller.ts";
import type { Entry } from "../protocol/entry.ts";
import type { Copy } from "../protocol/messages.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import type { Effects } from "../protocol/tasks.ts";

/** Keeps the description of this node's copy up to date while a round is serving. The next round compares these. */
export class CopyUpdater {
  /** True if every node of the cluster is a member of this round, so that no node can have a different state. */
  readonly #hasAllNodes: boolean;
  /** The length of the history at the start of the round, or null once all members have stored the round's state. */
  #earlierHistoryLength: number | null;

  constructor(
    private readonly copy: Copy,
    private readonly round: Pick<RoundContext, "members">,
    { voters }: Pick<Plan, "voters">,
  ) {
    this.#hasAllNodes = namesAllNodes(voters) && voters.every(({ nodeId }) => round.members.has(nodeId));
    this.#earlierHistoryLength = copy.history.length;
  }

  /** Called after the entry at `position` has been applied. */
  noteApplied(entry: Entry, position: number, effects: Effects): void {
    const { copy } = this;
    if (position !== copy.applied + 1)
      invariantViolated(`entry ${position} is applied after entry ${copy.applied}`);
    copy.applied = position;
    const monotonicMs = Math.max(copy.timeMs - offsetOf(copy), entry.nowMs);
    if (entry.type === "tick" && entry.offsetMs !== undefined) copy.offsetMs = entry.offsetMs;
    copy.timeMs = monotonicMs + offsetOf(copy);
    if (entry.type === "command") {
      copy.isRestored = false;
      copy.isOutdated = false;
    }
    if (effects.hasRunMembersChanged || effects.nextTimerMs !== undefined) copy.hasTimers = true;
    if (entry.type === "command" || this.#countsAsCommand(effects))
      noteCommand(copy.history, copy.epoch.id, copy.members);
  }

  noteLastCommand({ nodeId, incarnation }: Member, number: number): void {
    const { lastCommands } = this.copy;
    const last = { nodeId, incarnation, number };
    const index = lastCommands.findIndex((command) => command.nodeId === nodeId);
    if (index === -1) lastCommands.push(last);
    else lastCommands[index] = last;
  }

  /**
   * Drops the members' earlier states from the history, once no member can return to such a state by a crash.
   *
   * @param storedCount the number of members that have the round's state on disk
   */
  trimHistory(storedCount: number): void {
    if (this.#earlierHistoryLength === null || storedCount < this.round.members.size) return;
    const { history, members } = this.copy;
    history.unshift(...dropEarlierStates(history.splice(0, this.#earlierHistoryLength), members));
    this.#earlierHistoryLength = null;
  }

  /**
   * Returns true if an entry that is not a client's command must still be counted as a command in the copy's history,
   * because it ran a timer or callback. history.ts explains the rules.
   */
  #countsAsCommand({ hasRunCallback, hasRunMembersChanged }: Effects): boolean {
    if (this.copy.isRestored) return false;
    if (hasRunCallback) return true;
    return hasRunMembersChanged === true && (this.copy.history.length > 0 || this.#hasAllNodes);
  }
}
