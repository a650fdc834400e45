import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Histogram } from "./histogram.ts";

it("counts in each bucket the durations that do not exceed its bound", async () => {
  const bounds = new Histogram().read().buckets.map(({ upToMs }) => upToMs);
  const duration = fc.oneof(
    fc.constantFrom(...bounds),
    fc.double({ min: 0, max: 20_000, noNaN: true }),
    fc.nat(20_000),
  );
  await fc.assert(
    fc.property(fc.array(duration), (durations) => {
      const histogram = new Histogram();
      for (const ms of durations) histogram.add(ms);
      expect(histogram.read()).toEqual({
        count: durations.length,
        sumMs: durations.reduce((sum, ms) => sum + ms, 0),
        buckets: bounds.map((upToMs) => ({ upToMs, count: durations.filter((ms) => ms <= upToMs).length })),
      });
    }),
  );
});
