import { whenAborted } from "@corosync/service";
import { type OptionSchemas, POSITIVE, SIGNAL } from "@corosync/service/internal";

/** The longest delay of a Node timer, about 24 days. A timer with a longer one expires at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/** Ways to end a wait. */
export interface WaitOptions {
  /** The longest time that the call may take, in milliseconds. By default there is no limit. */
  readonly waitMs?: number;
  /** Ends the wait when it aborts. */
  readonly signal?: AbortSignal;
}

export const WAIT_OPTIONS: OptionSchemas<WaitOptions> = { waitMs: POSITIVE, signal: SIGNAL };

/**
 * Calls `reached` when the signal aborts or the time is over.
 * @returns a function that cancels this, or null if there is no limit
 */
export function onLimit(
  signal: AbortSignal | undefined,
  waitMs: number | undefined,
  timeout: () => Error,
  reached: (reason: unknown) => void,
): (() => void) | null {
  if (signal === undefined && waitMs === undefined) return null;
  const timer =
    waitMs === undefined || waitMs > TIMER_MAX_MS ? undefined : setTimeout(() => reached(timeout()), waitMs);
  const forget = whenAborted(signal, () => reached(signal!.reason));
  return () => {
    clearTimeout(timer);
    forget();
  };
}
