import { expect, it } from "vitest";
import { sweepFailures } from "./fault-sweep.ts";
import { type Cost, costOf } from "./lost-hosts.ts";

const C: Cost = { fenced: 10, allFenced: 20, reset: 0, downSeconds: 100, stale: 0 };

it.each([
  ["passes within a tenth of C", { ours: { ...C, fenced: 11 } }, 1, []],
  [
    "fails beyond that",
    { mixed: { ...C, fenced: 12 } },
    1,
    ['fenced is 12 in the ring "mixed", and 10 with C'],
  ],
  ["allows what chance does to C", { ours: { ...C, reset: 3 }, "C again": { ...C, reset: 3 } }, 1, []],
  ["fails if many cases are left out", {}, 2, ["only 1 of 2 cases were compared"]],
])("a sweep of drawn faults %s", (_, costs, count, failures) => {
  expect(sweepFailures([{ C, "C again": C, ours: C, mixed: C, ...costs }], count)).toEqual(failures);
});

it("of the two ends of a path, only the one that fares worse counts as faulty", () => {
  const timesMs = new Map([60_000, 90_000, 10_000].map((ms, i) => [i + 1, ms]));
  const outcome = {
    lostQuorum: new Set([1, 2]),
    withoutServiceMs: timesMs,
    downtimeMs: timesMs,
    staleCNodes: [2],
  };
  const cost = costOf({ senders: [1, 2, 3], suspects: [[[1], [2]]] }, outcome);
  expect(cost).toEqual({ fenced: 1, allFenced: 2, reset: 1, downSeconds: 35, stale: 1 });
});
