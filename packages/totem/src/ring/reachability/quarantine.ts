/**
 * Keeps an unstable node from stopping the healthy majority (spec totem 6.8). Totem excludes a node only if it stays
 * silent for its timeouts, and admits it again as soon as it is heard. A node that is half dead therefore stalls ring
 * after ring. The remedy is to *ignore* its ring packets, so that to Totem it is simply dead:
 *
 * 1. Each node *accuses* the nodes that it blames for too much harm (`Blame`).
 * 2. From the accusations of all, each node chooses the nodes that it *opposes* (`chooseOpposed`).
 * 3. A node is *quarantined* while its opponents are a majority, and would be quorate by themselves.
 *
 * This is safe, because ignoring a node is the same as losing its packets, which Totem must tolerate anyway. Only the
 * first step has a memory. The others are computed anew from opinions that expire, so a quarantine ends with the last
 * accusation, and at once when an opponent fails that was needed for quorum.
 */

import { invariantViolated } from "@corosync/codec";
import type { Join } from "../../wire/join.ts";
import type { Harm, Opinion, Opinions } from "../../wire/stability-probe.ts";
import { without } from "../node-set.ts";
import { Blame } from "./blame.ts";
import { rateInstability } from "./instability.ts";
import { chooseOpposed, type Findings, isComplaint } from "./opposition.ts";
import type { Observation } from "./peer.ts";
import { BAD_PATH_MISSES, PROBES_KEPT } from "./probe-history.ts";
import { isMajority, type Situation } from "./situation.ts";
import { Withdrawal } from "./withdrawal.ts";

/**
 * Why this node ignores another one:
 *
 * - `quarantined`: the majority keeps that node out;
 * - `quarantinedBy`: that node belongs to a majority that keeps this node out;
 * - `withdrawn`: this node keeps itself out of a ring with C members;
 * - `split`: the ring has stalled, and this node does not reach a majority reliably.
 */
export interface Separation {
  readonly kind: "quarantined" | "quarantinedBy" | "withdrawn" | "split";
  /** The harm that the node which is kept out has done. */
  readonly harm: Harm;
}

/** The part of a failover for which a ring must lack quorum before a partition counts as harm. Rings may still merge. */
const INQUORATE_PART = 1 / 4;

/** What a pardon changes in an opinion. The misses are measurements, and remain. */
const PARDONED = { isSuspect: false, accusation: null, isOpposed: false, quarantine: null, isIgnored: false };

export class Quarantine {
  readonly blame: Blame;
  readonly withdrawal: Withdrawal;
  readonly #nodeId: number;
  readonly #observe: (nodeId: number) => Observation;
  /** The latest opinions of other nodes, and when they arrived. */
  readonly #received = new Map<number, { readonly opinions: Opinions; readonly atMs: number }>();
  #opinions: Opinions = new Map();
  /** The ratings that follow from all these opinions, or null until they are needed. */
  #instability: ReadonlyMap<number, number> | null = null;
  #separations: ReadonlyMap<number, Separation> = new Map();
  /** Since when this node's rings have lacked quorum, or null. */
  #inquorateSinceMs: number | null = null;

  /** @param observe what `Reachability` knows about a node */
  constructor(nodeId: number, observe: (nodeId: number) => Observation) {
    this.#nodeId = nodeId;
    this.#observe = observe;
    this.blame = new Blame(nodeId);
    this.withdrawal = new Withdrawal(nodeId, this.blame);
  }

  /** The nodes that this one ignores, as of the last decision. */
  get separations(): ReadonlyMap<number, Separation> {
    return this.#separations;
  }

  /** What this node tells the others, as of the last decision. */
  get opinions(): Opinions {
    return this.#opinions;
  }

