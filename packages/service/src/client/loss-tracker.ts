import type { StateLost } from "../definition/library-events.ts";
import type { LossReport } from "../protocol/requests.ts";

/** Decides which of a node's loss reports concern one subscription, across its connections. */
export class LossTracker {
  /** `reconnected` lasts until the first report on the new connection, which covers the time without one. */
  #phase: "knowsNoState" | "following" | "reconnected" = "knowsNoState";
  #lastLossId: string | null = null;

  connected(): void {
    if (this.#phase === "following") this.#phase = "reconnected";
  }

  /** Returns the event for the subscriber, or null if the loss is known or precedes the subscription. */
  receive({ loss, isNew }: LossReport): StateLost | null {
    const concernsSubscriber = isNew || this.#phase === "reconnected";
    this.#phase = "following";
    if (loss === null || loss.id === this.#lastLossId) return null;
    this.#lastLossId = loss.id;
    return concernsSubscriber ? { type: "stateLost", reason: loss.reason } : null;
  }
}
