/**
 * Tells whether one state contains all commands of another, as a version vector does. Such a state has nothing to add
 * to a merge, and could only bring back what the other has changed since. An entry that runs a timer or `callerLeft`
 * counts as a command, except on a restored copy: there it only repeats what a newer state has done or will do, and
 * must not make an outdated copy look like one with news.
 *
 * The same holds for `membersChanged`. But it also runs on the initial state of a node that has crashed, which must not
 * be merged or pass for a state that has survived. So it begins a history only when all nodes are present.
 *
 * A history lists rounds in which commands were applied or states were merged. Its last entry describes the state
 * itself. An earlier one is kept only while an absent node may still hold a state that it describes.
 */
import type { History } from "./messages.ts";

/** Copies of one round have a prefix of its commands, so the one with more contains the other. */
export function contains(history: History, other: History): boolean {
  const last = other.at(-1);
  if (last === undefined) return true;
  return history.some(({ epochId, commands }) => epochId === last.epochId && commands >= last.commands);
}

/** Returns the history of the state that the members of a round make from these parts. */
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

/** All these nodes have accepted the state, so none of them holds an earlier one. */
export function dropEarlierStates(history: History, nodeIds: readonly number[]): History {
  const earlier = history
    .slice(0, -1)
    .map((entry) => ({ ...entry, nodeIds: entry.nodeIds.filter((nodeId) => !nodeIds.includes(nodeId)) }));
  return [...earlier.filter((entry) => entry.nodeIds.length > 0), ...history.slice(-1)];
}

export function noteCommand(history: History, epochId: string, nodeIds: number[]): void {
  const last = history.at(-1);
  if (last?.epochId === epochId) last.commands++;
  else history.push({ epochId, commands: 1, nodeIds });
}

function union(a: readonly number[], b: readonly number[]): number[] {
  return [...new Set([...a, ...b])];
}
