import { proposedMembers, without } from "../node-set.ts";
import { HarmRecord, type Interval } from "./harm-record.ts";
import { ProbeHistory } from "./probe-history.ts";
import type { Situation } from "./situation.ts";

/**
 * A peer is suspected of stalling the ring if the number of recent probes that it has missed is at least
 * `SUSPECT_FACTOR` * baseline + `CHANCE_MISSES`. The baseline is the number of misses that is normal in this cluster.
 */
const SUSPECT_FACTOR = 3;
const CHANCE_MISSES = 4;

/** What this node has observed about one peer: its answers to probes, and the stall time that it is blamed for. */
class Observed {
  probes = new ProbeHistory();
  harm = new HarmRecord();
}

/**
 * Decides which peers this node blames when the ring stalls (spec totem 6.8).
 *
 * A stall stops all nodes alike, so the stall itself does not show which node causes it. Packet loss alone is no reason
 * to exclude a node either, because retransmissions often keep the ring going.
 *
 * This class therefore uses missed probes only to decide which peer is charged for the time of a stall. A peer is a
 * *suspect* if it misses far more probes than the majority of the nodes do. No peer is blamed when all paths are
 * equally bad. That also keeps a node with a bad connection from blaming its peers, because all its paths look equally
 * bad.
 *
 * For example, node 1 of five finds that nodes 2, 3, 4 and 5 have missed 0, 1, 3 and 20 of the last 32 probes. The
 * majority with the fewest misses is nodes 1, 2 and 3, so the baseline is 1. A suspect needs 3 * 1 + 4 = 7 misses, so
 * only node 5 is charged.
 */
export class Blame {
  readonly #nodes = new Map<number, Observed>();
  /**
   * The number of missed probes that counts as normal. To find it, take the smallest majority that consists of this
   * node and the peers with the fewest misses. The baseline is the highest number of misses in that majority.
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

  /** Discards all probe results. Called when probing stops, because the results would become outdated. */
  forgetProbes(): void {
    for (const node of this.#nodes.values()) node.probes = new ProbeHistory();
    this.#baseline = 0;
  }

  /**
   * Ends one probe interval: records which peers have answered, recomputes the baseline, and updates the penalties.
   * `excessMs`, the stall time beyond the allowed pause, is added to the penalty of each peer that is blamed for the
   * stall. `deliveredMs` is subtracted from every penalty.
   */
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
   * Returns the peers that are to blame for the current stall of message delivery. The stall time is charged to their
   * penalties. Only candidates are considered that miss far more probes than the majority, and have missed at least one
   * of the last five.
   *
   * If some of these suspects are down (five misses in a row), only they are charged, because a node that is down fully
   * explains the stall. Otherwise, every suspect is charged that has at least half as many misses as the worst suspect.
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
