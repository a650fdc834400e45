import type { Join } from "../../wire/join.ts";
import { proposedMembers } from "../node-set.ts";
import type { Situation } from "./situation.ts";

/**
 * How long a node keeps itself out of a ring with C Corosync members, in failovers (token + consensus). Each attempt to
 * merge over a broken path stalls the other nodes for about one failover. Waiting for three failovers gives those nodes
 * service for most of the time, whatever their timeouts are.
 */
const SILENT_FAILOVERS = 3;

/**
 * Keeps this node silent for a while after a quorate ring with C Corosync members has excluded it (spec totem 6.8).
 * This *self-quarantine* is reported with the kind `withdrawn`.
 *
 * A C node ends its ring whenever it hears a node from outside, and cannot be told to ignore a node. Only the silence
 * of the excluded node can therefore protect such a ring.
 *
 * For example, nodes 2 and 3 run C Corosync, and the path between nodes 1 and 3 is broken. Node 1 receives a join from
 * node 2 that proposes nodes 2 and 3, and lists node 1 as failed. With the default timeouts, node 1 then stays silent
 * for 24 s before it tries to merge again.
 */
export class SelfQuarantine {
  readonly #nodeId: number;
  /** When the self-quarantine ends at the latest, or null if none has begun or it has ended early. */
  #untilMs: number | null = null;

  constructor(nodeId: number) {
    this.#nodeId = nodeId;
  }

  /**
   * Handles a join from a C Corosync node. If the ring that the join proposes would lack quorum, the self-quarantine
   * ends, because this node may be needed. Otherwise, the self-quarantine begins or restarts if the join lists this
   * node as failed.
   */
  cJoinReceived(join: Join, now: Situation): void {
    if (!now.wouldBeQuorate(proposedMembers(join))) this.#untilMs = null;
    else if (join.failed.includes(this.#nodeId))
      this.#untilMs = now.nowMs + SILENT_FAILOVERS * now.failoverMs;
  }

  /**
   * Ends the self-quarantine early if this node is in a quorate ring, or all peers answer again. Call it after each probe
   * interval.
   * @param answering the nodes that answer pings or probes reliably
   */
  review(answering: readonly number[], now: Situation): void {
    const isInQuorateRing = now.state === "operational" && now.wouldBeQuorate(now.members);
    if (isInQuorateRing || now.peers.every((id) => answering.includes(id))) this.#untilMs = null;
  }

  /**
   * Returns true while this node is in self-quarantine. The node must then ignore all peers, and send them nothing that
   * would end their ring.
   */
  isSilent(now: Situation): boolean {
    if (this.#untilMs === null || now.nowMs >= this.#untilMs) return false;
    // Do not stay silent while this node's own candidates would be quorate. The join that excluded this node may have
    // come from an unstable node whose failed list the other nodes do not adopt.
    return !now.wouldBeQuorate(proposedMembers(now.gather));
  }
}
