import type { ServiceHost } from "@corosync/engine";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { drawSeed } from "../protocol/seed.ts";

/** How long timers are held back, as a multiple of the time that the round has taken to begin serving. */
const HOLD_FACTOR = 10;
const HOLD_MAX_MS = 120_000;

type State =
  /** Another member is watching the timers, or the round has ended. */
  | { readonly name: "off" }
  /** This node is responsible for the timers, but is not waiting for any. */
  | { readonly name: "idle" }
  | { readonly name: "armed"; readonly atMs: number; cancel(): void }
  /** A `tick` has been multicast, and has not been applied yet. */
  | { readonly name: "sent" };

export interface TickerParts {
  readonly host: Pick<ServiceHost, "nowMs" | "setTimer" | "random">;
  readonly replica: Pick<LocalReplica, "nowMs">;
}

/**
 * Fires the service's timers. Only the member with the lowest node id watches the timers. When a timer is due, that
 * member multicasts a `tick`, which advances the monotonic time on all members.
 */
export class Ticker {
  #state: State;
  #cancelHoldTimer: (() => void) | null = null;

  constructor(
    private readonly round: RoundContext,
    private readonly parts: TickerParts,
  ) {
    const [lowest] = round.members.keys();
    this.#state = { name: lowest === round.self.nodeId ? "idle" : "off" };
  }

  get isWatching(): boolean {
    return this.#state.name !== "off";
  }

  tickApplied(): void {
    if (this.#state.name === "sent") this.#state = { name: "idle" };
  }

  /**
   * Schedules a `tick` for the monotonic time `atMs`, unless an earlier tick is scheduled or another member watches the
   * timers. An unnecessary tick, for a timer that has been cancelled, does no harm.
   */
  tickAt(atMs: number): void {
    const { send } = this.round;
    const { host, replica } = this.parts;
    const state = this.#state;
    if (state.name === "off" || state.name === "sent") return;
    if (state.name === "armed") {
      if (state.atMs <= atMs) return;
      state.cancel();
    }
    const cancel = host.setTimer(Math.max(0, atMs - replica.nowMs), () => {
      this.#state = { name: "sent" };
      send({ type: "tick", nowMs: replica.nowMs, seed: drawSeed(host) });
    });
    this.#state = { name: "armed", atMs, cancel };
  }

  /** Schedules the `tick` that runs the held timers again; see plan/held-timers.ts. Call it when the round begins to serve. */
  endHoldLater(): void {
    const { send, beganAtMs } = this.round;
    const { host, replica } = this.parts;
    if (!this.isWatching) return;
    this.#cancelHoldTimer = host.setTimer(
      Math.min(HOLD_FACTOR * (host.nowMs() - beganAtMs), HOLD_MAX_MS),
      () => send({ type: "tick", nowMs: replica.nowMs, seed: drawSeed(host), endsHold: true }),
    );
  }

  end(): void {
    this.#cancelHoldTimer?.();
    if (this.#state.name === "armed") this.#state.cancel();
    this.#state = { name: "off" };
  }
}
