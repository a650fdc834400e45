import { describe, expect, it } from "vitest";
import { RESERVED_EVENT_TYPES } from "../src/definition/definition.ts";
import { type CommandContext, ServiceError } from "../src/index.ts";
import { type Bank, type BankOptions, BankRing, onAllNodes, outcomeOf, turns, unite } from "./bank-ring.ts";

/** Changes the state, the timers and the events, and then throws. */
function spoil(state: Bank, context: CommandContext<{ type: string }>, error: unknown): never {
  state.lines.push("spoiled");
  state.accounts.clear();
  context.emit({ type: "added", line: "spoiled" } as { type: "added" });
  context.timers.set("spoiled", 1, "add", "spoiled by a timer");
  throw error;
}

const throwing = (error: unknown): BankOptions => ({
  commands: { custom: (state, _argument, context) => spoil(state, context, error) },
});

/** Checks the state on all nodes, after any timer has had time to run, and again after a replay of the journals. */
async function expectState(ring: BankRing, lines: unknown[], balance = 100): Promise<void> {
  for (const when of ["as applied", "as replayed"]) {
    ring.run(1000);
    expect(await ring.allLines(), when).toEqual(onAllNodes(lines));
    for (const nodeId of ring.nodeIds) expect(await ring.teller(nodeId).balance(), when).toBe(balance);
    expect(ring.nodeIds.flatMap((nodeId) => ring.errors(nodeId)).join()).not.toContain("differ");
    ring.crashAll();
  }
}

describe.each<[string, BankOptions]>([
  ["with requireQuorum", {}],
  ["without requireQuorum", { merge: unite }],
])("%s", (_title, options) => {
  it("a command that throws changes no state, sets and cancels no timer, and emits nothing", async () => {
    const ring = BankRing.of(options);
    const events = await Promise.all(ring.nodeIds.map((nodeId) => ring.events(nodeId)));
    const teller = ring.teller(2);
    await teller.later({ key: "reminder", ms: 500, command: "add", argument: "reminder" });
    await expect(teller.withdraw(150)).rejects.toMatchObject({ name: "ServiceError", code: "LOW" });
    ring.run(1000);
    await turns();
    expect(events).toEqual(onAllNodes(["reminder"]));
    await expectState(ring, ["reminder"]);
  });

  it("the same command has all these effects if it returns", async () => {
    const ring = BankRing.of(options);
    const events = await ring.events(3);
    const teller = ring.teller(2);
    await teller.later({ key: "reminder", ms: 500, command: "add", argument: "reminder" });
    expect(await teller.withdraw(30)).toBe(70);
    ring.run(1000);
    await turns();
    expect(events).toEqual(["withdrawn 30", "receipt 30"]);
    await expectState(ring, events, 70);
  });

  it("the clock and the random values are the same on all nodes and in a replay", async () => {
    const ring = BankRing.of(options);
    const drawn: unknown[][] = [];
    for (const nodeId of [1, 1, 3]) {
      ring.pass(1000);
      drawn.push(await ring.teller(nodeId).draw());
    }
    expect(drawn.map((values) => values.slice(3))).toEqual(
      [1000, 2000, 3000].map((ms) => [ms, new Date(ms)]),
    );
    expect(new Set(drawn.flatMap((values) => values.slice(0, 3))).size).toBe(9);
    await expectState(ring, drawn);
  });
});

it("a later command that throws undoes its change of a value that an earlier command has stored", async () => {
  const custom = ({ accounts, lines }: Bank, fails: boolean) => {
    if (!fails) return [accounts.set("bob", 1).size, lines.push({ count: 0 })];
    Object.assign(lines[0]!, { count: accounts.get("bob") });
    throw new Error(`Bob has ${accounts.get("bob")}.`);
  };
  const ring = BankRing.of({ commands: { custom } });
  await ring.teller(1).custom(false);
  await expect(ring.teller(2).custom(true)).rejects.toThrow("Bob has 1.");
  await expectState(ring, [{ count: 0 }]);
});

it("a command that stores a function fails, and has no effect", async () => {
  const ring = BankRing.of({ commands: { custom: ({ lines }: Bank) => lines.push("first", () => 1) } });
  await expect(ring.teller(1).custom()).rejects.toThrow("cannot hold a function");
  await expectState(ring, []);
});

it("subscribers get the event of a timer and that of the command in the same entry", async () => {
  const ring = BankRing.of();
  const events = await ring.events(3);
  await ring.teller(2).later({ key: "due", ms: 100, command: "add", argument: "due" });
  ring.node(2).pass(100);
  await ring.teller(2).add("call");
  await turns();
  expect([events, ring.messages(1, "tick")]).toEqual([["due", "call"], []]);
});

