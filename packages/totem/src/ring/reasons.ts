import { invariantViolated } from "@corosync/support";
import type {
  CauseKind,
  JoinedKind,
  LeftKind,
  MembershipReason,
  NodesReason,
  Reason,
} from "@corosync/virtual-synchrony";
import { describeCause, describeLeft } from "@corosync/virtual-synchrony/internal";
import { isPathFault } from "../wire/merge-detect.ts";
import { formatRingId } from "../wire/ring-id-field.ts";
import type { Failure } from "./failure-detector.ts";
import { ascending } from "./node-set.ts";
import { pauseSinceTokenMs } from "./pause.ts";
import type { Separation } from "./policy/membership-policy.ts";
import { GatherReason, type RingCore } from "./ring-core.ts";
import { LONG_AGO } from "./times.ts";

/**
 * Explains a membership change from this node's own observations: why it started to form a new ring, and why each
 * node left or joined. The log and the clients get these reasons.
 */

/** Returns why this node is forming a new ring. @param by the node that caused it */
export function causeOf(core: RingCore, reason: GatherReason, by: number): Reason<CauseKind> {
  if (core.members.length === 0) return cause("started");
  const pausedMs = pauseSinceTokenMs(core);
  if (pausedMs !== null) return cause("paused", [], pausedMs);
  if (core.members.some((id) => core.ignores(id))) return separationCause(core);
  const silentMs = core.nowMs - core.rotation.lastReceivedMs;
  switch (reason) {
    case GatherReason.tokenLostInOperational: {
      const awaitedFrom = core.members.length === 1 ? [] : [predecessor(core)];
      return cause("tokenLost", awaitedFrom, silentMs);
    }
    case GatherReason.failedToReceive:
      return cause(core.gather.failedToReceive ? "failedToReceive" : "messageLost");
    case GatherReason.interfaceChange:
      return cause("interfaceChanged");
  }
  // For all other reasons, a packet of another node has ended the ring.
  if (core.gather.leavers.has(by)) return cause("shutDown", [by]);
  return core.members.includes(by) ? cause("joinReceived", [by], silentMs) : cause("foreignNode", [by]);
}

/** The cause when this node's failure detector has found failed nodes. */
export function failureCause(failures: readonly Failure[]): Reason<CauseKind> {
  const sorted = failures.toSorted((a, b) => a.nodeId - b.nodeId);
  const by = sorted.map(({ nodeId }) => nodeId);
  const evidence = sorted.map(({ kind }) => kind);
  const facts = { kind: "noAnswer", by, ms: 0, evidence } as const;
  return { ...facts, text: describeCause(facts) };
}

/** The cause when this node ignores a member. */
export function separationCause({ members, separations }: RingCore): Reason<CauseKind> {
  const quarantined = members.filter((id) => separations.get(id)?.kind === "quarantined");
  return cause("unstable", quarantined);
}

/** The cause when a new ring was explicitly requested. */
export const FORCED = cause("forced");

/** The cause when this machine was restored from a snapshot. */
export const RESTORED = cause("restored");

/** The cause when members have been removed from the member list. */
export function unlistedCause(ids: readonly number[]): Reason<CauseKind> {
  return cause("forced", ascending(ids));
}

function cause(kind: CauseKind, by: readonly number[] = [], ms = 0): Reason<CauseKind> {
  const facts = { kind, by, ms: Math.round(ms) };
  return { ...facts, text: describeCause(facts) };
}

/** The member that has the token before this node. */
function predecessor({ members, nodeId }: RingCore): number {
  return members.at(members.indexOf(nodeId) - 1) ?? invariantViolated("a ring has no members");
}

/** Returns why the members of the ring being installed differ from those of the last one. */
export function membershipReason(
  core: RingCore,
  left: readonly number[],
  joined: readonly number[],
): MembershipReason {
  return {
    cause: core.gather.cause ?? invariantViolated("a ring is installed without a cause"),
    left: groupByKind(left, (id) => whyLeft(core, id), describeLeft),
    joined: groupByKind(
      joined,
      (id) => howJoined(core, id),
      ({ kind, nodeIds }) => joinedText(core, kind, nodeIds),
    ),
  };
}

type Finding<Kind extends string> = Omit<Reason<Kind>, "text">;

