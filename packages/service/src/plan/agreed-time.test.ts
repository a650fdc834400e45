import { expect, it } from "vitest";
import { estimateTimeMs, startTimeMs } from "./agreed-time.ts";

const clocks = (timesMs: number[]) => timesMs.map((ms) => ({ nowMs: ms, timeOfDayMs: ms }));
const voters = (length: number) => Array.from({ length }, (_, at) => ({ nodeId: at + 1, votes: 1 }));

it.each([
  [[20, 90, 10], 20],
  [[10, 20], 20],
  [[10], 10],
])("a new state starts at the median of the times of day %j", (timesOfDayMs, startMs) => {
  expect(startTimeMs(clocks(timesOfDayMs), [], voters(5))).toBe(startMs);
});

it.each([
  ["the latest state, if the clocks are behind", [1, 1, 1], 3, 7],
  ["the time that a majority has reached", [20, 90, 10], 3, 20],
  ["the time that a majority of all nodes has reached", [20, 90, 10], 5, 10],
  ["the latest state, if most nodes are absent", [90, 90], 5, 7],
  ["the time that most members have reached, without a nodelist", [20, 90, 10], 0, 20],
])("a round starts at %s", (_, timesOfDayMs, voterCount, startMs) => {
  expect(startTimeMs(clocks(timesOfDayMs), clocks([5, 7]), voters(voterCount))).toBe(startMs);
});

it.each([
  [50, 100],
  [104, 104],
  [900, 110],
])("a node whose time of day is %i estimates %i, up to 10 ms after 100", (timeOfDayMs, estimateMs) => {
  expect(estimateTimeMs(100, 10, timeOfDayMs)).toBe(estimateMs);
});
