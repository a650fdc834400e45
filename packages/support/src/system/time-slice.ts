// These imports keep working in tests that replace the global timers.
import { performance } from "node:perf_hooks";
import { setImmediate } from "node:timers/promises";

const SLICE_MS = 5;

let virtualRuns = 0;

/**
 * Limits how long a loop keeps the event loop from turning. A loop that awaits only settled promises never lets timers
 * and sockets run, so its node would lose the token, and its health checks would fail.
 *
 * Each sender and each reader needs its own slice. Loops that shared one would advance in lockstep, so a quick reader
 * would fall ever further behind next to a slow loop.
 */
export class TimeSlice {
  /** Null until the loop runs in this turn. */
  #running: { readonly startMs: number; readonly nextTurn: Promise<void> } | null = null;

  /** Returns a promise for the next turn of the event loop if the first call of this turn was `sliceMs` ago, or else null. */
  turnIfDue(sliceMs = SLICE_MS): Promise<void> | null {
    if (virtualRuns > 0) return null;
    const nowMs = performance.now();
    this.#running ??= { startMs: nowMs, nextTurn: this.#endAtNextTurn() };
    return nowMs < this.#running.startMs + sliceMs ? null : this.#running.nextTurn;
  }

  async #endAtNextTurn(): Promise<void> {
    await setImmediate();
    this.#running = null;
  }
}

/** Runs a simulation, whose course must not depend on real time. No turn is due meanwhile. */
export async function inVirtualTime<T>(run: () => Promise<T>): Promise<T> {
  virtualRuns++;
  try {
    return await run();
  } finally {
    virtualRuns--;
  }
}