  /** How unstable a node is, as `rateInstability` finds from the latest opinions. It is 0 for a stable one. */
  instabilityOf(nodeId: number, peers: readonly number[]): number {
    // A flapping node has no misses between two outages, and must not then outrank the nodes that exclude it.
    if (this.#isQuarantined(nodeId)) return PROBES_KEPT;
    if (this.#instability === null) {
      const received = new Map([...this.#received].map(([author, { opinions }]) => [author, opinions]));
      this.#instability = rateInstability(
        [this.#nodeId, ...peers],
        received.set(this.#nodeId, this.#opinions),
      );
    }
    return this.#instability.get(nodeId) ?? 0;
  }

  /** Whether either of two nodes says that the other misses many of its probes. */
  isBadPath(one: number, other: number): boolean {
    const missesOf = (author: number, id: number) =>
      (author === this.#nodeId ? this.#opinions.get(id) : this.#opinionOf(author, id))?.misses ?? 0;
    return Math.max(missesOf(one, other), missesOf(other, one)) >= BAD_PATH_MISSES;
  }

  /** Whether a node has recently said that it ignores this one, so that it would not answer a join. */
  isIgnoredBy(nodeId: number, now: Situation): boolean {
    const received = this.#received.get(nodeId);
    if (received === undefined || now.nowMs - received.atMs >= now.failoverMs) return false;
    return received.opinions.get(this.#nodeId)?.isIgnored === true;
  }

  /** Whether probes are needed even though the ring delivers. */
  needsProbes(now: Situation): boolean {
    const isPartitioned = this.#inquorateSinceMs !== null && now.peers.some((id) => this.#isCutOff(id));
    const isInvolved = [...this.#opinions.values()].some(
      ({ isOpposed, isIgnored }) => isOpposed || isIgnored,
    );
    return isPartitioned || isInvolved || !this.blame.isClear;
  }

  /** Records the opinions of a peer, and returns whether they call for a new decision. */
  opinionsReceived(nodeId: number, opinions: Opinions, nowMs: number): boolean {
    const before = this.#received.get(nodeId)?.opinions ?? new Map();
    this.#received.set(nodeId, { opinions, atMs: nowMs });
    this.#instability = null;
    return differ(before, opinions);
  }

  /** Records the join of a C node. If it has lost the nodes that keep this one out, it may need this one. */
  cJoinReceived(join: Join, now: Situation): void {
    this.withdrawal.cJoinReceived(join, now);
    for (const id of join.failed)
      if (this.#opinionOf(id, this.#nodeId)?.quarantine) this.#received.delete(id);
  }

  /**
   * Records that a ring with these members has been agreed on. An accused node among them was needed, and only new harm
   * may exclude it again, or it would be fenced as soon as another node returns.
   */
  committed(members: readonly number[], now: Situation): void {
    if (members.length === 1) return;
    // A C representative still counts the joins of a quarantined member, needed or not.
    if (this.#runsC(Math.min(...members)) && members.some((id) => this.#isQuarantined(id))) return;
    for (const id of members) this.blame.pardon(id, now);
    for (const [author, { opinions, atMs }] of this.#received)
      this.#received.set(author, {
        opinions: new Map(
          [...opinions].map(([id, opinion]) => [
            id,
            members.includes(id) ? { ...opinion, ...PARDONED } : opinion,
          ]),
        ),
        atMs,
      });
  }

  /** Records that a ring is being installed, as `Blame.installed` does. */
  installed(members: readonly number[], failed: readonly number[], now: Situation): void {
    this.blame.installed(members, failed, now);
    // A dead node must not count as an opponent. A living one repeats its opinions.
    for (const id of without(now.members, members)) if (!this.#separations.has(id)) this.#received.delete(id);
  }

  /** Decides whom to ignore, and returns whether the others have to be told at once. */
  decide(now: Situation): boolean {
    for (const [id, { atMs }] of this.#received)
      if (now.nowMs - atMs >= now.failoverMs || !now.peers.includes(id)) this.#received.delete(id);
    this.#inquorateSinceMs = now.wouldBeQuorate(now.members) ? null : (this.#inquorateSinceMs ?? now.nowMs);

    const findings = this.#findings(now);
    const opposed = chooseOpposed(this.#nodeId, now.peers, findings, (id) => this.#isQuarantined(id));
    const quarantined = this.#quarantined(opposed, now);
    if (!isMajority(1 + now.peers.length - quarantined.size, now))
      invariantViolated(`nodes ${[...quarantined.keys()].join(", ")} are quarantined, but are no minority`);
    this.#separations = this.#separate(quarantined, now);
    if (this.#separations.has(this.#nodeId)) invariantViolated(`node ${this.#nodeId} ignores itself`);

    const before = this.#opinions;
    const opinions = new Map<number, Opinion>();
    for (const [id, finding] of findings.get(this.#nodeId)!) {
      const isOpposed = opposed.has(id);
      const isIgnored = this.#separations.has(id);
      const { misses } = this.blame.probesOf(id).sinceRepair;
      if (misses > 0 || finding.isSuspect || isOpposed || isIgnored)
        opinions.set(id, {
          ...finding,
          misses,
          isOpposed,
          quarantine: quarantined.get(id) ?? null,
          isIgnored,
        });
    }
    this.#opinions = opinions;
    this.#instability = null;
    return differ(before, opinions);
  }

  /**
   * The candidates to add to the failed list now. An ignored member may be cut off and still quorate, so Totem's timeouts
   * have to exclude it, unless it ignores this node too, or this node leaves and does not take the quorum with it.
   */
  exclusions(now: Situation): readonly number[] {
    const candidates = without(now.gather.processors, now.gather.failed);
    if (now.members.some((id) => this.#separations.get(id)?.kind === "quarantinedBy"))
      return without(candidates, [this.#nodeId]);
    // When this node is needed, some nodes propose it before the others have said that its quarantine is over.
    const ignored = candidates.filter(
      (id) => this.#separations.has(id) && this.#separations.get(id)?.kind !== "quarantinedBy",
    );
    const takesQuorumAway = () =>
      now.wouldBeQuorate(without(candidates, ignored)) && !now.wouldBeQuorate(ignored);
    const mayExclude = (id: number) =>
      !now.members.includes(id) ||
      this.isIgnoredBy(id, now) ||
      (!this.#isQuarantined(id) && !takesQuorumAway());
    return ignored.filter(mayExclude);
  }

  #opinionOf(author: number, nodeId: number): Opinion | undefined {
    return this.#received.get(author)?.opinions.get(nodeId);
  }

  #isQuarantined(nodeId: number): boolean {
    return this.#separations.get(nodeId)?.kind === "quarantined";
  }

  #runsC(nodeId: number): boolean {
    return this.#observe(nodeId).kind === "c";
  }

  #isCutOff(nodeId: number): boolean {
    const { state, report } = this.#observe(nodeId);
    return state.name === "unheard" || state.name === "oneWay" || report.get(this.#nodeId) === "unheard";
  }

  /** The findings of this node, and of the nodes that it has nothing against. */
  #findings(now: Situation): Findings {
    const lacksQuorum = now.nowMs - (this.#inquorateSinceMs ?? now.nowMs) >= INQUORATE_PART * now.failoverMs;
    const own = new Map(
      now.peers.map((id) => {
        const isSuspect = this.blame.isSuspect(id);
        const preventsQuorum = lacksQuorum && isSuspect && this.blame.probesOf(id).isDown;
        const accusation = this.blame.accusationOf(id) ?? (preventsQuorum ? "partition" : null);
        return [id, { isSuspect, accusation }];
      }),
    );
    const findings = new Map([[this.#nodeId, own]]);
    for (const [author, { opinions }] of this.#received) {
      if (isComplaint(own.get(author))) continue;
      // A quorate ring is not broken up for the sake of another one.
      if (this.#inquorateSinceMs === null && !now.members.includes(author)) continue;
      const relevant = [...opinions].filter(
        ([, opinion]) => this.#inquorateSinceMs !== null || opinion.accusation !== "partition",
      );
      findings.set(author, new Map(relevant));
    }
    return findings;
  }

  #quarantined(opposed: ReadonlyMap<number, Harm>, now: Situation): ReadonlyMap<number, Harm> {
    const remaining = without(now.peers, [...opposed.keys(), ...now.gather.failed]);
    const members = remaining.filter((id) => now.members.includes(id));
    const cMembers = members.filter((id) => this.#runsC(id));
    // C has no opinions, so it is counted with the nodes that reach it well.
    const allies = cMembers.filter((id) => this.blame.probesOf(id).sinceRepair.misses < BAD_PATH_MISSES);
    return new Map(
      [...opposed].filter(([id]) => {
        const ours = remaining.filter((other) => this.#opinionOf(other, id)?.isOpposed);
        const isUnanimous = without(members, ours).length === cMembers.length;
        if (cMembers.length > 0 && !(isUnanimous && this.#willGiveWay(id))) return false;
        const opponents = [this.#nodeId, ...ours, ...allies];
        return isMajority(opponents.length, now) && now.wouldBeQuorate(opponents);
      }),
    );
  }

  /**
   * Whether a node can be kept out of a ring with C members. They propose every node that they hear, so it must be one
   * of ours, which falls silent when it is told. It must also have nothing against this node, or both could count the
   * C members and quarantine each other.
   */
  #willGiveWay(nodeId: number): boolean {
    return this.#observe(nodeId).kind === "ours" && !isComplaint(this.#opinionOf(nodeId, this.#nodeId));
  }

  #separate(quarantined: ReadonlyMap<number, Harm>, now: Situation): ReadonlyMap<number, Separation> {
    const separations = new Map<number, Separation>();
    const cNodes = now.peers.filter((id) => this.#runsC(id));
    const hasCMember = now.members.some((id) => this.#runsC(id));
    for (const id of now.peers) {
      // That node has not heard the complaint yet, and takes its decision back when it does.
      if (hasCMember && isComplaint(this.#opinions.get(id))) continue;
      const harm = this.#opinionOf(id, this.#nodeId)?.quarantine;
      if (harm) separations.set(id, { kind: "quarantinedBy", harm });
    }
    const [quarantinedBy] = separations.values();
    if (quarantinedBy !== undefined) {
      this.withdrawal.endSplit();
      // C cannot ignore this node, so it must not hear it.
      for (const id of cNodes) separations.set(id, quarantinedBy);
    }
    for (const id of this.withdrawal.splitFrom) separations.set(id, { kind: "split", harm: "stalls" });
    const ownHarm = this.withdrawal.reasonForSilence(cNodes, now);
    if (ownHarm !== null)
      for (const id of now.peers) separations.set(id, { kind: "withdrawn", harm: ownHarm });
    for (const [id, harm] of quarantined) separations.set(id, { kind: "quarantined", harm });
    return separations;
  }
}

/** Whether opinions differ in more than their misses and suspects, which change often and decide nothing by themselves. */
function differ(one: Opinions, other: Opinions): boolean {
  const fields = ["accusation", "isOpposed", "quarantine", "isIgnored"] as const;
  return [...one.keys(), ...other.keys()].some((id) =>
    fields.some((field) => Boolean(one.get(id)?.[field]) !== Boolean(other.get(id)?.[field])),
  );
}
