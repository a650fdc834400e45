import { describe, expect, it, vi } from "vitest";
import { idleHost } from "../../test/idle-host.ts";
import type { Culprit } from "../protocol/messages.ts";
import { Culprits } from "./culprits.ts";

const TIMER: Culprit = { type: "timer", name: "sweep", atMs: 5, keyHash: 7 };
const CALLER_LEFT: Culprit = { type: "callerLeft", caller: "1.7.1" };
const membersChanged = (...nodeIds: number[]): Culprit => ({
  type: "membersChanged",
  members: nodeIds.map((nodeId) => ({ nodeId, incarnation: 7 })),
});
const ALL_CHANGED = membersChanged(1, 2, 3);

function setUp(...hung: Culprit[]) {
  const { node, host } = idleHost();
  const expired = vi.fn();
  const culprits = new Culprits(host, expired);
  for (const activity of hung) expect(culprits.note({ activity, hasHung: true })).toBe(true);
  const die = (activity: Culprit) => culprits.note({ activity: { ...activity }, hasHung: false });
  return { node, culprits, expired, die };
}

it("a timer or callback that hangs is a culprit at once", () => {
  expect(setUp(TIMER, CALLER_LEFT, ALL_CHANGED).culprits.list).toEqual([TIMER, CALLER_LEFT, ALL_CHANGED]);
});

it.each(["command", "query"] as const)("a %s is never a culprit", (type) => {
  const { culprits } = setUp();
  expect([culprits.note({ activity: { type, name: "add" }, hasHung: true }), culprits.list]).toEqual([
    false,
    [],
  ]);
});

it("the process has to die in the same function twice in a row", () => {
  const { culprits, die } = setUp();
  const later = { ...TIMER, atMs: 6 };
  expect([TIMER, later, TIMER, TIMER].map(die)).toEqual([false, false, false, true]);
  expect(culprits.list).toEqual([TIMER]);
});

it.each([
  [TIMER, TIMER],
  [CALLER_LEFT, CALLER_LEFT],
  [ALL_CHANGED, membersChanged(1, 2)],
])("a $type stays suspected although a round starts before the process dies again", (first, second) => {
  const { culprits, die } = setUp();
  die(first);
  culprits.roundStarted([], [1]);
  expect([die(second), culprits.list]).toEqual([true, [second]]);
});

it.each([[[TIMER, CALLER_LEFT]], [[]]])(
  "timers and callers are forgotten when a round has started (%#)",
  (dropped) => {
    const { node, culprits } = setUp(TIMER, CALLER_LEFT);
    culprits.roundStarted(dropped, [1]);
    expect([culprits.list, node.timers]).toEqual([[], []]);
  },
);

describe("membersChanged", () => {
  it("is listed only with its last call", () => {
    expect(setUp(membersChanged(1), TIMER, ALL_CHANGED).culprits.list).toEqual([TIMER, ALL_CHANGED]);
  });

  it("stays a culprit until all its members have returned", () => {
    const { node, culprits } = setUp(ALL_CHANGED);
    culprits.roundStarted([membersChanged(1, 2, 3)], [1, 2, 4]);
    expect(culprits.list).toEqual([ALL_CHANGED]);
    culprits.roundStarted([ALL_CHANGED], [1, 2, 3]);
    expect([culprits.list, node.timers]).toEqual([[], []]);
  });

  it("is forgotten if the round has started without dropping it", () => {
    const { culprits } = setUp(ALL_CHANGED);
    culprits.roundStarted([membersChanged(1, 2)], [1, 2]);
    expect(culprits.list).toEqual([]);
  });

  it("is forgotten 60 s after the first round, however many rounds follow", () => {
    const { node, culprits, expired } = setUp(ALL_CHANGED);
    for (const ms of [30_000, 29_999]) {
      culprits.roundStarted([ALL_CHANGED], [1, 2]);
      node.pass(ms);
    }
    expect(expired).not.toHaveBeenCalled();
    node.pass(1);
    expect([culprits.list, expired.mock.calls.length, node.timers]).toEqual([[], 1, []]);
  });

  it("does not expire at the time of an earlier call", () => {
    const { node, culprits } = setUp(ALL_CHANGED);
    culprits.roundStarted([ALL_CHANGED], [1, 2]);
    culprits.note({ activity: membersChanged(1, 2), hasHung: true });
    node.pass(60_000);
    expect(culprits.list).toEqual([membersChanged(1, 2)]);
  });
});
