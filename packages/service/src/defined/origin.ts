/**
 * Keeps the states of different clusters apart when a host moves from one to the other. Their epochs cannot be compared.
 *
 * The *origin* of a state is the id of the epoch in which a cluster took it for its own, like etcd's cluster id. Every
 * later copy and record has it too. A cluster's name or key would not do, because they can change or be shared.
 *
 * A state without an origin is taken to belong to any cluster. So nodes that merely started apart must have none, and no
 * round may give a second one while a node still knows the first; see `mayGiveOrigin`. Only a forced start cannot know
 * that. Its state names the nodes that were absent, and prevails over the older states that they bring.
 */
import type { ServiceOutline } from "./definition.ts";
import type { Announcement, Copy, Epoch, Voters } from "./messages.ts";
import { describeNodes, isMajority, leadOf } from "./voters.ts";

type Witness = Pick<Announcement, "copy" | "record" | "saved" | "voters" | "knowsOrigins"> & {
  readonly nodeId: number;
};
/** The members that have one origin. */
type Side = readonly Witness[];

export type OriginVerdict =
  | { readonly type: "agreed"; readonly origin: string | undefined }
  /** These members put their files aside, and ask for another round. */
  | { readonly type: "foreign"; readonly nodeIds: readonly number[] }
  | { readonly type: "exclude"; readonly nodeIds: readonly number[]; readonly reason: string }
  | { readonly type: "wait"; readonly reason: string; readonly isInactive: false };

export function judgeOrigins(outline: ServiceOutline, members: readonly Witness[]): OriginVerdict {
  const byOrigin = new Map<string, Witness[]>();
  for (const member of members) {
    const origin = originOf(member);
    if (origin !== undefined) byOrigin.set(origin, [...(byOrigin.get(origin) ?? []), member]);
  }
  const sides = [...byOrigin.values()];
  if (sides.length <= 1) return { type: "agreed", origin: [...byOrigin.keys()][0] };
  // A tie is not broken by node ids, which say nothing about who has moved.
  const winner =
    sides.find((side) => members.every(({ voters }) => leadOf(voters, idsOf(side)) > 0)) ??
    sides.find((side) => side.some((member) => wasForcedWithout(member, othersThan(side, sides)))) ??
    onlyUsedSide(members, sides);
  // Without `requireQuorum`, states that have never been on a disk have not moved, and are merged like any others.
  if (!outline.requireQuorum && members.every(({ saved }) => saved?.copy.origin === undefined))
    return { type: "agreed", origin: winner?.map(originOf)[0] };

  const strangers = othersThan(winner, sides);
  if (winner === undefined || !mayDisplace(winner, strangers)) {
    const names = sides.map((side) => describeNodes(idsOf(side))).join("; ");
    const reason = `It waits, because these nodes have the states of different clusters: ${names}. Start any absent nodes, so that a majority can decide. Or choose one state, and ${discardAdvice(outline, "each node that has another")}`;
    return { type: "wait", reason, isInactive: false };
  }
  const running = strangers.filter(hasUnsavedCommands);
  if (running.length === 0) return { type: "foreign", nodeIds: idsOf(strangers) };
  const nodes = describeNodes(idsOf(running));
  const reason = `The state on ${nodes} belongs to another cluster than that on ${describeNodes(idsOf(winner))}. To continue with the latter, ${discardAdvice(outline, nodes)}`;
  return { type: "exclude", nodeIds: idsOf(running), reason };
}

/** A round that is about to serve. */
interface ServingRound {
  readonly outline: ServiceOutline;
  readonly members: readonly Witness[];
  readonly voters: Voters;
  readonly absent: readonly number[];
  readonly epoch: Epoch;
  /** The copy from which it starts. Undefined for the initial state. */
  readonly base: Copy | undefined;
}

/** Returns the fields that tie a round's state to its cluster. @param agreed the origin of its members, if any has one */
export function tieToCluster(
  round: ServingRound,
  agreed: string | undefined,
): Pick<Copy, "origin" | "forcedStart"> {
  if (agreed === undefined && !mayGiveOrigin(round)) return {};
  const origin = agreed ?? round.epoch.id;
  const start =
    agreed === undefined ? { sequence: round.epoch.sequence, absent: round.absent } : round.base?.forcedStart;
  if (start === undefined) return { origin };
  const absent = start.absent.filter((nodeId) => !idsOf(round.members).includes(nodeId));
  return absent.length > 0 ? { origin, forcedStart: { ...start, absent } } : { origin };
}

/**
 * A minority must not give an origin, because the nodes without the service may keep its files from an earlier time. Nor
 * must a round with an earlier build, which does not report the origin of its files.
 */
function mayGiveOrigin({ outline, members, voters, absent, base }: ServingRound): boolean {
  if (!members.every(({ knowsOrigins }) => knowsOrigins)) return false;
  if (absent.length === 0) return leadOf(voters, idsOf(members)) > 0;
  const isForcedStart = outline.requireQuorum && base === undefined;
  return isForcedStart && isMajority(voters, idsOf(members));
}

/** Several hosts that move in at once can be a majority. They must not displace a state that is more in use than theirs. */
function mayDisplace(winner: Side, strangers: Side): boolean {
  const isInUse = (member: Witness) => hasUnsavedCommands(member) || member.copy?.forcedStart !== undefined;
  if (strangers.some(hasUnsavedCommands)) return winner.some(isInUse);
  const hasSavedCommands = ({ saved }: Witness) => saved !== undefined && saved.copy.history.length > 0;
  return !winner.every(isUnused) || !strangers.some(hasSavedCommands);
}

/** Whether these nodes were left out of the forced start of a member's state, and have not been in use since. */
function wasForcedWithout(member: Witness, others: Side): boolean {
  const start = newestCopy(member)?.forcedStart;
  if (start === undefined || others.some(hasUnsavedCommands)) return false;
  return others.every(
    ({ nodeId, record }) =>
      start.absent.includes(nodeId) && record !== null && record.epoch.sequence < start.sequence,
  );
}

/** If all nodes are present, a side that has never run a command has nothing to lose. */
function onlyUsedSide(members: readonly Witness[], sides: readonly Side[]): Side | undefined {
  const present = idsOf(members);
  if (!members.every(({ voters }) => voters.every(({ nodeId }) => present.includes(nodeId))))
    return undefined;
  const used = sides.filter((side) => !side.every(isUnused));
  return used.length > 1 ? undefined : (used[0] ?? sides[0]);
}

function othersThan(side: Side | undefined, sides: readonly Side[]): Side {
  return sides.filter((other) => other !== side).flat();
}

/** Returns undefined if the node has lost the state with which it served last. */
function newestCopy({ copy, record, saved }: Witness): Copy | undefined {
  return copy ?? (saved?.copy.epoch.id === record?.epoch.id ? saved?.copy : undefined);
}

function isUnused(member: Witness): boolean {
  const newest = newestCopy(member);
  // A state that was begun anew after a crash does not show what the one before had.
  return newest?.history.length === 0 && newest.loss === null && newest.lostCopies.length === 0;
}

function originOf({ copy, record, saved }: Witness): string | undefined {
  return copy?.origin ?? record?.origin ?? saved?.copy.origin;
}

function hasUnsavedCommands({ copy }: Witness): boolean {
  return copy !== null && !copy.isRestored && copy.history.length > 0;
}

function discardAdvice({ name }: ServiceOutline, nodes: string): string {
  return `stop ${nodes}, move the files service_${name}_* out of its state directory, and start it again.`;
}

function idsOf(members: readonly Witness[]): number[] {
  return members.map(({ nodeId }) => nodeId);
}
