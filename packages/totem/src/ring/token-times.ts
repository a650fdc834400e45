import type { RingCounters } from "./counters.ts";

/** The number of tokens from which the means are computed (spec totem section 18). */
const TOKENS = 100;
/** The work time of a token that this node has held instead of forwarding it. */
const NOT_FORWARDED = -1;

/** Records the timing and backlog of the latest token visits, from which the means are computed. */
export class TokenTimes {
  readonly #receivedMs = new Float64Array(TOKENS);
  /** The time from receiving each token to forwarding it, or `NOT_FORWARDED`. */
  readonly #workMs = new Float64Array(TOKENS);
  readonly #backlog = new Uint32Array(TOKENS);
  #count = 0;

  received(nowMs: number, backlogPackets: number): void {
    const slot = this.#count % TOKENS;
    this.#receivedMs[slot] = nowMs;
    this.#workMs[slot] = NOT_FORWARDED;
    this.#backlog[slot] = backlogPackets;
    this.#count++;
  }

  /** Records that the latest token was forwarded. */
  sent(nowMs: number): void {
    const slot = (this.#count - 1) % TOKENS;
    this.#workMs[slot] = nowMs - this.#receivedMs[slot]!;
  }

  clear(): void {
    this.#count = 0;
  }

  /** Writes the means, in whole units as C does. */
  measure(counters: RingCounters, nowMs: number): void {
    const count = this.#count;
    if (count === 0) return;
    const first = Math.max(0, count - TOKENS);
    const firstMs = this.#receivedMs[first % TOKENS]!;
    const lastMs = this.#receivedMs[(count - 1) % TOKENS]!;
    let workload = 0;
    let passed = 0;
    let backlog = 0;
    for (let i = first; i < count; i++) {
      const slot = i % TOKENS;
      backlog += this.#backlog[slot]!;
      if (this.#workMs[slot] === NOT_FORWARDED) continue;
      workload += this.#workMs[slot]!;
      passed++;
    }
    const gaps = count - first - 1;
    counters.time_since_token_last_received = Math.trunc(nowMs - lastMs);
    if (gaps > 0) counters.mtt_rx_token = Math.trunc((lastMs - firstMs) / gaps);
    if (passed > 0) counters.avg_token_workload = Math.trunc(workload / passed);
    counters.avg_backlog_calc = Math.trunc(backlog / (count - first));
  }
}
