import type { Harm } from "../../wire/stability-probe.ts";
import { without } from "../node-set.ts";
import { HarmRecord } from "./harm-record.ts";
import { LONG_AGO } from "./peer.ts";
import { BAD_PATH_MISSES, PROBES_KEPT, ProbeHistory } from "./probe-history.ts";
import { isMajority, type Situation } from "./situation.ts";

/** A suspect misses this many times as many probes as the majority does, and `CHANCE_MISSES` more. */
const SUSPECT_FACTOR = 3;
const CHANCE_MISSES = 4;

class Observed {
  probes = new ProbeHistory();
  harm = new HarmRecord();
  heardMs = LONG_AGO;
}

/**
 * This node's own view of who harms the ring (spec totem 6.8). Stalls and failures are the harm; missed probes only
 * decide who is blamed for it. Misses are compared with those of the majority, so nobody is blamed when all paths are
 * equally bad. A node whose own connection is bad sees exactly that, and blames itself, as in Lifeguard.
 */
export class Blame {
  readonly #nodeId: number;
  readonly #nodes = new Map<number, Observed>();
  /** The misses of the worst among the best nodes that make a majority with this one. */
  #baseline = 0;

  constructor(nodeId: number) {
    this.#nodeId = nodeId;
  }

  probesOf(nodeId: number): Omit<ProbeHistory, "answered" | "endInterval"> {
    return this.#nodes.get(nodeId)?.probes ?? new ProbeHistory();
  }

  isSuspect(nodeId: number): boolean {
    return this.probesOf(nodeId).misses >= SUSPECT_FACTOR * this.#baseline + CHANCE_MISSES;
  }

  /** The harm of which this node accuses a node, which may be itself. */
  accusationOf(nodeId: number): Harm | null {
    return this.#nodes.get(nodeId)?.harm.accusation ?? null;
  }

  get isClear(): boolean {
    return [...this.#nodes.values()].every(({ harm }) => harm.isClear);
  }

  heard(nodeId: number, nowMs: number): void {
    const node = this.#nodes.get(nodeId);
    if (node !== undefined) node.heardMs = nowMs;
  }

  answered(nodeId: number, when: "inTime" | "late"): void {
    const { probes, harm } = this.#record(nodeId);
    harm.answered();
    probes.answered(when);
  }

  /** Forgets the results of probes, because no more are sent and they would become outdated. */
  forgetProbes(): void {
    for (const node of this.#nodes.values()) node.probes = new ProbeHistory();
    this.#baseline = 0;
  }

  /** Ends the interval of one probe. @param stalledMs the time without delivery that has not been blamed on anyone yet */
  endInterval(elapsedMs: number, stalledMs: number, now: Situation): void {
    this.#forgetUnlisted(now);
    const peers = now.peers.map((id) => this.#record(id));
    for (const { probes } of peers) probes.endInterval();
    const sorted = [0, ...peers.map(({ probes }) => probes.misses)].sort((a, b) => a - b);
    this.#baseline = sorted[Math.floor(sorted.length / 2)]!;

    const culprits = this.#culprits(now);
    for (const id of now.peers) {
      const { probes, harm, heardMs } = this.#record(id);
      const isFaulty = probes.hasMissedLast && this.isSuspect(id);
      const misses = probes.isDown ? PROBES_KEPT : probes.misses;
      harm.record(
        { elapsedMs, stalledMs: culprits.includes(id) ? stalledMs : 0, isFaulty, misses, heardMs },
        now,
      );
    }

    const { harm } = this.#record(this.#nodeId);
    const reachesMajority = isMajority(1 + peers.filter(({ probes }) => !probes.hasMissedLast).length, now);
    if (reachesMajority) harm.answered();
    const hasRecovered = isMajority(1 + peers.filter(({ probes }) => probes.hasRecovered).length, now);
    const own = {
      elapsedMs,
      stalledMs: this.#baseline >= BAD_PATH_MISSES && !hasRecovered ? stalledMs : 0,
      isFaulty: !reachesMajority && this.#baseline >= CHANCE_MISSES,
      misses: peers.every(({ probes }) => probes.isDown) ? PROBES_KEPT : this.#baseline,
      heardMs: Math.max(...peers.map(({ heardMs }) => heardMs)),
    };
    harm.record(own, now);
  }

  /** The suspects for which the ring waits. One that is down explains a stall fully, so the merely lossy are spared. */
  #culprits({ gather }: Situation): readonly number[] {
    const suspects = without(gather.processors, gather.failed).filter(
      (id) => this.isSuspect(id) && !this.probesOf(id).hasRecovered,
    );
    const down = suspects.filter((id) => this.probesOf(id).isDown);
    if (down.length > 0) return down;
    const most = Math.max(...suspects.map((id) => this.probesOf(id).misses));
    return suspects.filter((id) => 2 * this.probesOf(id).misses >= most);
  }

  /**
   * Records that a ring is being installed. `now` still describes the old one.
   * @param failed the old members that this node has lost contact with
   */
  installed(members: readonly number[], failed: readonly number[], now: Situation): void {
    const { lastTokenMs, leavers } = now.gather;
    for (const id of without(now.members, members)) this.#record(id).harm.left(now);
    if (isMajority(members.length, now)) {
      for (const id of failed) this.#record(id).harm.failed(lastTokenMs, now);
      for (const id of members) this.#record(id).harm.joined(now.nowMs);
    } else if (leavers.size === 0) this.thisNodeFailed(lastTokenMs, now);
    for (const id of leavers) this.#nodes.delete(id);
    this.#forgetUnlisted(now);
  }

  pardon(nodeId: number, now: Situation): void {
    this.#nodes.get(nodeId)?.harm.pardon(now);
  }

  /** Ends an interval in which this process did not run. It shows nothing about the other nodes. */
  thisNodePaused(now: Situation): void {
    this.#record(this.#nodeId).harm.record(
      { elapsedMs: 0, stalledMs: 0, isFaulty: true, misses: PROBES_KEPT, heardMs: now.nowMs },
      now,
    );
  }

  /** Records that the majority has had to continue without this node. */
  thisNodeFailed(lastTokenMs: number, now: Situation): void {
    const { harm } = this.#record(this.#nodeId);
    harm.left(now);
    harm.failed(lastTokenMs, now);
  }

  #forgetUnlisted({ peers }: Situation): void {
    for (const id of without([...this.#nodes.keys()], [this.#nodeId, ...peers])) this.#nodes.delete(id);
  }

  #record(nodeId: number): Observed {
    const node = this.#nodes.get(nodeId) ?? new Observed();
    this.#nodes.set(nodeId, node);
    return node;
  }
}
