import { NO_TIE_BREAKER, type TieBreaker } from "./tie-breaker.ts";

/** The poll timeouts of a quorum device in milliseconds: in normal operation, and during a synchronization. */
export const DEFAULT_DEVICE_TIMEOUT_MS = 10_000;
export const DEFAULT_DEVICE_SYNC_TIMEOUT_MS = 30_000;
/** Milliseconds that last_man_standing waits before it lowers expected votes. */
export const DEFAULT_LAST_MAN_STANDING_WINDOW_MS = 10_000;

/** The options of the configuration, with the changes that the engine has made (spec services-quorum-cmap-cfg 3.2). */
export class VoteOptions {
  twoNode = false;
  waitForAll = false;
  /** `wait_for_all` is not configured, so it follows `two_node`. */
  waitForAllFollows = false;
  tieBreaker: TieBreaker = NO_TIE_BREAKER;
  /** The tie breaker configured at startup. It is restored whenever the configuration is read again. */
  initialTieBreaker: TieBreaker = NO_TIE_BREAKER;
  lastManStanding = false;
  lastManStandingWindowMs = DEFAULT_LAST_MAN_STANDING_WINDOW_MS;
  allowDownscale = false;
  trackExpectedVotes = false;
  /** A quorum device is configured. */
  hasDevice = false;
  deviceTimeoutMs = DEFAULT_DEVICE_TIMEOUT_MS;
  deviceSyncTimeoutMs = DEFAULT_DEVICE_SYNC_TIMEOUT_MS;
}
