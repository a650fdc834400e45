import { QUORUM_DEFAULTS } from "@corosync/support/defaults";
import { NO_TIE_BREAKER, type TieBreaker } from "./tie-breaker.ts";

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
  lastManStandingWindowMs: number = QUORUM_DEFAULTS.last_man_standing_window;
  allowDownscale = false;
  trackExpectedVotes = false;
  /** A quorum device is configured. */
  hasDevice = false;
  deviceTimeoutMs: number = QUORUM_DEFAULTS.device.timeout;
  deviceSyncTimeoutMs: number = QUORUM_DEFAULTS.device.sync_timeout;
}
