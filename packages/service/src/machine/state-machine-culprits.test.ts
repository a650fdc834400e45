import { describe, expect, it } from "vitest";
import { schemaOf } from "../../test/bank-ring.ts";
import { ABSENT, type Lines, Machine, ONE } from "../../test/list-machine.ts";
import type { Culprit } from "../protocol/messages.ts";
import type { Activity } from "../protocol/tasks.ts";
import { serialize } from "../values/state-slices.ts";
import { Transaction } from "./transaction/transaction.ts";

/** A machine whose callbacks add to its lines, with the activities that it has announced since its first round. */
function setUp() {
  const activities: (Activity | null)[] = [];
  const machine = new Machine(
    {
      queries: { count: (lines) => lines.length },
      callerLeft: (lines, caller) => void lines.push(caller),
      membersChanged: (lines, change) => void lines.push(change),
    },
    (activity) => activities.push(activity),
  );
  const transaction = new Transaction(machine.inner.snapshot);
  (machine.lines as Lines).length = 0;
  transaction.prepare();
  transaction.commit([]);
  activities.length = 0;
  return { machine, activities };
}

/** Returns the activity that another machine announces first during `work`. */
function culpritOf(type: Culprit["type"], work: (machine: Machine) => void): Culprit {
  const { machine, activities } = setUp();
  work(machine);
  return activities.find((activity) => activity?.type === type) as Culprit;
}

it("each function is announced before it runs, and the end of each timer and callback too", () => {
  const { machine, activities } = setUp();
  machine.do((_, { timers }) => timers.set("key", 5, "add"), ABSENT);
  machine.run({ type: "query", text: `count ${serialize(undefined)}` });
  machine.startWith([1], 5);
  expect(activities).toEqual([
    { type: "command", name: "work" },
    { type: "query", name: "count" },
    { type: "membersChanged", members: [{ nodeId: 1, incarnation: 7 }] },
    null,
    { type: "timer", name: "add", atMs: 5, keyHash: expect.any(Number) },
    null,
    { type: "callerLeft", caller: ABSENT },
    null,
  ]);
});

it("a schema is announced as a query, because it runs on one node only", () => {
  const activities: unknown[] = [];
  const schemas = { add: schemaOf((value) => ({ value })) };
  const machine = new Machine({ schemas }, (activity) => activities.push(activity));
  machine.run({ type: "validate", id: 1, text: `add ${serialize(1)}` });
  expect(activities).toEqual([{ type: "query", name: "add" }]);
});

describe("a timer that is a culprit", () => {
  const set = (machine: Machine, delayMs: number, ...keys: string[]) =>
    machine.do((_, { timers }) => keys.map((key) => timers.set(key, delayMs, "add", key)));
  const culprit = () =>
    culpritOf("timer", (machine) => {
      set(machine, 5, "b");
      machine.tick(5);
    });

  it("is cancelled, while the other timers of that time run", () => {
    const { machine } = setUp();
    set(machine, 5, "a", "b", "c");
    machine.startWith([1, 2], 10, [culprit(), culprit()]);
    expect(machine.lines).toEqual(["a", "c"]);
  });

  it("does not stand for a later timer with the same key", () => {
    const { machine } = setUp();
    set(machine, 6, "b");
    machine.startWith([1, 2], 10, [culprit()]);
    expect(machine.lines).toEqual(["b"]);
  });
});

it("a caller whose callerLeft is a culprit is removed without that call", () => {
  const { machine } = setUp();
  for (const caller of [ONE, ABSENT, "3.7.2"]) machine.do(() => undefined, caller);
  const { callers } = machine.startWith([1, 2], 0, [{ type: "callerLeft", caller: ABSENT }]);
  expect([machine.lines, callers]).toEqual([["3.7.2"], [ONE]]);
});

describe("a call of membersChanged that is a culprit", () => {
  const culprits = () => [culpritOf("membersChanged", (machine) => machine.startWith([1, 2, 3]))];

  it("counts as made, and is followed by no call while its members return", () => {
    const { machine } = setUp();
    for (const nodeIds of [[1], [1, 3], [1, 2, 3]]) machine.startWith(nodeIds, 0, culprits());
    machine.startWith([1, 2, 3]);
    expect(machine.lines).toEqual([]);
  });

  it("does not hide a further member", () => {
    const { machine } = setUp();
    machine.startWith([1, 2, 3, 4], 0, culprits());
    expect(machine.lines).toEqual([{ joined: [4], left: [] }]);
  });

  it("is followed by a call for the members that have not returned, once it is forgotten", () => {
    const { machine } = setUp();
    machine.startWith([1, 2], 0, culprits());
    machine.startWith([1, 2]);
    expect(machine.lines).toEqual([{ joined: [], left: [3] }]);
  });
});
