import { whenAborted } from "@corosync/service";

/** The longest delay of a Node timer, about 24 days. A timer with a longer one expires at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/** Ways to end a wait. */
export interface WaitOptions {
  /** The longest time that the call may take, in milliseconds. By default there is no limit. */
  readonly waitMs?: number;
  /** Ends the wait when it aborts. */
  readonly signal?: AbortSignal;
}

/**
 * Calls `reached` when the signal aborts or the time is over.
 * @returns a function that cancels this, or null if there is no limit
 * @throws TypeError for a `waitMs` that is not positive
 */
export function onLimit(
  signal: AbortSignal | undefined,
  waitMs: number | undefined,
  timeout: () => Error,
  reached: (reason: unknown) => void,
): (() => void) | null {
  if (signal === undefined && waitMs === undefined) return null;
  if (waitMs !== undefined && !(waitMs > 0)) throw new TypeError(`waitMs must be positive, but is ${waitMs}`);
  const timer =
    waitMs === undefined || waitMs > TIMER_MAX_MS ? undefined : setTimeout(() => reached(timeout()), waitMs);
  const forget = whenAborted(signal, () => reached(signal!.reason));
  return () => {
    clearTimeout(timer);
    forget();
  };
}
