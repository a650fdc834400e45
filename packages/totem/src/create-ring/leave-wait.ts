/** How a node that is leaving waits for its last messages. */
import type { TotemConfig } from "../ring/totem-config.ts";
import type { Totem } from "../totem.ts";

/** Leaves time to send a full queue, however short the ring's timeouts are. */
const LEAVE_TIMEOUT_MIN_MS = 5000;
/** The longest delay that `setTimeout` accepts. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1;

/**
 * Returns how long a leaving node waits by default. Excluding a dead member takes the token timeout and the consensus
 * timeout. Twice that time also covers a second failure during the membership change.
 */
export function leaveTimeoutMs({ tokenTimeoutMs, consensusMs }: TotemConfig): number {
  return Math.min(Math.max(2 * (tokenTimeoutMs + consensusMs), LEAVE_TIMEOUT_MIN_MS), TIMEOUT_MAX_MS);
}

/** @throws RangeError when the timeout is outside the range of a timer */
export function checkTimeout(timeoutMs: number): void {
  if (timeoutMs >= 0 && timeoutMs <= TIMEOUT_MAX_MS) return;
  throw new RangeError(`timeoutMs must be between 0 and ${TIMEOUT_MAX_MS}, but is ${timeoutMs}`);
}

/**
 * Checks `isDone` now and after each token. Resolves with true as soon as the check passes, or with false when the
 * timeout expires or `ended` resolves.
 */
export async function waitForTokens(
  totem: Totem,
  isDone: () => boolean,
  timeoutMs: number,
  ended: Promise<unknown>,
): Promise<boolean> {
  if (isDone()) return true;
  if (timeoutMs === 0) return false;
  const { promise, resolve } = Promise.withResolvers<boolean>();
  const timer = setTimeout(resolve, timeoutMs, false);
  const cancel = totem.groups.afterToken(() => {
    if (!isDone()) return false;
    resolve(true);
    return true;
  });
  void ended.then(() => resolve(false));
  return await promise.finally(() => {
    clearTimeout(timer);
    cancel();
  });
}
