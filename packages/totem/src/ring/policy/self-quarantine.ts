import type { Join } from "../../wire/join.ts";
import { proposedMembers } from "../node-set.ts";
import type { Situation } from "./situation.ts";

/**
 * The length of a self-quarantine, in failovers (token + consensus). Each attempt to merge over a broken path stalls the
 * other nodes for about one failover, so they have service for most of the time, whatever their timeouts are.
 */
const SILENT_FAILOVERS = 3;

/**
 * Keeps this node silent for a while after a quorate ring with C members has excluded it (spec totem 6.8). A C node ends
 * its ring for every outsider that it hears, and cannot be told to ignore one, so only silence protects such a ring.
 */
export class SelfQuarantine {
  readonly #nodeId: number;
  /** When the self-quarantine ends at the latest, or null if none has begun or it has ended early. */
  #untilMs: number | null = null;

  constructor(nodeId: number) {
    this.#nodeId = nodeId;
  }

  /** Begins the self-quarantine if the join of a C node excludes this node, or ends it if the proposed ring lacks quorum. */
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

  /** Whether this node must ignore all others, and send them nothing that would end their ring. */
  isSilent(now: Situation): boolean {
    if (this.#untilMs === null || now.nowMs >= this.#untilMs) return false;
    // Do not stay silent while this node's own candidates would be quorate. The join that excluded it may have come
    // from an unstable node that the others do not follow.
    return !now.wouldBeQuorate(proposedMembers(now.gather));
  }
}
