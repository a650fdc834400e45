import { signedId } from "./voter-record.ts";

/** Kinds of tie breakers; the numbers are those of `runtime.votequorum.atb_type`. */
export const TIE_BREAKER = { none: 0, lowest: 1, highest: 2, list: 3 } as const;

/** Which half of a cluster is quorate when it splits in two. */
export interface TieBreaker {
  readonly type: (typeof TIE_BREAKER)[keyof typeof TIE_BREAKER];
  /** Node ids for `list`, the most important first. */
  readonly nodeIds: readonly number[];
}

/** Neither half is quorate. */
export const NO_TIE_BREAKER: TieBreaker = { type: TIE_BREAKER.none, nodeIds: [] };

/**
 * Parses `quorum.auto_tie_breaker_node`: `lowest`, `highest`, or node ids separated by spaces, up to the first word
 * that is not a number. Returns null for anything else.
 */
export function parseTieBreakerNode(text: string): TieBreaker | null {
  if (text === "lowest") return { type: TIE_BREAKER.lowest, nodeIds: [] };
  if (text === "highest") return { type: TIE_BREAKER.highest, nodeIds: [] };
  const nodeIds: number[] = [];
  const number = /[ \t\n\v\f\r]*([+-]?\d+)/y;
  for (let match = number.exec(text); match !== null; match = number.exec(text)) {
    const nodeId = Number(BigInt.asUintN(32, BigInt(match[1]!.replace("+", ""))));
    if (nodeId === 0) break;
    nodeIds.push(nodeId);
  }
  return nodeIds.length === 0 ? null : { type: TIE_BREAKER.list, nodeIds };
}

/** The facts from which a tie breaker decides. */
export interface Split {
  /** Ids of nodes in the state member. */
  readonly memberIds: readonly number[];
  /** Members of this ring and of the one before. */
  readonly ring: readonly number[];
  readonly previousRing: readonly number[];
  /** The lowest and highest member ids, signed, when there were last enough votes; -1 if there never were. */
  readonly lowestId: number;
  readonly highestId: number;
}

/** A split with its votes. */
interface Tie extends Split {
  readonly votes: number;
  readonly expectedVotes: number;
  readonly quorum: number;
  /** The votes of the members of the previous ring that are not in this one; null to ignore them, as C does. */
  readonly votesGone: number | null;
}

/** Whether a ring without enough votes is quorate by a node's own count, because it is the half with the tie breaker. */
export function winsTie(tieBreaker: TieBreaker, tie: Tie): boolean {
  const { votes, expectedVotes, quorum, votesGone, ring, previousRing } = tie;
  if (votes !== expectedVotes >>> 1) return false;
  // The other half might have enough votes.
  if (previousRing.length - ring.length >= quorum) return false;
  if (votesGone !== null && votesGone >= quorum) return false;
  return hasTieBreaker(tieBreaker, tie);
}

/** Whether the tie breaker is in this half, as far as can be known (spec services-quorum-cmap-cfg 3.5). */
export function hasTieBreaker({ type, nodeIds }: TieBreaker, split: Split): boolean {
  if (type === TIE_BREAKER.none) return false;
  if (type === TIE_BREAKER.lowest) return includesSigned(split.memberIds, split.lowestId);
  if (type === TIE_BREAKER.highest) return includesSigned(split.memberIds, split.highestId);
  const first = nodeIds.findIndex((nodeId) => split.ring.includes(nodeId));
  if (first === -1) return false;
  // A node that comes earlier in the list and was here a moment ago may be in the other half.
  return !nodeIds.slice(0, first).some((nodeId) => split.previousRing.includes(nodeId));
}

/** Whether `nodeIds` contains an id that is given as a signed number. */
export function includesSigned(nodeIds: readonly number[], signed: number): boolean {
  return nodeIds.some((nodeId) => signedId(nodeId) === signed);
}
