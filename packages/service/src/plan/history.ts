/**
 * Tracks which commands a state contains, much as a version vector does.
 *
 * The problem: when partitions of a service without `requireQuorum` reconnect, their states are merged. But a state
 * whose commands are all contained in another state has nothing to add. Merging it could only bring back data that the
 * other state has changed or deleted since.
 *
 * The approach: each copy carries a history, which lists the rounds in which commands were applied or states were
 * merged, with the number of commands in each round. The last entry identifies the state itself. An earlier entry is
 * kept only while an absent node may still hold the state that the entry describes. One state contains another if its
 * history covers the other's last entry.
 *
 * Example: nodes 1, 2 and 3 apply 5 commands in round A, and then node 3 is cut off. Nodes 1 and 2 apply 2 commands in
 * round B, so their history is [A: 5, B: 2]. Node 3 applies none, so its history is still [A: 5]. When node 3 returns,
 * its state is left out and `merge` is not called, unless node 3 still has callers (see plan.ts). Had node 3 applied a
 * command in its own round C, neither history would contain the other, and the two states would be merged.
 *
 * Besides the commands of clients, the following count as commands:
 *
 * - An entry that runs a timer, `callerLeft` or `membersChanged`, unless the copy has just been restored from disk. On
 *   a restored copy, such an entry only repeats what a newer state has done or will do, and must not make an outdated
 *   copy look as if it had new changes.
 * - For `membersChanged` there is a further condition: it begins an empty history only when all nodes are present. The
 *   function also runs on the initial state of a node that has crashed, and that state must not be merged or mistaken
 *   for a state that has survived.
 */
import type { History } from "../protocol/messages.ts";

/**
 * Returns true if the state with `history` contains all commands of the state with the history `other`. Every copy of a
 * round has applied a prefix of that round's commands, so the copy with the higher count contains the copy with the
 * lower count.
 */
export function contains(history: History, other: History): boolean {
  const last = other.at(-1);
  if (last === undefined) return true;
  return history.some(({ epochId, commands }) => epochId === last.epochId && commands >= last.commands);
}

/**
 * Returns the history of the state that a round builds from `parts`. If there are several parts, an entry for the merge
 * is added.
 *
 * @param epochId the id of the new round's epoch
 * @param nodeIds the members of the new round
 */
export function joinHistories(parts: readonly History[], epochId: string, nodeIds: number[]): History {
  const byEpoch = new Map<string, History[number]>();
  for (const entry of parts.flat()) {
    const known = byEpoch.get(entry.epochId) ?? entry;
    const commands = Math.max(known.commands, entry.commands);
    byEpoch.set(entry.epochId, { ...entry, commands, nodeIds: union(known.nodeIds, entry.nodeIds) });
  }
  const history = [...byEpoch.values()];
  if (parts.length > 1) history.push({ epochId, commands: 0, nodeIds });
  const last = history.at(-1);
  if (last !== undefined) last.nodeIds = union(last.nodeIds, nodeIds);
  return history;
}

/**
 * Returns the history without the earlier entries that no node needs any more. The nodes in `nodeIds` have accepted the
 * current state, so they no longer hold an earlier state.
 */
export function dropEarlierStates(history: History, nodeIds: readonly number[]): History {
  const earlier = history
    .slice(0, -1)
    .map((entry) => ({ ...entry, nodeIds: entry.nodeIds.filter((nodeId) => !nodeIds.includes(nodeId)) }));
  return [...earlier.filter((entry) => entry.nodeIds.length > 0), ...history.slice(-1)];
}

/** Counts one more command in the round `epochId`, whose members are `nodeIds`. Changes `history` in place. */
export function noteCommand(history: History, epochId: string, nodeIds: number[]): void {
  const last = history.at(-1);
  if (last?.epochId === epochId) last.commands++;
  else history.push({ epochId, commands: 1, nodeIds });
}

function union(a: readonly number[], b: readonly number[]): number[] {
  return [...new Set([...a, ...b])];
}
