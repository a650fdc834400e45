import type { Blame } from "./blame.ts";
import type { Observation } from "./peer.ts";
import { pauseLimitMs, type Situation } from "./situation.ts";

/** How long to wait beyond the pause limit before splitting, so that a quarantine, if one is possible, comes first. */
const MAJORITY_WAIT_MS = 2000;
/**
 * The longest duration of a split. The halves then try to merge even if the path is no better, which may stall both of
 * them again.
 */
const SPLIT_MS = 25_000;

/**
 * Separates this node from the other half of a stalled ring (spec totem 6.8). When the path between two halves is bad,
 * neither is a majority that could quarantine the other, so each node has to decide by itself.
 */
export class Split {
  readonly #blame: Blame;
  readonly #observe: (nodeId: number) => Observation;
  #otherHalf: readonly number[] = [];
  /** When the split ends at the latest. It has no effect while `#otherHalf` is empty. */
  #untilMs = 0;

  constructor(blame: Blame, observe: (nodeId: number) => Observation) {
    this.#blame = blame;
    this.#observe = observe;
  }

  /** The nodes from which this one has separated, until one of them answers reliably, or for `SPLIT_MS`. */
  get otherHalf(): readonly number[] {
    return this.#otherHalf;
  }

  end(): void {
    this.#otherHalf = [];
  }

  /**
   * Begins or ends a split. Call it after each probe interval.
   * @param stallMs for how long the ring has delivered nothing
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
    // A C node would adopt this node's failed list, and leave the majority with it.
    if (now.peers.length > 1 && now.peers.some((id) => this.#observe(id).kind === "c")) return;
    this.#otherHalf = bad;
    this.#untilMs = now.nowMs + SPLIT_MS;
  }
}
