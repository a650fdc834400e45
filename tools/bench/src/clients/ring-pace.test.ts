import { expect, it } from "vitest";
import { keptPace, paceSamples } from "./ring-pace.ts";

it("parses the client's output and takes the median of the rounds", () => {
  const output = [
    "result churn 6000.0 3000.0 80.4",
    "result groups 8000.0 4000.0 900.0",
    "noise",
    "result readers 7000.0 6300.0 990.0",
    "result stalled 7000.0 7000.0 1000.0",
    // The machine has become slower, and is faster again while the third load of groups runs.
    "result groups 4000.0 3000.0 800.0",
    "result groups 4000.0 8000.0 700.0",
  ];
  const samples = paceSamples(output.join("\n"));
  expect(samples).toHaveLength(6);
  expect(samples[0]).toEqual({
    load: "churn",
    alonePerSecond: 6000,
    besidePerSecond: 3000,
    donePerSecond: 80.4,
  });
  expect(keptPace({ samples }, "groups")).toBeCloseTo(0.75);
});
