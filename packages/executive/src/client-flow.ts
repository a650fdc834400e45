import { FlowControl } from "@corosync/ipc/internal";
import type { ProcessGroups } from "@corosync/virtual-synchrony";
import type { ServiceEndpoint } from "./service-endpoint.ts";

/**
 * The share of its turn that a client gets, by how full the queue towards the ring is. C gives its clients high,
 * medium and low priority instead (spec services-cpg-sam 1.7).
 */
const TURN_SHARES = { low: 1, good: 1 / 2, high: 1 / 4, critical: 1 / 4 } as const;

/**
 * Whether requests wait for room on the ring: `none` do, they are `waiting` for the next token, or they are being
 * `offered` again, and those that still find no room will go back to waiting.
 */
type DeferredRequests = "none" | "waiting" | "offered";

/** Slows the clients of all services down to what the ring can take. */
export class ClientFlow {
  readonly #totem: ProcessGroups;
  readonly #endpoints: readonly ServiceEndpoint[];
  readonly #isSynchronizing: () => boolean;
  #queueFull = false;
  #deferred: DeferredRequests = "none";

  /** @param endpoints the list of the executive, which grows as services start */
  constructor(totem: ProcessGroups, endpoints: readonly ServiceEndpoint[], isSynchronizing: () => boolean) {
    this.#totem = totem;
    this.#endpoints = endpoints;
    this.#isSynchronizing = isSynchronizing;
  }

  /** Whether the requests that need the ring have to wait. */
  get isRingBusy(): boolean {
    return this.#queueFull || this.#isSynchronizing();
  }

  /** Signals to clients whether to send (spec ipc 8.3), and how much they may send at once. */
  update(): void {
    const level = this.#totem.queueLevel;
    const hasDrained = this.#queueFull && level !== "critical";
    this.#queueFull = level === "critical";
    const word = this.isRingBusy ? FlowControl.offForBulk : FlowControl.open;
    for (const endpoint of this.#endpoints) {
      endpoint.setFlowControl(word);
      endpoint.setTurnShare(TURN_SHARES[level]);
      if (hasDrained) endpoint.offerAgain();
    }
  }

  /** Offers the deferred requests to their services again. */
  offerAgain(): void {
    for (const endpoint of this.#endpoints) endpoint.offerAgain();
  }

  /** Records that a request found no room. Such requests are offered again after each token, until none is left. */
  requestWaits(): void {
    const isScheduled = this.#deferred !== "none";
    this.#deferred = "waiting";
    if (isScheduled) return;
    this.#totem.afterToken(() => {
      this.#deferred = "offered";
      this.offerAgain();
      if (this.#deferred === "offered") this.#deferred = "none";
      return this.#deferred === "none";
    });
  }
}
