/** A link is one-way when the host pings us but ignores this many of our pings, or twice as many if it is lossy. */
const ONE_WAY_PINGS = 8;
/** Only so many count between two pings of the host, because an outage in both directions can fit between them. */
const PINGS_PER_GAP = 4;

/**
 * - unsuspected: the host has not pinged us since its last answer
 * - counting: it has, so it should hear our pings too
 * - oneWay: it has ignored too many of them; only an answer ends this
 */
type State = "unsuspected" | "counting" | "oneWay";

/** Detects a link on which we hear the host, but it does not hear us. */
export class OneWayWatch {
  #state: State = "unsuspected";
  #ignoredPings = 0;
  #pingsInGap = 0;

  get isOneWay(): boolean {
    return this.#state === "oneWay";
  }

  /** Whether the host has ignored more than one ping, although it pings us. */
  get isSuspected(): boolean {
    return this.#state !== "unsuspected" && this.#ignoredPings > 1;
  }

  pingSent(): void {
    if (this.#state === "counting" && this.#pingsInGap++ < PINGS_PER_GAP) this.#ignoredPings++;
  }

  /** Returns true at the moment when the link turns out to be one-way. */
  pingReceived(isLossy: boolean): boolean {
    if (this.#state === "oneWay") return false;
    this.#pingsInGap = 0;
    if (this.#state === "unsuspected") this.#ignoredPings = 0;
    this.#state = this.#ignoredPings < ONE_WAY_PINGS * (isLossy ? 2 : 1) ? "counting" : "oneWay";
    return this.isOneWay;
  }

  pongReceived(): void {
    this.#state = "unsuspected";
  }

  /** Forgets the ignored pings, because the host may not have been there to answer. */
  excuseSilence(): void {
    if (this.#state === "counting") this.#state = "unsuspected";
  }
}
