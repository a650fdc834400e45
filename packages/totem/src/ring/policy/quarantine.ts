/**
 * Keeps an unstable node from stopping the healthy majority (spec totem 6.8, which defines the terms).
 *
 * Totem excludes a node only if the node stays silent until the timeouts expire, and admits the node again as soon as
 * it is heard. A node that loses most of its packets therefore stalls one ring after another. The remedy is to *ignore*
 * that node's ring packets, so that Totem treats the node as dead. The decision has three steps:
 *
 * 1. Each node *accuses* the peers that it blames for too much stall time, or for preventing a quorate ring (`Blame`,
 *    `#ownFindings`).
 * 2. From all nodes' accusations, each node chooses the peers that it *opposes*, or votes to keep out
 *    (`chooseOpposed`).
 * 3. A node is *quarantined* while its opponents are a majority, and would be quorate by themselves.
 *
 * This is safe, because ignoring a node is the same as losing its packets, which Totem must tolerate anyway. Only the
 * first step keeps a history. The other two steps are recomputed from the *opinions* that nodes send with their probes,
 * and opinions expire. A quarantine therefore ends with the last accusation, or as soon as the remaining opponents are
 * no longer a quorate majority.
 *
 * For example, node 3 of three starts to lose 90 % of its incoming packets at 0 s, and the ring stalls. With the
 * default settings, nodes 1 and 2 accuse node 3 at 16.1 s. They are a quorate majority, so they quarantine node 3 and
 * form a ring without it. The network is repaired at 60 s. At 65.4 s, node 3 has missed no probe for 5 s, so the
 * accusations and the quarantine end.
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
 * The reason why this node drops the ring packets of a peer. `kind` is one of:
 *
 * - `quarantined`: the majority keeps the peer out of the ring;
 * - `quarantinedBy`: the peer belongs to a majority that keeps this node out;
 * - `withdrawn`: this node is in self-quarantine, which means that it keeps itself out of a ring with C Corosync
 *   members;
 * - `alone`: this node has lost quorum, and stays in a ring of its own so that programs can act on the loss;
 * - `split`: the ring has stalled, and this node reaches only half of the nodes reliably.
 */
export interface Separation {
  readonly kind: "quarantined" | "quarantinedBy" | "withdrawn" | "alone" | "split";
  /** Why a node is kept out: it has stalled the ring (`stalls`), or it is cut off from some nodes (`partition`). */
  readonly harm: Harm;
}

/**
 * How long this node must lack quorum before it accuses an unreachable peer of preventing a quorate ring, as a fraction
 * of a failover (token + consensus). The delay gives the rings time to merge by themselves.
 */
const INQUORATE_PART = 1 / 4;

/**
 * The values that overwrite an opinion about a node when that node is admitted to a ring. The number of missed probes
 * is not overwritten, because it is a measurement and not a judgement.
 */
const PARDONED = { isSuspect: false, accusation: null, isOpposed: false, quarantine: null, isIgnored: false };

export class Quarantine {
  readonly blame = new Blame();
  readonly split: Split;
  readonly selfQuarantine: SelfQuarantine;
  readonly ownRing = new OwnRing();
  readonly #nodeId: number;
  readonly #observe: (nodeId: number) => Observation;
  /**
   * The latest opinions from each peer, and when they arrived, by the peer's id. An opinion says how many probes a node
   * misses, and whether the peer wants that node quarantined.
   */
  readonly #received = new Map<number, { readonly opinions: Opinions; readonly atMs: number }>();
  #opinions: Opinions = new Map();
  /**
   * The cached result of `rateInstability`, or null if it must be recomputed. The cache is cleared by `decide`, and
   * whenever a peer's opinions arrive.
   */
  #instability: ReadonlyMap<number, number> | null = null;
  #separations: ReadonlyMap<number, Separation> = new Map();
  /** The time since which this node's ring has lacked quorum, or null if the ring is quorate. */
  #inquorateSinceMs: number | null = null;

  /** @param observe returns what `Reachability` knows about a node */
  constructor(nodeId: number, observe: (nodeId: number) => Observation) {
    this.#nodeId = nodeId;
    this.#observe = observe;
    this.split = new Split(this.blame, observe);
    this.selfQuarantine = new SelfQuarantine(nodeId);
  }

  /** The peers whose ring packets this node drops, with the reason for each, as of the last call to `decide`. */
  get separations(): ReadonlyMap<number, Separation> {
    return this.#separations;
  }

  /**
   * This node's opinions of its peers, which it sends with every stability probe and answer, as of the last call to
   * `decide`.
   */
  get opinions(): Opinions {
    return this.#opinions;
  }

