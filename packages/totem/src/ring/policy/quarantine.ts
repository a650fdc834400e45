/**
 * Keeps an unstable node from stopping the healthy majority (spec totem 6.8, which defines the terms and has an
 * example). Totem excludes a node only if it stays silent until the timeouts expire, and admits it again as soon as it
 * is heard. A node that loses most of its packets therefore stalls one ring after another. The remedy is to *ignore*
 * its ring packets, so that Totem treats it as dead:
 *
 * 1. Each node *accuses* the nodes that it blames for too much harm (`Blame`).
 * 2. From all nodes' accusations, each node chooses which nodes it *opposes*, or votes to keep out (`chooseOpposed`).
 * 3. A node is *quarantined* while its opponents are a majority, and would be quorate by themselves.
 *
 * This is safe, because ignoring a node is the same as losing its packets, which Totem must tolerate anyway. Only the
 * first step keeps a history. The other two are recomputed from the *opinions* that nodes send with their probes, and
 * those expire. A quarantine therefore ends with the last accusation, or as soon as the remaining opponents are no
 * longer a quorate majority.
 */

import { invariantViolated } from "@corosync/support";
import type { Harm, Opinion, Opinions } from "../../wire/stability-probe.ts";
import { proposedMembers, without } from "../node-set.ts";
import { Blame } from "./blame.ts";
import { rateInstability } from "./instability.ts";
import { chooseOpposed, type Finding, type Findings, isComplaint } from "./opposition.ts";
import { OwnRing } from "./own-ring.ts";
import type { Observation } from "./peer.ts";
import { BAD_PATH_MISSES, PROBES_KEPT } from "./probe-history.ts";
import { SelfQuarantine } from "./self-quarantine.ts";
import { isMajority, type Situation } from "./situation.ts";
import { Split } from "./split.ts";

/**
 * Why this node ignores another one:
 *
 * - `quarantined`: the majority keeps that node out;
 * - `quarantinedBy`: that node belongs to a majority that keeps this node out;
 * - `withdrawn`: this node keeps itself out of a ring with C members;
 * - `alone`: this node has lost quorum, and stays in a ring of its own so that programs can act on the loss;
 * - `split`: the ring has stalled, and this node reaches only half of the nodes reliably.
 */
export interface Separation {
  readonly kind: "quarantined" | "quarantinedBy" | "withdrawn" | "alone" | "split";
  /** The harm that the node which is kept out has done. */
  readonly harm: Harm;
}

/**
 * How long this node must lack quorum before it accuses a peer of partition, as a fraction of a failover. The delay
 * gives the rings time to merge by themselves.
 */
const INQUORATE_PART = 1 / 4;

/**
 * The fields that are reset in an opinion when its subject is admitted to a ring. The number of misses is kept, because
 * it is a measurement and not a judgement.
 */
const PARDONED = { isSuspect: false, accusation: null, isOpposed: false, quarantine: null, isIgnored: false };

export class Quarantine {
  readonly blame = new Blame();
  readonly split: Split;
  readonly selfQuarantine: SelfQuarantine;
  readonly ownRing = new OwnRing();
  readonly #nodeId: number;
  readonly #observe: (nodeId: number) => Observation;
  /** The latest opinions of other nodes, and when they arrived. */
  readonly #received = new Map<number, { readonly opinions: Opinions; readonly atMs: number }>();
  #opinions: Opinions = new Map();
  /** A cache of the ratings that follow from all these opinions. Each decision and each arrival of opinions clears it. */
  #instability: ReadonlyMap<number, number> | null = null;
  #separations: ReadonlyMap<number, Separation> = new Map();
  /** Since when this node's rings have lacked quorum, or null. */
  #inquorateSinceMs: number | null = null;

