import { describe, expect, it } from "vitest";
import { schemaOf } from "../../test/bank-ring.ts";
import {
  ABSENT,
  type Context,
  type Lines,
  Machine,
  ONE,
  refuse,
  SEED,
  TWO,
  type Work,
} from "../../test/list-machine.ts";
import { MEMBERS_CHANGED, type ServiceDefinition } from "../definition/definition.ts";
import { MAX_BYTES } from "../protocol/requests.ts";
import type { Effects, Task } from "../protocol/tasks.ts";
import { numberingOf } from "../values/guards/marks.ts";
import { deserialize, serialize } from "../values/state-slices.ts";

/** Returns the effects that are not only for the journal and the checksum. */
const visible = ({ hash: _, changes: __, outcome: ___, timerHashes: ____, ...others }: Effects) => others;
const thrownBy = ({ reply }: Effects) => (reply?.kind === "thrown" ? deserialize(reply.text) : reply);

describe("a command", () => {
  it("has a reply only on its caller's node, and no other effects by itself", () => {
    const machine = new Machine();
    expect(visible(machine.call(`add ${serialize("a")}`))).toStrictEqual({
      reply: { kind: "result", text: serialize(1) },
    });
    expect(visible(machine.call(`add ${serialize("b")}`, TWO, false))).toStrictEqual({});
    expect(machine.lines).toEqual(["a", "b"]);
  });

  it("gets its caller, the members, the version and a time that never goes back", () => {
    const machine = new Machine();
    machine.tick(9);
    machine.do(
      (lines, { caller, nodeId, members, version, now }) => lines.push(caller, nodeId, members, version, now),
      TWO,
    );
    expect(machine.lines).toEqual([TWO, 2, [1, 2], 1, 9]);
  });

  it.each<[string, Work, object]>([
    [
      "a string",
      () => {
        throw "text";
      },
      { message: "text", code: undefined },
    ],
    [
      "another value",
      () => {
        throw 1;
      },
      { message: "the thrown value is not an Error" },
    ],
    [
      "an error with other types",
      () => {
        throw Object.assign(new Error(), { message: 1, code: true });
      },
      { message: "", code: undefined },
    ],
    [
      "a long message",
      () => {
        throw new Error("x".repeat(20_000));
      },
      { message: "x".repeat(10_000) },
    ],
    [
      "a promise",
      () => Promise.reject(new Error("later")),
      { message: expect.stringContaining("synchronous") },
    ],
  ])("tells its caller of %s that it throws", (_, work, thrown) => {
    expect(thrownBy(new Machine().do(work))).toMatchObject(thrown);
  });

  it("sends no data with an error that has none", () => {
    const withoutValue = () => {
      throw Object.assign(new Error(), { data: undefined });
    };
    for (const work of [refuse, withoutValue])
      expect(thrownBy(new Machine().do(work))).not.toHaveProperty("data");
  });

  it("may throw an error whose data has exactly 64 KiB", () => {
    const data = "x".repeat(64 * 1024 - serialize("").length);
    const effects = new Machine().do(() => {
      throw Object.assign(new Error(), { data });
    });
    expect(thrownBy(effects)).toHaveProperty("data", serialize(data));
  });

  it("keeps a new value shared that it stores in two containers", () => {
    const machine = new Machine({ initial: () => [new Map()] });
    const seat = {};
    machine.do((lines) => [lines.push(seat), (lines[0] as Map<string, object>).set("a", seat)]);
    const [seats, stored] = machine.lines as [Map<string, object>, object];
    expect(seats.get("a")).toBe(stored);
  });

  it("has a result of at most 1 MiB", () => {
    const overhead = serialize("x".repeat(MAX_BYTES)).length - MAX_BYTES;
    const longest = "x".repeat(MAX_BYTES - overhead);
    const machine = new Machine();
    expect(machine.do(() => longest).reply?.kind).toBe("result");
    expect(machine.do(() => `${longest}x`).reply?.kind).toBe("unsendable");
  });

  it.each(["remove [[0,1]]", "add", " add", "toString [[0,1]]"])('"%s" is not supported', (text) => {
    expect(new Machine().call(text).reply).toEqual({
      kind: "unsupported",
      text: expect.stringContaining("Not all nodes"),
    });
  });

  it("is not supported while a node lacks it", () => {
    const machine = new Machine();
    machine.start(["add"]);
    expect(machine.do(refuse).reply?.kind).toBe("unsupported");
  });

  it("of a timer is refused for a caller", () => {
    const machine = new Machine({ timerCommands: { sweep: refuse } });
    expect(machine.call(`sweep ${serialize(1)}`).reply).toEqual({
      kind: "unsupported",
      text: expect.stringContaining("Only a timer"),
    });
  });

  it("emits its events in their order", () => {
    const { events } = new Machine().do((_, { emit }) => ["a", "b"].map((type) => emit({ type })));
    expect(events?.map(deserialize)).toEqual([{ type: "a" }, { type: "b" }]);
  });

  it.each([[null], [{ type: 1 }]])("continues after emitting %j, which is lost", (event) => {
    const effects = new Machine().do((_, { emit }) => emit(event as never));
    expect(effects).toMatchObject({
      reply: { kind: "result" },
      lostEvent: expect.stringContaining("must be an object"),
    });
  });
});

