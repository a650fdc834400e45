/**
 * Tracks which members have been reported to a state through `membersChanged`, and computes the next change to report.
 *
 * A merge makes this harder, because each part was told about different members. The merged state therefore keeps both
 * the union and the intersection of the parts' lists. A member counts as joined unless all parts knew it, and an absent
 * node counts as left if any part knew it.
 *
 * Example: one part knows nodes 1 and 2, and the other knows nodes 3 and 4. If nodes 1, 2 and 3 merge these parts,
 * `membersChanged` gets `joined: [1, 2, 3]` and `left: [4]`.
 */

import type { MembersChange } from "../definition/definition.ts";
import type { Member } from "../protocol/caller.ts";

/**
 * The members that `membersChanged` has reported to a state. `toSomePart` is the union and `toAllParts` the
 * intersection over the merged parts. The two lists differ only between a merge and the next call of `membersChanged`.
 */
export interface KnownMembers {
  readonly toSomePart: readonly Member[];
  readonly toAllParts: readonly Member[];
}

const NONE: KnownMembers = { toSomePart: [], toAllParts: [] };

/**
 * Returns the change to pass to `membersChanged` so that every merged part learns the current `members`. Returns null
 * if all parts already know exactly these members.
 */
export function changeOf(known: KnownMembers | undefined, members: readonly Member[]): MembersChange | null {
  const { toSomePart, toAllParts } = known ?? NONE;
  const joined = idsOf(members.filter((member) => !includes(toAllParts, member)));
  const left = idsOf(toSomePart.filter((member) => !includes(members, member)));
  return joined.length + left.length === 0 ? null : { joined, left };
}

export function mergeKnownMembers(one = NONE, other = NONE): KnownMembers {
  return {
    toSomePart: [...one.toSomePart, ...other.toSomePart.filter((each) => !includes(one.toSomePart, each))],
    toAllParts: one.toAllParts.filter((each) => includes(other.toAllParts, each)),
  };
}

function includes(members: readonly Member[], { nodeId, incarnation }: Member): boolean {
  return members.some((member) => member.nodeId === nodeId && member.incarnation === incarnation);
}

function idsOf(members: readonly Member[]): number[] {
  return [...new Set(members.map(({ nodeId }) => nodeId))].sort((a, b) => a - b);
}
