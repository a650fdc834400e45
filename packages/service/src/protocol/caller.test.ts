import { expect, it } from "vitest";
import { callerOf, isCallerOn, NO_CALLER, nodeOfCaller } from "./caller.ts";

it.each([
  [{ nodeId: 1, incarnation: 2 }, true],
  [{ nodeId: 1, incarnation: 22 }, false],
  [{ nodeId: 11, incarnation: 2 }, false],
])("a caller on %o is on run 2 of node 1: %s", (member, isOn) => {
  const caller = callerOf(member, 3);
  expect(isCallerOn(caller, { nodeId: 1, incarnation: 2 })).toBe(isOn);
  expect(nodeOfCaller(caller)).toBe(member.nodeId);
});

it("the caller of the first timers is on no node", () => {
  expect(nodeOfCaller(NO_CALLER)).toBe(0);
});
