import type { Blame } from "./blame.ts";
import type { Observation } from "./peer.ts";
import { pauseLimitMs, type Situation } from "./situation.ts";

/**
 * How much longer than `pauseLimitMs` a stall must last before the cluster splits into halves. The delay lets a
 * majority quarantine the faulty node first, if that is possible.
 */
const MAJORITY_WAIT_MS = 2000;
/**
 * The maximum time for which two halves of the cluster ignore each other. The halves then try to merge even if the path
 * between them is no better, which may stall both halves again.
 */
const SPLIT_MS = 25_000;

/**
 * Separates this node from the other half of a stalled ring (spec totem 6.8).
 *
 * When the path between two equal halves of a cluster loses most packets, neither half is a majority that could
 * quarantine the other half. Each node therefore decides by itself to ignore the half that it cannot reach reliably.
 *
 * For example, nodes 1 and 2 are at one site and nodes 3 and 4 at another, and the line between the sites becomes
 * lossy. When the ring has stalled for token + consensus + 10 s, nodes 1 and 2 ignore nodes 3 and 4, and vice versa.
 * Each site forms a ring, and a quorum device or a tie breaker can make one of those rings quorate.
 */
export class Split {
  readonly #blame: Blame;
  readonly #observe: (nodeId: number) => Observation;
  #otherHalf: readonly number[] = [];
  /**
   * The latest time at which this node stops ignoring the other half. The value has no effect while `#otherHalf` is
   * empty.
   */
  #untilMs = 0;

  constructor(blame: Blame, observe: (nodeId: number) => Observation) {
    this.#blame = blame;
    this.#observe = observe;
  }

  /**
   * The nodes that this node is ignoring because of a split, or an empty list if there is no split. The split lasts
   * until one of these nodes answers reliably, but at most for `SPLIT_MS`.
   */
  get otherHalf(): readonly number[] {
    return this.#otherHalf;
  }

  end(): void {
    this.#otherHalf = [];
  }

  /**
   * Begins a split if the ring has stalled for too long and exactly half of the nodes are behind lossy paths. Ends a
   * split if a node of the other half answers reliably or is removed from the node list, or the time is up. Call this
   * method after each probe interval.
   * @param stallMs how long the ring has delivered no messages
   */
  review(stallMs: number, now: Situation): void {
    const probesOf = (id: number) => this.#blame.probesOf(id);
    if (this.#otherHalf.some((id) => probesOf(id).isUp || !now.peers.includes(id))) this.end();
    if (now.nowMs >= this.#untilMs) this.end();
    if (stallMs < pauseLimitMs(now) + MAJORITY_WAIT_MS) return;
    const bad = now.peers.filter((id) => probesOf(id).isLossy);
    // Split only into equal halves, one of which can be quorate through a quorum device, a tie breaker or two_node. Any
    // other split might leave no side with quorum.
    if (2 * bad.length !== 1 + now.peers.length) return;
    // In a cluster of more than two nodes, a C Corosync node would adopt this node's failed list, and would leave the
    // majority together with this node.
    if (now.peers.length > 1 && now.peers.some((id) => this.#observe(id).kind === "c")) return;
    this.#otherHalf = bad;
    this.#untilMs = now.nowMs + SPLIT_MS;
  }
}
