import { expect, it } from "vitest";
import { serviceStatus, status } from "../../test/node-status.ts";
import { pageServices } from "./page-services.ts";

/** A reading in which each of a service's two operations has these counters. */
function reading(timeMs: number, calls: number, errors: number, sumMs: number, unknownCalls = 0) {
  const operation = {
    kind: "command",
    calls,
    errors,
    latency: { count: calls, sumMs, buckets: [] },
  } as const;
  const operations = ["put", "take"].map((name) => ({ name, ...operation }));
  return { timeMs, state: { ...status({}), services: [{ ...serviceStatus(), operations, unknownCalls }] } };
}

it.each([
  ["of all operations between two readings", reading(0, 10, 1, 50), reading(2000, 30, 4, 110, 2), [21, 4, 3]],
  ["of an idle service, without a latency", reading(0, 10, 1, 50), reading(1000, 10, 1, 50), [0, 0, null]],
  ["as unknown in the first reading", null, reading(1000, 10, 1, 50), [null, null, null]],
  [
    "as unknown if the counters were reset",
    reading(0, 10, 1, 50),
    reading(1000, 2, 0, 9),
    [null, null, null],
  ],
])("gives the rates %s", (_, before, after, expected) => {
  const { callsPerSecond, errorsPerSecond, meanLatencyMs } = pageServices(before, after)[0]!;
  expect([callsPerSecond, errorsPerSecond, meanLatencyMs]).toEqual(expected);
});
