import { expect, it } from "vitest";
import { idleRound, ignore } from "../../test/idle-round.ts";
import { StateComparison } from "./state-comparison.ts";

function setUp() {
  const setting = idleRound();
  return { ...setting, comparison: new StateComparison(setting.round, setting.parts, ignore) };
}

it("many uses of the state schedule one comparison", () => {
  const { comparison, node } = setUp();
  for (let count = 0; count < 2; count++) comparison.stateUsed();
  expect(node.timers).toHaveLength(1);
});

it("the end of the round cancels the scheduled comparison", () => {
  const { comparison, node } = setUp();
  comparison.stateUsed();
  comparison.end();
  expect(node.timers).toEqual([]);
});

it("a state that could not be serialized stays a problem until a whole walk has succeeded", () => {
  const { comparison, answer, problem } = setUp();
  const results = [{ failure: "why" }, { digest: 1, isLast: false }, { digest: 2, isLast: true }];
  const isListed = results.map((digest, number) => {
    comparison.compare(number);
    answer({ digest });
    return problem() !== null;
  });
  expect(isListed).toEqual([true, true, false]);
});
