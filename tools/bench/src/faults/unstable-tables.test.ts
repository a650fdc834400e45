import { expect, it } from "vitest";
import { unstableTables } from "./unstable-tables.ts";

function run(fault: string, ring: string, outageMs: number) {
  return { fault, ring, figures: { pauseMs: 0, mergeMs: 0, unstable: { outageMs, excludesHealthy: false } } };
}

const RUNS = [run("flaps", "C", 30_000), run("flaps", "ours", 8000), run("freezes", "C", 10_000)];

it("adds up the outages, and compares the sums with C's", () => {
  expect(unstableTables([...RUNS, run("freezes", "ours", 2000)])[0]!.slice(-2)).toEqual([
    ["sum", "40.0 s", "10.0 s"],
    ["sum / C", "1.00", "0.25"],
  ]);
});

it("gives no sum for a ring with a failed run", () => {
  const [outages] = unstableTables([...RUNS, { fault: "freezes", ring: "ours", figures: null }]);
  expect(outages).toContainEqual(["sum", "40.0 s", "failed"]);
});