it("timers draw random values that differ from each other, and that are the same on all nodes", async () => {
  const ring = BankRing.of();
  for (const [key, ms] of Object.entries({ a: 100, b: 100, c: 300 }))
    await ring.teller(2).later({ key, ms, command: "draw" });
  ring.run(500);
  const drawn = (await ring.teller(1).all()) as unknown[][];
  expect(new Set(drawn.flatMap((values) => values.slice(0, 3))).size).toBe(9);
  await expectState(ring, drawn);
});

it("a command that throws does not undo the timer that has run in the same entry", async () => {
  const ring = BankRing.of();
  const events = await ring.events(3);
  await ring.teller(2).later({ key: "due", ms: 100, command: "add", argument: "due" });
  // Only node 1 sends ticks, so the command finds the timer due.
  ring.node(2).pass(100);
  await expect(ring.teller(2).withdraw(150)).rejects.toThrow(ServiceError);
  await turns();
  expect([events, ring.messages(1, "tick")]).toEqual([["due"], []]);
  await expectState(ring, ["due"]);
});

describe("a function without a caller that throws has no effect, is reported, and is not repeated", () => {
  const refusal = new Error("Not today.");

  function expectReport(ring: BankRing, subject: string, count: number): void {
    expect(ring.errorCounts).toEqual(onAllNodes(count));
    for (const nodeId of ring.nodeIds) {
      expect(ring.status(nodeId, "problem")).toContain(`${subject} failed: Not today.`);
      expect(ring.errors(nodeId).join()).toContain(`${subject} failed: Not today.`);
    }
  }

  it("a timer", async () => {
    const ring = BankRing.of(throwing(refusal));
    const events = await ring.events(3);
    await ring.teller(2).later({ key: "a", ms: 100, command: "custom" });
    await ring.teller(2).later({ key: "b", ms: 100, command: "add", argument: "next timer" });
    ring.run(2000);
    await turns();
    expectReport(ring, "The command custom of a timer", 1);
    expect([events, await ring.teller(1).cancel("a")]).toEqual([["next timer"], false]);
    ring.crashAll();
    ring.run(1000);
    expect(ring.errorCounts).toEqual(onAllNodes(0));
    await expectState(ring, ["next timer"]);
  });

  it("callerLeft", async () => {
    const ring = BankRing.of({ callerLeft: (state, _caller, context) => spoil(state, context, refusal) });
    const events = await ring.events(3);
    const { teller, reconnect } = ring.connect(2);
    await teller.note("before");
    await reconnect();
    ring.form(1, 2, 3);
    await turns();
    expectReport(ring, "callerLeft", 1);
    expect(events).toEqual([]);
    ring.crashAll();
    expect(ring.errorCounts).toEqual(onAllNodes(0));
    await expectState(ring, ["before"]);
  });

  it("callerLeft, before a merge", async () => {
    const ring = BankRing.of({
      merge: unite,
      callerLeft: (state, _caller, context) => spoil(state, context, refusal),
    });
    ring.form(1);
    ring.form(2);
    ring.form(3);
    await ring.teller(1).note("one");
    await ring.teller(3).note("three");
    ring.form(2, 3);
    await ring.teller(2).note("two");
    ring.form(1, 2);
    expect(ring.errors(1).join()).toContain("callerLeft failed");
    expect(ring.status(1, "problem")).toContain("A timer or callback had no effect");
    expect((await ring.teller(1).all()).sort()).toEqual(["one", "three", "two"]);
  });

  it("membersChanged", async () => {
    const ring = BankRing.of({ membersChanged: (state, _change, context) => spoil(state, context, refusal) });
    const events = await ring.events(3);
    ring.form(1, 2, 3);
    expectReport(ring, "membersChanged", 1);
    ring.form(2, 3);
    ring.form(1, 2, 3);
    await turns();
    expect([events, ring.errorCounts[2]]).toEqual([[], 3]);
    await expectState(ring, []);
  });
});

it("a context that outlives its command can neither emit nor set a timer", async () => {
  const contexts: CommandContext<{ type: string }>[] = [];
  const ring = BankRing.of({
    commands: { custom: (_state, _argument, context) => void contexts.push(context) },
  });
  await ring.teller(1).custom();
  expect(() => contexts[0]!.emit({ type: "added" })).toThrow("only until that function returns");
  expect(() => contexts[0]!.timers.set("late", 1, "add")).toThrow("only until that function returns");
});

