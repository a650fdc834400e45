import type { DetailedServiceStatus } from "@corosync/client";
import { ratePerSecond, type TimedState } from "./page-cluster.ts";
import type { PageService } from "./page-state.ts";

/** Makes the page's view of the defined services. @param before the previous reading of the same daemon, if any */
export function pageServices(before: TimedState | null, after: TimedState): PageService[] {
  const elapsedMs = after.timeMs - (before ?? after).timeMs;
  return after.state.services.map((service) => {
    const { name, state, version, declaredVersion, bytes, reason, problem } = service;
    const earlier = before?.state.services.find((one) => one.name === name);
    const [then, now] = [earlier && totalsOf(earlier), totalsOf(service)];
    const rate = (key: keyof typeof now) => ratePerSecond(then?.[key], now[key], elapsedMs);
    const [timedCalls, latencyMs] = [rate("timedCalls"), rate("latencyMs")];
    return {
      ...{ name, state, version, declaredVersion, bytes, reason, problem },
      ...(service.isInformation && { isInformation: true }),
      callsPerSecond: rate("calls"),
      errorsPerSecond: rate("errors"),
      meanLatencyMs: timedCalls && latencyMs !== null ? latencyMs / timedCalls : null,
    };
  });
}

/** Adds up the counters of all operations. A call of an unknown operation is an error, and has no latency. */
function totalsOf({ operations, unknownCalls }: DetailedServiceStatus) {
  const sum = (value: (operation: (typeof operations)[number]) => number) =>
    operations.reduce((total, operation) => total + value(operation), 0);
  return {
    calls: sum(({ calls }) => calls) + unknownCalls,
    errors: sum(({ errors }) => errors) + unknownCalls,
    timedCalls: sum(({ latency }) => latency.count),
    latencyMs: sum(({ latency }) => latency.sumMs),
  };
}
