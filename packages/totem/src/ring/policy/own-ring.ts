import { LONG_AGO } from "../times.ts";
import type { Situation } from "./situation.ts";

/**
 * Keeps this node in a ring of its own for a while after it has lost quorum (spec totem 6.8).
 *
 * Pacemaker needs a ring that delivers messages in order to stop its resources. Nodes that lose most packets between
 * them may never form such a ring together, but a ring of one node needs no network. So this node ignores all peers,
 * until its own ring has been delivering messages for one failover (token + consensus).
 */
export class OwnRing {
  /** When the stay ends. Each review postpones the end for as long as the ring does not deliver yet. */
  #untilMs = LONG_AGO;

  /** Begins a stay. */
  begin(now: Situation): void {
    this.#untilMs = now.nowMs + now.failoverMs;
  }

  /**
   * Ends the stay early if all peers answer again, because a merge will then give programs a working ring. Call it
   * after each probe interval.
   * @param answering the nodes that answer pings or probes reliably
   * @param isDelivering whether this node is in a ring of one whose services have synchronized
   */
  review(answering: readonly number[], isDelivering: boolean, now: Situation): void {
    if (now.peers.every((id) => answering.includes(id))) this.#untilMs = LONG_AGO;
    else if (this.isStaying(now) && !isDelivering) this.begin(now);
  }

  /** Whether this node must ignore all peers. */
  isStaying(now: Situation): boolean {
    return now.nowMs < this.#untilMs;
  }
}
