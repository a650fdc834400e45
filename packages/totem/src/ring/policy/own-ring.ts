import { LONG_AGO } from "../times.ts";
import type { Situation } from "./situation.ts";

/**
 * Keeps this node in a single-node ring for a while after it has lost quorum (spec totem 6.8).
 *
 * Pacemaker can stop its resources only while a ring delivers its messages. Nodes that lose most packets between them
 * may never form such a ring together, but a single-node ring needs no network. This node therefore ignores all peers
 * until its own ring has been delivering messages for one failover (token + consensus).
 *
 * For example, nodes 4 and 5 are cut off from nodes 1 to 3, and lose 80 % of the packets between them. When node 4
 * gives up its quorum, it ignores node 5 too and forms a ring alone, in which Pacemaker stops node 4's resources.
 */
export class OwnRing {
  /**
   * The time at which this node stops ignoring its peers. `review` postpones this time for as long as the single-node
   * ring is not delivering messages yet.
   */
  #untilMs = LONG_AGO;

  /** Makes this node stay in a single-node ring for one failover (token + consensus) from now. */
  begin(now: Situation): void {
    this.#untilMs = now.nowMs + now.failoverMs;
  }

  /**
   * Ends the stay in the single-node ring early if all peers answer again, because a merge will then give programs a
   * working ring. Otherwise, extends the stay while the single-node ring is not delivering messages yet. Call this
   * method after each probe interval.
   * @param answering the nodes that answer pings or probes reliably
   * @param isDelivering whether this node is in a single-node ring whose services have synchronized
   */
  review(answering: readonly number[], isDelivering: boolean, now: Situation): void {
    if (now.peers.every((id) => answering.includes(id))) this.#untilMs = LONG_AGO;
    else if (this.isStaying(now) && !isDelivering) this.begin(now);
  }

  /** Returns true while this node must ignore all peers in order to stay in a single-node ring. */
  isStaying(now: Situation): boolean {
    return now.nowMs < this.#untilMs;
  }
}
