import type { RemoteInfo } from "node:dgram";

/** The most turns of the event loop that a token waits. */
const TURNS_MAX = 4;
/** The most tokens that are queued. Any more would be duplicates. */
const WAITING_MAX = 8;

/**
 * Holds a token back until a turn of the event loop brings no more multicasts. Messages that were sent before
 * the token are then handled before it, although they come on another socket (spec totem 10 step 3). The wait
 * is bounded, because it only saves retransmissions.
 */
export class MulticastFirst {
  #waiting: { bytes: Uint8Array; from: RemoteInfo }[] = [];
  #turnsLeft = 0;
  #multicastSeen = false;
  readonly #deliver: (token: Uint8Array, from: RemoteInfo) => void;

  constructor(deliver: (token: Uint8Array, from: RemoteInfo) => void) {
    this.#deliver = deliver;
  }

  multicastArrived(): void {
    this.#multicastSeen = true;
  }

  /** @param token must not be modified after the call */
  hold(token: Uint8Array, from: RemoteInfo): void {
    if (this.#waiting.length === WAITING_MAX) return;
    this.#waiting.push({ bytes: token, from });
    if (this.#waiting.length > 1) return;
    this.#turnsLeft = TURNS_MAX;
    setImmediate(() => this.#turnEnded());
  }

  #turnEnded(): void {
    this.#turnsLeft--;
    const quiet = !this.#multicastSeen;
    this.#multicastSeen = false;
    if (!quiet && this.#turnsLeft > 0) {
      setImmediate(() => this.#turnEnded());
      return;
    }
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const { bytes, from } of waiting) this.#deliver(bytes, from);
  }
}
