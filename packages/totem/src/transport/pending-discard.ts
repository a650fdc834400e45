/** After this many turns of the event loop without a packet, the sockets count as empty. */
const QUIET_TURNS = 2;
/** The most turns to discard for when packets keep arriving. Each turn reads about 32 packets. */
const TURNS_MAX = 256;

/**
 * Discards the packets that are queued on the sockets (spec totem 13.3). Sockets cannot be drained synchronously, so
 * the packets are dropped as they are read over the next turns of the event loop.
 */
export class PendingDiscard {
  #turnsLeft = 0;
  /** The turns that have ended since the last packet. */
  #quiet = 0;

  start(): void {
    if (this.#turnsLeft === 0) setImmediate(() => this.#nextTurn());
    this.#turnsLeft = TURNS_MAX;
    this.#quiet = 0;
  }

  /** Whether a packet that comes in now is to be thrown away. */
  get isActive(): boolean {
    return this.#turnsLeft > 0;
  }

  packetArrived(): void {
    this.#quiet = 0;
  }

  #nextTurn(): void {
    this.#turnsLeft = this.#quiet === QUIET_TURNS ? 0 : this.#turnsLeft - 1;
    this.#quiet++;
    if (this.#turnsLeft > 0) setImmediate(() => this.#nextTurn());
  }
}