it("a query gets its argument and the version", () => {
  const machine = new Machine({
    queries: { echo: (_lines, value: number, { version }) => [value, version] },
  });
  expect(machine.run({ type: "query", text: `echo ${serialize(5)}` }).reply?.text).toBe(serialize([5, 1]));
});

describe("timers", () => {
  it("run by their times and then by their keys, no earlier than asked for", () => {
    const machine = new Machine();
    const delaysMs = { c: 5, b: 5, e: 7, d: 5, a: 5.5, f: -1, g: 5 };
    const effects = machine.do((_, { timers }) => {
      for (const [key, delayMs] of Object.entries(delaysMs)) timers.set(key, delayMs, "add", key);
      timers.set("e", 2, "add", "e");
      return [timers.cancel("d"), timers.cancel("x")];
    });
    expect(effects).toMatchObject({ nextTimerMs: 1, reply: { text: serialize([true, false]) } });
    expect(visible(machine.tick(5))).toEqual({ nextTimerMs: 6, pendingTimers: 1, hasRunCallback: true });
    expect(machine.lines).toEqual(["f", "e", "b", "c", "g"]);
  });

  it("run at most a thousand in one entry", () => {
    const machine = new Machine();
    machine.do((_, { timers }) => Array.from({ length: 1001 }, (_, key) => timers.set(`${key}`, 1, "add")));
    expect(visible(machine.tick(1))).toEqual({ nextTimerMs: 1, pendingTimers: 1, hasRunCallback: true });
    expect(machine.lines).toHaveLength(1000);
  });

  it.each<[string, Parameters<Context["timers"]["set"]>]>([
    ["must be a string", [1 as never, 1, "add"]],
    ["must be finite", ["key", Number.NaN, "add"]],
    ['cannot run "size"', ["key", 1, "size"]],
    ['cannot run "sweep"', ["key", 1, "sweep"]],
  ])('are refused with "%s"', (message, parameters) => {
    const machine = new Machine({ queries: { size: refuse }, timerCommands: { sweep: refuse } });
    machine.start(["add", "work", "size"]);
    const effects = machine.do((_, { timers }) => timers.set(...parameters));
    expect(thrownBy(effects)).toMatchObject({ message: expect.stringContaining(message) });
  });

  it("report each command that fails, and wait for a command that a node has lost", () => {
    const machine = new Machine({ timerCommands: { fail: refuse, sweep: refuse } });
    machine.do((_, { timers }) => ["fail", "sweep"].map((name) => timers.set(name, 1, name)));
    expect(machine.start(["fail"]).missingCommands).toEqual(["sweep"]);
    expect(machine.tick(1).mistakes).toEqual([
      expect.stringMatching(/^The command fail of a timer failed: refused at .*list-machine.\w+:\d+/),
    ]);
    expect(machine.start().mistakes).toEqual([expect.stringContaining("sweep of a timer failed: refused")]);
  });

  it("of initial count from the time at which the state is made", () => {
    const initial: ServiceDefinition<Lines>["initial"] = (_, { now, timers }) => [
      now,
      timers.set("key", 5, "add"),
    ];
    const machine = new Machine({ initial });
    machine.accept([machine.pieces(100)]);
    expect(machine.start().nextTimerMs).toBe(105);
    expect(machine.lines).toEqual([100, undefined]);
  });
});

