import { expect, it } from "vitest";
import { heldCommandsOf } from "./held-timers.ts";

/** The timers of `poll` have differed in entry 5. Those of `sweep` have differed only in entry 6, as a consequence. */
const members = [1, 2].map((nodeId) => ({
  copy: { epoch: { id: "e" } },
  timerRuns: [
    { position: 5, command: "poll", hash: nodeId },
    { position: 5, command: "sweep", hash: 7 },
    { position: 6, command: "sweep", hash: nodeId },
  ],
}));

it.each([
  ["no majority agrees", false, ["poll"]],
  ["a majority agrees", true, []],
  ["no commit needs a majority", undefined, []],
])("holds the commands of the first difference only without a majority: %s", (_, isKeptByMajority, held) => {
  const difference = { epochId: "e", position: 5 };
  expect(heldCommandsOf({ members, chosen: [members[0]], difference, isKeptByMajority })).toEqual(held);
});