/** Groups nodes by the kind of reason, because in a large cluster many leave at once. */
function groupByKind<Kind extends string>(
  ids: readonly number[],
  find: (id: number) => Finding<Kind>,
  describe: (group: Omit<NodesReason<Kind>, "text">) => string,
): NodesReason<Kind>[] {
  const groups = new Map<Kind, Omit<NodesReason<Kind>, "text">>();
  for (const id of ids) {
    const { kind, by, ms } = find(id);
    const group = groups.get(kind) ?? { nodeIds: [], by: [], ms };
    const involved = new Set([...group.by, ...by]);
    groups.set(kind, {
      kind,
      nodeIds: [...group.nodeIds, id],
      by: ascending([...involved]),
      ms: Math.round(Math.min(ms, group.ms)),
    });
  }
  return [...groups.values()].map((group) => ({ ...group, text: describe(group) }));
}

/**
 * Returns the best explanation of why a member is not in the new ring. What is known for certain comes first, such as
 * a leave message or a quarantine. What is inferred from silence comes last.
 */
function whyLeft(core: RingCore, id: number): Finding<LeftKind> {
  const { gather, config, nowMs, newMembers, policy } = core;
  const because = (kind: LeftKind, by: readonly number[] = [], ms = 0) => ({ kind, by, ms });
  if (newMembers.includes(id)) return because("otherRing", [], nowMs - gather.lastTokenMs);
  if (gather.leavers.has(id)) return because("shutDown");
  const peer = policy.observe(id);
  if (!peer.isListed) return because("unlisted");
  // A node that forms a ring of its own ignores every peer, which does not explain why a particular peer was lost.
  const isAlone = core.separations.get(id)?.kind === "alone";
  const separations = isAlone ? new Map<number, Separation>() : core.separations;
  // If this node is the one in quarantine, that explains the loss of every member, even of those that have not said so.
  const separation =
    separations.get(id) ?? [...separations.values()].find(({ kind }) => kind === "quarantinedBy");
  if (separation?.harm === "partition") return because("partialPartition");
  if (separation?.kind === "split") return because("unreliablePath");
  if (separation !== undefined)
    return because(
      separation.kind === "quarantined" ? "quarantined" : "thisNodeQuarantined",
      [],
      config.quarantineMs,
    );
  const detected = core.detector.status(nowMs);
  const evidence = detected.evidence.get(id);
  if (evidence !== undefined) return because(evidence);
  if (core.environment.isOneWay?.(id) === true) return because("oneWayLink");
  if (peer.latestJoin?.failed.includes(id)) return because("failedToReceive");
  if (gather.cause?.kind === "failedToReceive" || gather.cause === RESTORED) return because("leftBehind");
  // A token shows that all members were alive; a join or similar packet shows it for its sender only.
  const heardMs = Math.max(gather.lastTokenMs, peer.heardMs);
  // Count only from the start of GATHER, because nobody sends joins in COMMIT or RECOVERY.
  const missedMs = nowMs - Math.max(gather.enteredMs, heardMs);
  const isSilent = missedMs > config.consensusMs / 2 || detected.silent.includes(id);
  if (peer.heardMs === LONG_AGO || peer.verdict === "unheard" || isSilent)
    return because("silent", [], nowMs - heardMs);
  if (!peer.hearsThisNode || peer.verdict === "oneWay") return because("oneWayLink");
  const separated = newMembers.filter(
    (member) => isPathFault(policy.observe(member).report.get(id)) || isPathFault(peer.report.get(member)),
  );
  return because("partialPartition", separated);
}

function howJoined(core: RingCore, id: number): Finding<JoinedKind> {
  return { kind: id === core.nodeId ? "started" : "merged", by: [], ms: 0 };
}

function joinedText({ newMembers, recovery }: RingCore, kind: JoinedKind, ids: readonly number[]): string {
  if (kind === "started") return "started";
  const oldRings = ids.map((id) => recovery.memberRings[newMembers.indexOf(id)]!);
  const rings = new Set(oldRings.map(formatRingId));
  return rings.size === 1 ? `came from ring ${[...rings][0]}` : "came from other rings";
}

function nodes(ids: readonly number[]): string {
  return ids.map((id) => `node ${id}`).join(", ");
}

/** The reason as a line of the log. */
export function reasonLine({ cause, left, joined }: MembershipReason): string {
  const who = (reasons: readonly NodesReason<string>[], label: string) =>
    reasons.map(({ nodeIds, text }) => `; ${label}: ${nodes(nodeIds)} (${text})`).join("");
  return `The ring was formed because ${cause.text}${who(left, "left")}${who(joined, "joined")}.`;
}