describe("callerLeft", () => {
  const noting = { callerLeft: (lines: Lines, caller: string) => void lines.push(caller) };
  const leave = (machine: Machine) => machine.run({ type: "callerLeft", caller: ONE, nowMs: 0, seed: SEED });

  it("runs once for a caller of commands", () => {
    const machine = new Machine(noting);
    leave(machine);
    machine.do(() => undefined);
    expect([leave(machine), leave(machine)].map(visible)).toEqual([{ hasRunCallback: true }, {}]);
    expect(machine.lines).toEqual([ONE]);
  });

  it("runs at the start of a round for the callers of absent nodes and earlier runs", () => {
    const machine = new Machine(noting);
    for (const caller of [ONE, ABSENT, TWO, "1.77.1"]) machine.do(() => undefined, caller);
    machine.tick(1);
    expect(machine.lines).toEqual([]);
    const { callers } = machine.start();
    expect(machine.lines).toEqual([ABSENT, "1.77.1"]);
    expect(callers).toEqual([ONE, TWO]);
  });

  const failure = expect.stringContaining("callerLeft failed: refused at ");

  it.each([
    [{ callerLeft: refuse }, { mistakes: [failure], failedCallback: failure, hasRunCallback: true }],
    [{}, {}],
  ])("is reported only if it throws (%#)", (options, effects) => {
    const machine = new Machine(options);
    machine.do(() => undefined);
    expect(visible(leave(machine))).toEqual(effects);
  });
});

describe("membersChanged", () => {
  it("runs before due timers and callerLeft, at the round's time and without a caller", () => {
    const machine = new Machine({
      callerLeft: (lines) => void lines.push("callerLeft"),
      membersChanged: (lines, change, { nodeId, members, now, emit }) => {
        lines.push({ ...change, nodeId, members, now });
        emit({ type: "changed" });
      },
    });
    machine.do((_, { timers }) => timers.set("key", 5, "add", "timer"), TWO);
    const { events } = machine.startWith([1, 3], 10);
    expect((machine.lines as Lines).slice(1)).toEqual([
      { joined: [3], left: [2], nodeId: 0, members: [1, 3], now: 10 },
      "timer",
      "callerLeft",
    ]);
    expect(events?.map(deserialize)).toMatchObject([{ type: "changed" }]);
  });

  it("is noted in the effects of the entry only if it has run", () => {
    const machine = new Machine({ membersChanged: () => undefined });
    expect(machine.startWith([1]).hasRunMembersChanged).toBe(true);
    expect(machine.startWith([1]).hasRunMembersChanged).toBeUndefined();
  });

  it.each([
    [refuse, "membersChanged failed: refused at "],
    [() => Promise.resolve(), "must be synchronous"],
  ])("is reported if it fails, and is not repeated (%#)", (membersChanged, text) => {
    const machine = new Machine({ membersChanged });
    expect(machine.startWith([1]).mistakes).toEqual([expect.stringContaining(text)]);
    expect(machine.startWith([1]).mistakes).toBeUndefined();
  });

  it.each(["membersChanged", MEMBERS_CHANGED])('cannot be called as "%s"', (name) => {
    const machine = new Machine({ membersChanged: () => undefined });
    expect(machine.call(`${name} ${serialize(undefined)}`).reply?.kind).toBe("unsupported");
  });

  it("adds nothing to the snapshot of a service without it, even in a merge", () => {
    const machine = new Machine({ merge: ([first]) => first.state });
    machine.accept([machine.pieces(), machine.pieces()]);
    machine.startWith([1]);
    expect(Object.keys(machine.inner.snapshot)).toEqual(["state", "version", "nowMs", "callers", "timers"]);
  });

  it("corrects the view of every part, also if the merged state is sent on first", () => {
    const options: Partial<ServiceDefinition<Lines>> = {
      membersChanged: (lines, change) => void lines.push(change),
      merge: () => [],
    };
    const parts = [
      [1, 2, 6],
      [1, 3, 5, 6],
    ].map((nodeIds) => {
      const part = new Machine(options);
      part.startWith(nodeIds);
      return part.pieces();
    });
    const machine = new Machine(options);
    machine.accept(parts);
    machine.accept([machine.pieces()]);
    machine.startWith([1, 2, 3, 4]);
    expect(machine.lines).toEqual([{ joined: [2, 3, 4], left: [5, 6] }]);
  });
});

