// These imports keep working in tests that replace the global timers.
import { performance } from "node:perf_hooks";
import { setImmediate } from "node:timers/promises";

const SLICE_MS = 5;

let virtualRuns = 0;

/**
 * Limits how long an asynchronous loop can block the event loop. A loop that awaits only settled promises never lets
 * timers and sockets run. Its node would then lose the ring's token, and the program's health checks would fail.
 *
 * Each sending loop and each reading loop needs its own `TimeSlice`. Loops that shared one would advance in lockstep,
 * so a fast reader would be held to the pace of a slow loop, and fall further and further behind.
 */
export class TimeSlice {
  /** Null until the loop runs in this turn. */
  #running: { readonly startMs: number; readonly nextTurn: Promise<void> } | null = null;

  /**
   * Returns null if the calling loop may continue. Once `sliceMs` milliseconds have passed since the first call in this
   * turn of the event loop, returns a promise for the next turn, which the caller should await. `sliceMs` defaults to
   * 5.
   */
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

/**
 * Runs a simulation, whose behaviour must not depend on real time. While `run` is in progress, `TimeSlice.turnIfDue`
 * always returns null.
 */
export async function inVirtualTime<T>(run: () => Promise<T>): Promise<T> {
  virtualRuns++;
  try {
    return await run();
  } finally {
    virtualRuns--;
  }
}
