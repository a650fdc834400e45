import { expect, it } from "vitest";
import { estimateTimeMs, majorityRange } from "./agreed-time.ts";

const voters = (length: number) => Array.from({ length }, (_, at) => ({ nodeId: at + 1, votes: 1 }));

it.each([
  [[20, 90, 10], 3, 20, 20],
  [[20, 90, 10], 5, 10, 90],
  [[20, 90, 10], 0, 20, 20],
  [[10, 20], 2, 10, 20],
  [[10, 20], 3, 10, 20],
  [[10, 20, 30, 40], 4, 20, 30],
  [[80, 90], 5, 80, 90],
  [[10], 3, 10, 10],
])(
  "the clocks %j of %i nodes put the time between %i and %i",
  (timesMs, voterCount, earliestMs, latestMs) => {
    expect(majorityRange(timesMs, voters(voterCount))).toEqual({ earliestMs, latestMs });
  },
);

it.each([
  [50, 100],
  [104, 104],
  [900, 110],
])("a node whose time of day is %i estimates %i, up to 10 ms after 100", (timeOfDayMs, estimateMs) => {
  expect(estimateTimeMs(100, 10, timeOfDayMs)).toBe(estimateMs);
});
