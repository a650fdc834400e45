/** What `membersChanged` has told a state, and what it has yet to be told. */
import type { Member } from "./caller.ts";
import type { MembersChange } from "./definition.ts";

/** The two lists differ only between a merge and the next call, because each part was told of other members. */
export interface KnownMembers {
  readonly toSomePart: readonly Member[];
  readonly toAllParts: readonly Member[];
}

const NONE: KnownMembers = { toSomePart: [], toAllParts: [] };

/** Returns what corrects the view of every part, or null if all know exactly these members. */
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
