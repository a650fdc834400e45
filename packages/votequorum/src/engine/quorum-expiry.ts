import type { MembershipObservation, Proposal } from "@corosync/virtual-synchrony";
import { describeObservation } from "@corosync/virtual-synchrony/internal";
import type { Decision } from "./decision.ts";
import type { QuorumDevice } from "./quorum-device.ts";
import type { VoteState } from "./vote-state.ts";

/**
 * Ends the quorum of a node that is cut off from the votes, but never completes a ring (spec services-quorum-cmap-cfg
 * 3.14). Fencing by watchdog relies on the bound that this gives.
 */
export class QuorumExpiry {
  /** The token timeout, or null before the first proposal. */
  #tokenTimeoutMs: number | null = null;
  #cancelTimer: (() => void) | null = null;
  /** Whether the latest installed ring has ended. Its last messages may still be delivered much later. */
  hasRingEnded = false;

  /** @param onExpired called with the reason, just before the quorum ends */
  constructor(
    readonly state: VoteState,
    readonly decision: Decision,
    readonly device: QuorumDevice,
    readonly onExpired?: (reason: MembershipObservation) => void,
  ) {}

  proposed({ candidates, tokenTimeoutMs }: Proposal): void {
    this.#tokenTimeoutMs = tokenTimeoutMs;
    this.hasRingEnded = true;
    this.#review(candidates);
  }

  installed(members: readonly number[]): void {
    this.hasRingEnded = false;
    this.#review(members);
  }

  /**
   * Starts the timer if these nodes lack the votes. Better candidates do not stop it, because an excluded node may
   * propose the others again and again.
   */
  #review(nodeIds: readonly number[]): void {
    const { host, options, voteCount } = this.state;
    if (this.#tokenTimeoutMs === null || this.#cancelTimer !== null || !host.quorum.quorate) return;
    // Until the device has answered for the latest ring, it may have given its votes to the other side.
    if (this.decision.wouldKeepQuorum(nodeIds, voteCount.deviceCasts && !this.device.awaitsPoll)) return;
    const ms = this.#tokenTimeoutMs + (this.device.registered ? options.deviceSyncTimeoutMs : 0);
    this.#cancelTimer = host.setTimer(ms, () => {
      this.#cancelTimer = null;
      if (!host.quorum.quorate) return;
      const reason = { kind: "quorumExpired", nodeIds, ms } as const;
      host.log("warning", `This node gives up its quorum: ${describeObservation(reason)}. ${ADVICE}`);
      this.onExpired?.(reason);
      host.quorum.suspend();
    });
  }

  /** Stops the timer, because the latest ring has counted its votes, unless that ring has ended meanwhile. */
  decided(): void {
    if (this.hasRingEnded) return;
    this.#cancelTimer?.();
    this.#cancelTimer = null;
  }
}

const ADVICE = "The next ring decides again. Check the network connections of these nodes.";
