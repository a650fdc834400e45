/**
 * Keeps the states of different clusters apart when a host moves from one to the other. Their epochs cannot be compared.
 *
 * The *origin* of a state is the id of the epoch in which a cluster took it for its own, like etcd's cluster id. Every
 * later copy and record has it too. A cluster's name or key would not do, because they can change or be shared.
 *
 * An origin is given only in a round that has all nodes, or that creates the one state of a service with `requireQuorum`.
 * So nodes that merely started apart have none yet, and no round gives a second one while a node still knows the first.
 * A state without an origin is taken to belong to any cluster.
 */
import type { ServiceOutline } from "./definition.ts";
import type { Announcement } from "./messages.ts";
import { describeNodes, leadOf } from "./voters.ts";

type Witness = Pick<Announcement, "copy" | "record" | "saved" | "voters"> & { readonly nodeId: number };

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
  // Without `requireQuorum`, states that have never been on a disk have not moved, and are merged like any others.
  const mayHaveMoved = outline.requireQuorum || members.some(({ saved }) => saved?.copy.origin !== undefined);
  if (sides.length <= 1 || !mayHaveMoved) return { type: "agreed", origin: [...byOrigin.keys()][0] };

  // A tie is not broken by node ids, which say nothing about who has moved.
  const majority = sides.find((side) => members.every(({ voters }) => leadOf(voters, idsOf(side)) > 0));
  const strangers = sides.filter((side) => side !== majority).flat();
  const running = strangers.filter(hasUnsavedCommands);
  // Several hosts that move in at once can be a majority. They must not displace a state that is in use.
  if (majority === undefined || (running.length > 0 && !majority.some(hasUnsavedCommands))) {
    const names = sides.map((side) => describeNodes(idsOf(side))).join("; ");
    const reason = `It waits, because these nodes have the states of different clusters: ${names}. Start any absent nodes, so that a majority can decide. Or choose one state, and ${discardAdvice(outline, "each node that has another")}`;
    return { type: "wait", reason, isInactive: false };
  }
  if (running.length === 0) return { type: "foreign", nodeIds: idsOf(strangers) };
  const nodes = describeNodes(idsOf(running));
  const reason = `The state on ${nodes} belongs to another cluster than that on ${describeNodes(idsOf(majority))}. To continue with the latter, ${discardAdvice(outline, nodes)}`;
  return { type: "exclude", nodeIds: idsOf(running), reason };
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
