import type { ServiceHost } from "@corosync/engine";
import type { LocalReplica } from "../journal/local-replica.ts";
import type { RoundContext } from "../protocol/round-context.ts";
import { drawSeed } from "../protocol/seed.ts";

type State =
  /** Another member is watching the timers, or the round has ended. */
  | { readonly name: "off" }
  /** This node is responsible for the timers, but is not waiting for any. */
  | { readonly name: "idle" }
  | { readonly name: "armed"; readonly atMs: number; cancel(): void }
  /** A `tick` has been multicast, and has not been applied yet. */
  | { readonly name: "sent" };

export interface TickerParts {
  readonly host: Pick<ServiceHost, "setTimer" | "random">;
  readonly replica: Pick<LocalReplica, "nowMs">;
}

/**
 * Fires the service's timers. Only the member with the lowest node id watches the timers. When a timer is due, that
 * member multicasts a `tick`, which advances the agreed time on all members.
 */
export class Ticker {
  #state: State;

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
   * Schedules a `tick` for the agreed time `atMs`, unless an earlier tick is scheduled or another member watches the
   * timers. An unnecessary tick, for a timer that has been cancelled, does no harm.
   *
   * @param atMs undefined if no timer is pending
   */
  tickAt(atMs: number | undefined): void {
    const { send } = this.round;
    const { host, replica } = this.parts;
    const state = this.#state;
    if (atMs === undefined || state.name === "off" || state.name === "sent") return;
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

  end(): void {
    if (this.#state.name === "armed") this.#state.cancel();
    this.#state = { name: "off" };
  }
}
