import { newRingCounters } from "./counters.ts";
import { Timer } from "./deadlines.ts";
import { OVERLOAD_ADVICE } from "./path-warnings.ts";
import type { RingCore } from "./ring-core.ts";

/** How often the means are computed (spec totem section 18). */
export const STATISTICS_INTERVAL_MS = 1500;
/** More consecutive failures or gathers than these suggest that a local fault isolates this node (spec totem 15.2). */
const SEND_FAILURES_MAX = 30;
const CONTINUOUS_GATHERS_MAX = 3;

export function statisticsTimerExpired(core: RingCore): void {
  const { counters } = core;
  core.tokenTimes.measure(counters, core.nowMs);
  const gathering = counters.continuous_gather > CONTINUOUS_GATHERS_MAX;
  const failing = counters.continuous_sendmsg_failures > SEND_FAILURES_MAX;
  counters.firewall_enabled_or_nic_failure = gathering || failing ? 1 : 0;
  if (gathering || failing) {
    const reason = gathering ? "the nodes do not agree on the members" : "sending multicasts keeps failing";
    const advice =
      !failing && core.health.isOverloaded(core.nowMs)
        ? OVERLOAD_ADVICE
        : "Check this host's firewall and network, or run corosync-doctor.";
    core.log("warning", `No ring can form: ${reason}. ${advice}`);
  }
  core.deadlines.arm(Timer.statistics, core.nowMs + STATISTICS_INTERVAL_MS);
}

/** Resets all counters. */
export function clearCounters(core: RingCore): void {
  Object.assign(core.counters, newRingCounters());
  core.tokenTimes.clear();
}