  /** @param observe what `Reachability` knows about a node */
  constructor(nodeId: number, observe: (nodeId: number) => Observation) {
    this.#nodeId = nodeId;
    this.#observe = observe;
    this.split = new Split(this.blame, observe);
    this.selfQuarantine = new SelfQuarantine(nodeId);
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
    // A flapping node has no misses between two outages. It gets the worst rating while it is quarantined, so that it
    // never appears more stable than the nodes that keep it out.
    if (this.#isQuarantined(nodeId)) return PROBES_KEPT;
    if (this.#instability === null) {
      const received = new Map([...this.#received].map(([author, { opinions }]) => [author, opinions]));
      received.set(this.#nodeId, this.#opinions);
      this.#instability = rateInstability([this.#nodeId, ...peers], received);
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

  /**
   * Records that a ring with these members has been agreed on, and ends the accusations against them. An accused node
   * is among them because it was needed. If its accusation remained, it would be quarantined and fenced as soon as
   * another node returned, without having done any new harm.
   */
  committed(members: readonly number[]): void {
    // A ring of one admits nobody, so it must not erase what the others have said about this node.
    if (members.length === 1) return;
    for (const id of members) this.blame.pardon(id);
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

  /** Records that a ring with these members is being installed. `now` still describes the old one. */
  installed(members: readonly number[], now: Situation): void {
    // Forget the opinions of members that have dropped out, so that a dead node does not count as an opponent. A node
    // that is still alive will send its opinions again.
    for (const id of without(now.members, members)) if (!this.#separations.has(id)) this.#received.delete(id);
  }

  /** Decides whom to ignore, and returns whether the others have to be told at once. */
  decide(now: Situation): boolean {
    const peers = new Set(now.peers);
    for (const [id, { atMs }] of this.#received)
      if (now.nowMs - atMs >= now.failoverMs || !peers.has(id)) this.#received.delete(id);
    this.#inquorateSinceMs = now.wouldBeQuorate(now.members) ? null : (this.#inquorateSinceMs ?? now.nowMs);

    const own = this.#ownFindings(now);
    const findings = this.#findings(own, now);
    const opposed = chooseOpposed(this.#nodeId, now.peers, findings, (id) => this.#isQuarantined(id));
    const quarantined = this.#quarantined(opposed, now);
    if (!isMajority(1 + now.peers.length - quarantined.size, now))
      invariantViolated(
        `nodes ${[...quarantined.keys()].join(", ")} are quarantined, but the remaining nodes are not a majority`,
      );
    this.#separations = this.#separate(quarantined, now);
    if (this.#separations.has(this.#nodeId)) invariantViolated(`node ${this.#nodeId} ignores itself`);

    const before = this.#opinions;
    const opinions = new Map<number, Opinion>();
    for (const [id, finding] of own) {
      const isOpposed = opposed.has(id);
      const isIgnored = this.#separations.has(id);
      const misses = this.blame.probesOf(id).missesSinceRepair;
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
   * The candidates to add to the failed list without waiting for a timeout. If a member has quarantined this node,
   * these are all other candidates, so that this node leaves the ring.
   *
   * Otherwise they are the ignored candidates. However, an ignored member may be cut off and still consider itself
   * quorate, so it is normally left to Totem's timeouts. It is excluded at once only if it has said that it ignores
   * this node too, or if this node is splitting or in self-quarantine and does not take the quorum away from the ignored
   * nodes.
   */
  exclusions(now: Situation): readonly number[] {
    const candidates = proposedMembers(now.gather);
    if (now.members.some((id) => this.#separations.get(id)?.kind === "quarantinedBy"))
      return without(candidates, [this.#nodeId]);
    // Do not exclude the nodes that quarantine this one. When this node is needed for quorum, some of them propose it
    // before the others have announced that the quarantine is over.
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

  #isCutOff(nodeId: number): boolean {
    const { state, report } = this.#observe(nodeId);
    return state.name === "unheard" || state.name === "oneWay" || report.get(this.#nodeId) === "unheard";
  }

  /** This node's own suspicions and accusations, for each peer. */
  #ownFindings(now: Situation): ReadonlyMap<number, Finding> {
    const lacksQuorum = now.nowMs - (this.#inquorateSinceMs ?? now.nowMs) >= INQUORATE_PART * now.failoverMs;
    return new Map(
      now.peers.map((id) => {
        const isSuspect = this.blame.isSuspect(id);
        const preventsQuorum = lacksQuorum && isSuspect && this.blame.probesOf(id).isDown;
        let accusation: Harm | null = preventsQuorum ? "partition" : null;
        if (this.blame.isAccused(id)) accusation = "stalls";
        return [id, { isSuspect, accusation }];
      }),
    );
  }

  /** Adds to this node's findings those of the peers that it neither suspects nor accuses. */
  #findings(own: ReadonlyMap<number, Finding>, now: Situation): Findings {
    const findings = new Map([[this.#nodeId, own]]);
    const trusted = new Set([...own].filter(([, finding]) => !isComplaint(finding)).map(([id]) => id));
    const members = new Set(now.members);
    for (const [author, { opinions }] of this.#received) {
      if (!trusted.has(author)) continue;
      // A quorate node disregards accusations from outside its ring, so that outsiders cannot break up a working ring.
      if (this.#inquorateSinceMs === null && !members.has(author)) continue;
      const relevant = [...opinions].filter(
        ([, opinion]) => this.#inquorateSinceMs !== null || opinion.accusation !== "partition",
      );
      findings.set(author, new Map(relevant));
    }
    return findings;
  }

  /** The opposed nodes whose opponents are a quorate majority. */
  #quarantined(opposed: ReadonlyMap<number, Harm>, now: Situation): ReadonlyMap<number, Harm> {
    const remaining = without(now.peers, [...opposed.keys(), ...now.gather.failed]);
    // A C member proposes every node that it hears, and cannot be told to ignore one.
    if (remaining.some((id) => this.#observe(id).kind === "c" && now.members.includes(id))) return new Map();
    // Outside OPERATIONAL, an opponent that is down is about to be excluded. Stop counting it now, so that a
    // quarantined node that is needed in its place can be a candidate for the same ring.
    const present = remaining.filter((id) => now.state === "operational" || !this.blame.probesOf(id).isDown);
    return new Map(
      [...opposed].filter(([id]) => {
        const opponents = [this.#nodeId, ...present.filter((other) => this.#opinionOf(other, id)?.isOpposed)];
        return isMajority(opponents.length, now) && now.wouldBeQuorate(opponents);
      }),
    );
  }

  /** The nodes to ignore. If several reasons apply to one node, the later one here counts. */
  #separate(quarantined: ReadonlyMap<number, Harm>, now: Situation): ReadonlyMap<number, Separation> {
    const separations = new Map<number, Separation>();
    for (const id of now.peers) {
      const harm = this.#opinionOf(id, this.#nodeId)?.quarantine;
      if (harm) separations.set(id, { kind: "quarantinedBy", harm });
    }
    // If a majority has quarantined this node, that majority decides when it returns. A split would only keep this node
    // away when it is needed.
    if (separations.size > 0) this.split.end();
    for (const id of this.split.otherHalf) separations.set(id, { kind: "split", harm: "stalls" });
    if (this.selfQuarantine.isSilent(now))
      for (const id of now.peers) separations.set(id, { kind: "withdrawn", harm: "partition" });
    if (this.ownRing.isStaying(now))
      for (const id of now.peers) separations.set(id, { kind: "alone", harm: "partition" });
    for (const [id, harm] of quarantined) separations.set(id, { kind: "quarantined", harm });
    return separations;
  }
}

/**
 * Whether two sets of opinions differ in a way that calls for a new decision. Misses and suspicions are not compared,
 * because they change often and cause no quarantine by themselves. Of an accusation or a quarantine, only its presence
 * is compared, and not the kind of harm.
 */
function differ(one: Opinions, other: Opinions): boolean {
  const fields = ["accusation", "isOpposed", "quarantine", "isIgnored"] as const;
  return [...one.keys(), ...other.keys()].some((id) =>
    fields.some((field) => Boolean(one.get(id)?.[field]) !== Boolean(other.get(id)?.[field])),
  );
}