  /**
   * Returns a node's instability rating, which `rateInstability` computes from the missed probes that all nodes report.
   * The rating ranges from 0 for a stable node to `PROBES_KEPT`.
   */
  instabilityOf(nodeId: number, peers: readonly number[]): number {
    // Give a quarantined node the worst rating. A flapping node misses no probes between two outages, and could
    // otherwise appear more stable than the nodes that keep it out.
    if (this.#isQuarantined(nodeId)) return PROBES_KEPT;
    if (this.#instability === null) {
      const received = new Map([...this.#received].map(([author, { opinions }]) => [author, opinions]));
      received.set(this.#nodeId, this.#opinions);
      this.#instability = rateInstability([this.#nodeId, ...peers], received);
    }
    return this.#instability.get(nodeId) ?? 0;
  }

  /**
   * Returns true if either of the two nodes reports that the other has missed at least `BAD_PATH_MISSES` of its recent
   * probes.
   */
  isBadPath(one: number, other: number): boolean {
    const missesOf = (author: number, id: number) =>
      (author === this.#nodeId ? this.#opinions.get(id) : this.#opinionOf(author, id))?.misses ?? 0;
    return Math.max(missesOf(one, other), missesOf(other, one)) >= BAD_PATH_MISSES;
  }

  /**
   * Returns true if the peer has reported, within the last failover (token + consensus), that it ignores this node's
   * ring packets. Such a peer would not answer a join.
   */
  isIgnoredBy(nodeId: number, now: Situation): boolean {
    const received = this.#received.get(nodeId);
    if (received === undefined || now.nowMs - received.atMs >= now.failoverMs) return false;
    return received.opinions.get(this.#nodeId)?.isIgnored === true;
  }

  /**
   * Returns true if stability probes are needed even if the ring is not stalled. That is the case while:
   *
   * - this node lacks quorum and is cut off from a peer;
   * - this node votes for the quarantine of a peer, or ignores a peer; or
   * - a peer has a penalty or is accused of stalling the ring.
   */
  needsProbes(now: Situation): boolean {
    const isPartitioned = this.#inquorateSinceMs !== null && now.peers.some((id) => this.#isCutOff(id));
    const isInvolved = [...this.#opinions.values()].some(
      ({ isOpposed, isIgnored }) => isOpposed || isIgnored,
    );
    return isPartitioned || isInvolved || !this.blame.isClear;
  }

  /**
   * Records the opinions that a peer has sent with a probe or an answer. Returns true if they have changed in a way
   * that requires a new call to `decide`.
   */
  opinionsReceived(nodeId: number, opinions: Opinions, nowMs: number): boolean {
    const before = this.#received.get(nodeId)?.opinions ?? new Map();
    this.#received.set(nodeId, { opinions, atMs: nowMs });
    this.#instability = null;
    return differ(before, opinions);
  }

  /**
   * Called when this node enters COMMIT for a ring with these members. Ends all accusations against the members.
   *
   * An accused node is among the members only because it was needed. If the accusation remained, the node would be
   * quarantined and fenced as soon as another node returned, without having done any new harm.
   */
  committed(members: readonly number[]): void {
    // A single-node ring admits no node, so it must not erase the peers' opinions about this node.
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

  /** Called when a ring with these members is being installed. `now` still describes the old ring. */
  installed(members: readonly number[], now: Situation): void {
    // Forget the opinions of members that have dropped out, so that a dead node does not count as an opponent. A node
    // that is still alive will send its opinions again.
    for (const id of without(now.members, members)) if (!this.#separations.has(id)) this.#received.delete(id);
  }

  /**
   * Decides which peers this node ignores, and updates `separations` and `opinions`. Returns true if the opinions have
   * changed so much that they must be sent to the peers at once.
   */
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
   * Returns the candidates to add to the failed list without waiting for a timeout.
   *
   * If a member has quarantined this node, the result is all other candidates, so that this node leaves the ring.
   *
   * Otherwise, the result is the candidates that this node ignores. However, an ignored member may be cut off and still
   * consider itself quorate, so such a member is normally left to Totem's timeouts. An ignored member is excluded at
   * once in only two cases:
   *
   * - The member has reported that it ignores this node too.
   * - The member is ignored for a reason other than its own quarantine (a split, a self-quarantine or a ring of this
   *   node's own), and the exclusion does not take the quorum away from the ignored nodes.
   */
  exclusions(now: Situation): readonly number[] {
    const candidates = proposedMembers(now.gather);
    if (now.members.some((id) => this.#separations.get(id)?.kind === "quarantinedBy"))
      return without(candidates, [this.#nodeId]);
    // Do not exclude the peers that have quarantined this node. When this node is needed for quorum, some of those
    // peers propose it before the rest have announced that the quarantine is over.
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

  /**
   * Returns, for each peer, whether this node suspects the peer of losing packets, and which harm this node accuses the
   * peer of, if any.
   */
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

  /**
   * Returns the suspicions and accusations on which this node bases its votes: its own findings, and the findings of
   * each peer that this node neither suspects nor accuses.
   */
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

  /**
   * Returns the nodes to quarantine. Of the nodes that this node votes against (`opposed`), these are the nodes whose
   * opponents form a majority that would be quorate by itself.
   */
  #quarantined(opposed: ReadonlyMap<number, Harm>, now: Situation): ReadonlyMap<number, Harm> {
    const remaining = without(now.peers, [...opposed.keys(), ...now.gather.failed]);
    // Quarantine no node while a C Corosync member would remain in the ring. Such a member proposes every node that it
    // hears, and cannot be told to ignore a node.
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

  /**
   * Returns the peers to ignore, with the reason for each. If several reasons apply to a peer, the reason that this
   * method assigns last takes precedence.
   */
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
 * Returns true if two sets of opinions differ in a way that can change which nodes are quarantined. For each node, the
 * function compares whether the node is accused, opposed, quarantined and ignored. The kind of harm is not compared.
 * Missed probes and suspicions are not compared either, because they change often and cause no quarantine by
 * themselves.
 */
function differ(one: Opinions, other: Opinions): boolean {
  const fields = ["accusation", "isOpposed", "quarantine", "isIgnored"] as const;
  return [...one.keys(), ...other.keys()].some((id) =>
    fields.some((field) => Boolean(one.get(id)?.[field]) !== Boolean(other.get(id)?.[field])),
  );
}
