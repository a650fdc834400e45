import { whenAborted } from "@corosync/engine";
import { type OptionSchemas, POSITIVE, SIGNAL } from "@corosync/support";
import type { Clock } from "../store/clock.ts";

/** The longest delay of a Node timer, about 24 days. A timer with a longer one expires at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/** The options that limit how long a call on a replicated map waits. */
export interface WaitOptions {
  /**
   * How long the call may wait without making progress, in milliseconds. The timeout restarts with each step of a call
   * that has several steps, and whenever an earlier write of this program is applied. Defaults to the `waitMs` given to
   * `replicatedMap`, or else to no limit. For a fixed deadline, use `signal`.
   */
  readonly waitMs?: number;
  /** A signal that ends the call's wait when it is aborted. A write that has already been sent may still be applied. */
  readonly signal?: AbortSignal;
}

export const WAIT_OPTIONS: OptionSchemas<WaitOptions> = { waitMs: POSITIVE, signal: SIGNAL };

/**
 * Calls `reached` when the signal aborts or the time is over.
 * @param progressMs returns the time of the last progress, from which `waitMs` counts again
 * @returns a function that cancels this, or null if there is no limit
 */
export function onLimit(
  clock: Clock,
  signal: AbortSignal | undefined,
  waitMs: number | undefined,
  timeout: () => Error,
  reached: (reason: unknown) => void,
  progressMs: () => number = () => Number.NEGATIVE_INFINITY,
): (() => void) | null {
  if (signal === undefined && waitMs === undefined) return null;
  let cancelTimer: (() => void) | undefined;
  const expire = () => {
    const leftMs = progressMs() + waitMs! - clock.monotonicMs();
    if (leftMs > 0) cancelTimer = clock.setTimer(leftMs, expire);
    else reached(timeout());
  };
  if (waitMs !== undefined && waitMs <= TIMER_MAX_MS) cancelTimer = clock.setTimer(waitMs, expire);
  const forget = whenAborted(signal, () => reached(signal!.reason));
  return () => {
    cancelTimer?.();
    forget();
  };
}
