import { expect, it } from "vitest";
import { keptPace, measurePace } from "../src/clients/ring-pace.ts";

it("the token rate holds up under client churn, stalled readers and 1,000 clients", {
  timeout: 240_000,
}, async () => {
  const pace = await measurePace(3, 1);
  const said = JSON.stringify(pace, null, 1);
  for (const load of ["churn", "readers", "stalled", "groups"] as const) {
    // The token keeps four fifths of its pace if node 1 has its own processor, and under half if all share one.
    expect(keptPace(pace, load), said).toBeGreaterThan(0.5);
    const idle = pace.samples.filter((sample) => sample.load === load && sample.donePerSecond === 0);
    expect(idle, said).toEqual([]);
  }
  expect(pace.lostRings).toBe(0);
});
