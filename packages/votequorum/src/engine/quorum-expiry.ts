import type { MembershipObservation, Proposal } from "@corosync/virtual-synchrony";
import { describeObservation } from "@corosync/virtual-synchrony/internal";
import type { Decision } from "./decision.ts";
import type { QuorumDevice } from "./quorum-device.ts";
import type { VoteState } from "./vote-state.ts";

/** What a timer waits for: a ring that counts its votes, or only the quorum device's vote, if that would be enough. */
type Awaited = "ring" | "device";

/**
 * Ends the quorum of a node that is cut off from the votes, but never completes a ring (spec services-quorum-cmap-cfg
 * 3.14). Fencing by watchdog relies on the bound that this gives.
 */
export class QuorumExpiry {
  /** The token timeout, or null before the first proposal. */
  #tokenTimeoutMs: number | null = null;
  /** The functions that cancel the running timers. */
  readonly #timers = new Map<Awaited, () => void>();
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

  /** The device has voted for the latest installed ring, so the other side does not have its votes. */
  deviceVoted(): void {
    this.#stop("device");
  }

  /** Stops the timers, because the latest ring has counted its votes, unless that ring has ended meanwhile. */
  decided(): void {
    if (this.hasRingEnded) return;
    this.#stop("ring");
    this.#stop("device");
  }

  /**
   * Starts a timer if these nodes lack the votes. Better candidates do not stop it, because an excluded node may
   * propose the others again and again.
   */
  #review(nodeIds: readonly number[]): void {
    const { decision, device, state } = this;
    if (!state.host.quorum.quorate) return;
    // Until the device has answered for the latest ring, it may have given its votes to the other side.
    if (decision.wouldKeepQuorum(nodeIds, state.voteCount.deviceCasts && !device.awaitsPoll)) return;
    this.#start(decision.wouldKeepQuorum(nodeIds, device.registered) ? "device" : "ring", nodeIds);
  }

  #start(awaited: Awaited, nodeIds: readonly number[]): void {
    if (this.#tokenTimeoutMs === null || this.#timers.has(awaited)) return;
    const { host, options } = this.state;
    const ms = this.#tokenTimeoutMs + (this.device.registered ? options.deviceSyncTimeoutMs : 0);
    const cancel = host.setTimer(ms, () => {
      this.#timers.delete(awaited);
      if (!host.quorum.quorate) return;
      const reason = { kind: "quorumExpired", nodeIds, ms } as const;
      host.log("warning", `This node gives up its quorum: ${describeObservation(reason)}. ${ADVICE}`);
      this.onExpired?.(reason);
      host.quorum.suspend();
    });
    this.#timers.set(awaited, cancel);
  }

  #stop(awaited: Awaited): void {
    this.#timers.get(awaited)?.();
    this.#timers.delete(awaited);
  }
}

const ADVICE = "The next ring decides again. Check the network connections of these nodes.";