it("a capture shows the timers, the callers and the keys of its moment too", () => {
  const machine = new Machine();
  const change = (name: string) => {
    machine.do((_lines, { timers }) => timers.set(name, 5, "add", name), `1.7.${name}`);
    machine.run({
      type: "command",
      text: `add ${serialize(name)}`,
      key: name,
      caller: ONE,
      nowMs: 0,
      seed: SEED,
      needsReply: false,
    });
  };
  change("2");
  const [before, pieces] = [machine.pieces(), []];
  const next = machine.capture({ sliceCharacters: 1 });
  for (let count = 3; next(pieces); count++) change(`${count}`);
  const loaded = new Machine();
  loaded.accept([pieces]);
  expect(loaded.pieces()).toEqual(before);
});

it.each<Task>([
  { type: "release", id: 1 },
  { type: "unload", isBase: false },
])("a capture ends with $type", (task) => {
  const machine = new Machine();
  const numbering = numberingOf(machine.lines)!;
  machine.run({ type: "write", id: 1, begins: { sliceCharacters: 1 } });
  expect(numbering.observers).toHaveLength(1);
  machine.run(task);
  expect(numbering.observers).toEqual([]);
  expect(machine.run({ type: "write", id: 1 })).toHaveProperty("failure");
});

it("the capture that measures the state begins anew after its last step, and in each round", () => {
  const machine = new Machine({ initial: () => new Array(50_000).fill("text") });
  const measure = () => machine.run({ type: "measure" });
  const first = measure();
  expect([first, measure(), measure()]).toMatchObject([{ isLast: false }, { isLast: true }, first]);
  machine.run({ type: "reset" });
  expect(measure()).toEqual(first);
});

it("a query that not all nodes have is refused", () => {
  const machine = new Machine({ queries: { count: (lines) => lines.length } });
  const ask = (name: string) =>
    machine.run({ type: "query", text: `${name} ${serialize(undefined)}` }).reply?.kind;
  expect([ask("count"), ask("add")]).toEqual(["result", "unsupported"]);
  machine.start(["add"]);
  expect(ask("count")).toBe("unsupported");
});

it("the clock is the real one again once a task counts as interrupted", () => {
  const machine = new Machine();
  const times: number[] = [];
  machine.do(() => {
    times.push(Date.now());
    machine.inner.interrupted();
    times.push(Date.now());
  });
  expect(times.map(Math.sign)).toEqual([0, 1]);
});

it("a timer that a command has set or cancelled counts as such later in that command", () => {
  const machine = new Machine();
  machine.do((lines, { timers }) => {
    timers.set("a", 1, "add");
    lines.push(timers.cancel("a"), timers.cancel("a"));
  });
  expect(machine.lines).toEqual([true, false]);
});

it("the stored reply of a command that has thrown has no stack, which would differ between nodes", () => {
  const machine = new Machine({ commands: { fail: refuse } });
  const text = `fail ${serialize(undefined)}`;
  const call = () =>
    machine.run({ type: "command", text, key: "a", caller: ONE, nowMs: 0, seed: SEED, needsReply: true });
  expect(JSON.stringify([call().reply])).toContain("list-machine");
  expect(call().reply).toMatchObject({ kind: "thrown", text: expect.not.stringContaining("list-machine") });
});

describe("an idempotency key", () => {
  const text = `add ${serialize("a")}`;
  const call = (machine: Machine, key = "key") =>
    machine.run({ type: "command", text, key, caller: ONE, nowMs: 0, seed: SEED, needsReply: true }).reply;

  it("returns the first result while a node lacks the command", () => {
    const machine = new Machine();
    const first = call(machine);
    machine.start(["work"]);
    expect(call(machine)).toEqual(first);
  });

  it("returns the first result after an upgrade has reserved the command for timers", () => {
    const old = new Machine();
    const first = call(old);
    const machine = new Machine({ commands: {}, timerCommands: { add: refuse } });
    machine.accept([old.pieces()]);
    expect(call(machine)).toEqual(first);
  });

  it('that is the text "undefined" does not let a call without a key skip its schema', () => {
    const machine = new Machine({ schemas: { add: schemaOf((value) => ({ value })) } });
    call(machine, "undefined");
    expect(machine.run({ type: "validate", id: 1, text })).toEqual({ text });
  });
});
