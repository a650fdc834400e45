import { proposedMembers, without } from "../node-set.ts";
import { HarmRecord, type Interval } from "./harm-record.ts";
import { ProbeHistory } from "./probe-history.ts";
import type { Situation } from "./situation.ts";

/** A peer is a suspect if it has missed at least `SUSPECT_FACTOR` * baseline + `CHANCE_MISSES` probes. */
const SUSPECT_FACTOR = 3;
const CHANCE_MISSES = 4;

/** What this node has observed about one peer. */
class Observed {
  probes = new ProbeHistory();
  harm = new HarmRecord();
}

/**
 * This node's own view of which peers harm the ring (spec totem 6.8). Missing probes is not penalized in itself: the
 * misses only determine which peer is charged for a stall.
 *
 * A peer's misses are compared with those of the majority, so no peer is blamed when all paths are equally bad. This
 * also keeps a node whose own connection is bad from blaming the others, because all its paths look equally bad.
 */
export class Blame {
  readonly #nodes = new Map<number, Observed>();
  /**
   * The number of misses that counts as normal. It is the highest in the majority that consists of this node and the
   * peers with the fewest misses.
   */
  #baseline = 0;

  probesOf(nodeId: number): Omit<ProbeHistory, "answered" | "endInterval"> {
    return this.#nodes.get(nodeId)?.probes ?? new ProbeHistory();
  }

  isSuspect(nodeId: number): boolean {
    return this.probesOf(nodeId).misses >= SUSPECT_FACTOR * this.#baseline + CHANCE_MISSES;
  }

  isAccused(nodeId: number): boolean {
    return this.#nodes.get(nodeId)?.harm.isAccused ?? false;
  }

  get isClear(): boolean {
    return [...this.#nodes.values()].every(({ harm }) => harm.isClear);
  }

  answered(nodeId: number): void {
    this.#record(nodeId).probes.answered();
  }

  /** Forgets the results of probes, because no more are sent and they would become outdated. */
  forgetProbes(): void {
    for (const node of this.#nodes.values()) node.probes = new ProbeHistory();
    this.#baseline = 0;
  }

  /** Ends one probe interval, and adds the stall time beyond the allowed pause to the penalties of the peers to blame. */
  endInterval({ excessMs, deliveredMs }: Pick<Interval, "excessMs" | "deliveredMs">, now: Situation): void {
    for (const id of without([...this.#nodes.keys()], now.peers)) this.#nodes.delete(id);
    const peers = now.peers.map((id) => this.#record(id));
    for (const { probes } of peers) probes.endInterval();
    // The 0 stands for this node, which misses none of its own probes.
    const sorted = [0, ...peers.map(({ probes }) => probes.misses)].sort((a, b) => a - b);
    this.#baseline = sorted[Math.floor(sorted.length / 2)]!;

    const culprits = this.#culprits(now);
    for (const id of now.peers) {
      const { probes, harm } = this.#record(id);
      const isSuspect = this.isSuspect(id);
      harm.record({ excessMs: culprits.includes(id) ? excessMs : 0, deliveredMs, isSuspect, probes }, now);
    }
  }

  /**
   * The suspects to charge for the current stall. A suspect that is down fully explains the stall, so in that case the
   * suspects that only lose some packets are not charged. Otherwise those with at least half the misses of the worst are.
   */
  #culprits({ gather }: Situation): readonly number[] {
    const suspects = proposedMembers(gather).filter(
      (id) => this.isSuspect(id) && !this.probesOf(id).hasRecovered,
    );
    const down = suspects.filter((id) => this.probesOf(id).isDown);
    if (down.length > 0) return down;
    const most = Math.max(...suspects.map((id) => this.probesOf(id).misses));
    return suspects.filter((id) => 2 * this.probesOf(id).misses >= most);
  }

  pardon(nodeId: number): void {
    this.#nodes.get(nodeId)?.harm.pardon();
  }

  #record(nodeId: number): Observed {
    const node = this.#nodes.get(nodeId) ?? new Observed();
    this.#nodes.set(nodeId, node);
    return node;
  }
}