describe("the error of a command", () => {
  it.each([TypeError, ReferenceError, RangeError, SyntaxError])(
    "is logged and counted if it is a %o",
    async (Bug) => {
      const ring = BankRing.of(throwing(new Bug("A bug.")));
      for (const nodeId of [1, 2]) await expect(ring.teller(nodeId).custom()).rejects.toThrow("A bug.");
      expect(ring.errorCounts).toEqual(onAllNodes(2));
      expect(ring.errors(3)[0]).toMatch(/The command custom failed: A bug\. at /);
      expect(ring.status(3, "problem")).toBeUndefined();
    },
  );

  it.each([
    ["an Error", new Error("No.")],
    ["a ServiceError", new ServiceError({ message: "No.", code: "NO", stack: undefined })],
    ["of a class that extends RangeError", new (class Overdrawn extends RangeError {})("No.")],
    ["a string", "No."],
  ])("is neither logged nor counted if it is %s", async (_title, error) => {
    const ring = BankRing.of(throwing(error));
    await expect(ring.teller(1).custom()).rejects.toMatchObject({ name: "ServiceError", message: "No." });
    expect([ring.errorCounts, ring.errors(1)]).toEqual([onAllNodes(0), []]);
    await expectState(ring, []);
  });

  it("carries its data to the caller", async () => {
    const error = await outcomeOf(BankRing.of().teller(1).withdraw(150));
    expect(error).toBeInstanceOf(ServiceError);
    expect(error).toMatchObject({ code: "LOW", data: { missing: 50 } });
  });

  it("carries data that refers to the state as it was when the command threw", async () => {
    const custom = ({ accounts }: Bank) => {
      accounts.set("ann", -1);
      throw Object.assign(new Error("No."), { data: accounts });
    };
    const teller = BankRing.of({ commands: { custom } }).teller(1);
    expect(await outcomeOf(teller.custom())).toMatchObject({ data: new Map([["ann", -1]]) });
    expect(await teller.balance()).toBe(100);
  });

  it.each([
    ["is too large", "x".repeat(64 * 1024), /larger than 64 KiB/],
    ["cannot be serialized", { retry: () => undefined }, /function/],
  ])("keeps its message and code if its data %s", async (_title, data, reason) => {
    const ring = BankRing.of(throwing(Object.assign(new Error("No."), { code: "NO", data })));
    const error = (await outcomeOf(ring.teller(1).custom())) as ServiceError;
    expect(error).toMatchObject({ name: "ServiceError", code: "NO", data: undefined });
    expect(error.message).toMatch(/^No\. \(The error's data cannot be sent\./);
    expect(error.message).toMatch(reason);
    expect(ring.errorCounts).toEqual(onAllNodes(1));
  });
});

it("the error of a query carries its data to the caller", async () => {
  const inspect = () => {
    throw Object.assign(new Error("No."), { data: 0 });
  };
  const ring = BankRing.of({ queries: { inspect } });
  expect(await outcomeOf(ring.teller(1).inspect())).toMatchObject({ name: "ServiceError", data: 0 });
  expect(ring.errorCounts).toEqual(onAllNodes(0));
});

it.each<[string, (state: Bank) => unknown]>([
  ["sorts an array", ({ lines }) => lines.sort()],
  ["sets a property", (state) => Object.assign(state, { lines: [] })],
  ["deletes from a Map", ({ accounts }) => accounts.delete("ann")],
])("a query that %s fails, and changes nothing", async (_title, inspect) => {
  const ring = BankRing.of({ queries: { inspect } });
  const teller = ring.teller(2);
  for (const line of ["b", "a"]) await teller.note(line);
  await expect(teller.inspect()).rejects.toThrow(/query.* (change|write)/i);
  expect(ring.errorCounts).toEqual([0, 1, 0]);
  expect(await teller.note("c")).toBe(3);
  await expectState(ring, ["b", "a", "c"]);
});

it.each(RESERVED_EVENT_TYPES)("a command that emits the library's event %s fails", async (reserved) => {
  const ring = BankRing.of({
    commands: {
      custom({ lines }, type: string, { emit }) {
        lines.push(type);
        emit({ type });
      },
    },
  });
  const received: unknown[] = [];
  const subscription = await ring.teller(1).subscribe();
  subscription.on(reserved, (event: unknown) => received.push(event));
  subscription.on("error", () => undefined);
  await expect(ring.teller(1).custom(reserved)).rejects.toThrow(`The event type "${reserved}" is reserved`);
  await turns();
  expect([received, await ring.teller(1).all(), ring.errorCounts]).toEqual([[], [], onAllNodes(1)]);
});
