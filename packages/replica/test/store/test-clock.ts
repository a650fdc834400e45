import { type Clock, SYSTEM_CLOCK } from "../../src/store/clock.ts";

/** A clock that moves only when the test says so. */
export class TestClock implements Clock {
  readonly timers = new Set<{ readonly dueMs: number; readonly task: () => void }>();
  #nowMs = 1_000_000;

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallClockMs(): number {
    return 1e12 + this.#nowMs;
  }

  setTimer(delayMs: number, task: () => void): () => void {
    if (delayMs === 0) return SYSTEM_CLOCK.setTimer(0, task);
    const timer = { dueMs: this.#nowMs + delayMs, task };
    this.timers.add(timer);
    return () => void this.timers.delete(timer);
  }

  /** Runs each timer that is due by then once, as after a pause. */
  advance(ms: number): void {
    this.#nowMs += ms;
    for (const timer of this.timers)
      if (timer.dueMs <= this.#nowMs && this.timers.delete(timer)) timer.task();
  }
}
