import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { CounterWindow, WINDOW_COUNTERS } from "./counter-window.ts";

describe("the window of counters (spec replay 2)", () => {
  it.each([0, 31, 2 ** 32 - 100, 2 ** 47])(
    "reaches exactly its size behind the highest, from %d on",
    (floor) => {
      const window = new CounterWindow(floor);
      const highest = floor + WINDOW_COUNTERS + 2;
      const counters = [highest, highest, floor + 2, floor + 2, floor + 1];
      expect(counters.map((counter) => window.take(counter))).toEqual([
        "fresh",
        "repeated",
        "fresh",
        "repeated",
        "repeated",
      ]);
    },
  );

  it("refuses what is not above the floor, which never falls", () => {
    const window = new CounterWindow(10);
    expect([window.take(10), window.take(20)]).toEqual(["overtaken", "fresh"]);
    window.raiseFloor(15);
    window.raiseFloor(11);
    expect([window.take(15), window.take(16)]).toEqual(["overtaken", "fresh"]);
  });

  it("agrees with a set of all counters", async () => {
    const near = (middle: number) => fc.integer({ min: middle - 40, max: middle + 40 });
    const step = fc.oneof(near(0), near(WINDOW_COUNTERS), near(-WINDOW_COUNTERS), near(3 * WINDOW_COUNTERS));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200, size: "max" }), (steps) => {
        let highest = 2 ** 32 - 50_000;
        const window = new CounterWindow(0);
        window.take(highest);
        const seen = new Set([highest]);
        for (const offset of steps) {
          const counter = highest + offset;
          const isFresh = !seen.has(counter) && offset >= -WINDOW_COUNTERS;
          expect(window.take(counter)).toBe(isFresh ? "fresh" : "repeated");
          seen.add(counter);
          highest = Math.max(highest, counter);
        }
      }),
    );
  });
});
