import { expect, it } from "vitest";
import { unstableTables } from "./unstable-tables.ts";

function run(fault: string, ring: string, hostsReset: number) {
  return { fault, ring, figures: { hostsReset, hostsLosingQuorum: 0, outageMs: 0, pauseMs: 0, returnMs: 0 } };
}

const RUNS = [run("flaps", "C", 3), run("flaps", "ours", 1), run("freezes", "C", 1)];

it("adds up the hosts, and counts a reset that only one round had", () => {
  const rounds = [0, 0, 0, 1].map((hosts) => run("freezes", "ours", hosts));
  expect(unstableTables([...RUNS, ...rounds])[0]).toContainEqual(["sum", "4.00", "1.25"]);
});

it("gives no sum for a ring with a failed run", () => {
  const [resets] = unstableTables([...RUNS, { fault: "freezes", ring: "ours", figures: null }]);
  expect(resets).toContainEqual(["sum", "4.00", "failed"]);
});
