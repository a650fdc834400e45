import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  ABSENT,
  type Context,
  JournaledMachine,
  type Lines,
  Machine,
  ONE,
  refuse,
  SEED,
  TWO,
} from "../../test/list-machine.ts";
import type { ServiceDefinition } from "../definition/definition.ts";
import type { Entry } from "../protocol/entry.ts";
import type { Culprit } from "../protocol/messages.ts";
import type { Activity } from "../protocol/tasks.ts";
import { deserialize, serialize } from "../values/state-slices.ts";
import { comparedPartOf } from "./snapshot.ts";

type Options = Partial<ServiceDefinition<Lines>>;

/** Adds a line with everything that a function can learn from its context. */
function note(
  lines: Lines,
  subject: unknown,
  { caller, nodeId, members, version, now, emit }: Context,
): void {
  lines.push([subject, caller, nodeId, [...members], version, now]);
  emit({ type: "noted" });
}

const SERVICE = {
  commands: {
    note,
    fail: (lines, subject, context) => {
      note(lines, subject, context);
      refuse();
    },
    later: (_lines, ms: number, { timers }) => timers.set(`${ms % 3}`, ms, "sweep", ms),
    cancel: (lines, ms: number, { timers }) => lines.push(timers.cancel(`${ms % 3}`)),
  },
  timerCommands: { sweep: note },
  queries: { count: (lines) => lines.length },
  callerLeft: note,
  membersChanged: note,
} satisfies Options;

const command = (name: string, argument = 1, caller = ONE): Entry => ({
  type: "command",
  text: `${name} ${serialize(argument)}`,
  caller,
  needsReply: true,
  nowMs: 0,
  seed: SEED,
});

function startOf({ view }: Machine, nodeIds: number[], culprits: Culprit[] = [], lacking = ""): Entry {
  const members = nodeIds.map((nodeId) => ({ nodeId, incarnation: 7 }));
  const operations = view.operations.filter((name) => !name.endsWith(` ${lacking}`) && name !== lacking);
  return { type: "start", view: { ...view, members, operations }, culprits, nowMs: 0, seed: SEED };
}

function loaded(source: JournaledMachine, options: Options = SERVICE): Machine {
  const machine = new Machine(options);
  machine.accept([source.journal]);
  return machine;
}

/** Returns a machine that has applied these entries, and whose journal has format 5. */
function oldJournalOf(entries: (machine: Machine) => Entry[], options: Options = SERVICE): JournaledMachine {
  const source = new JournaledMachine(options);
  source.isOld = true;
  for (const entry of entries(source)) source.run(entry);
  return source;
}

it.each([
  { format: 6, code: { commands: {} } },
  { format: 5, code: SERVICE },
])(
  "a journal of format $format gives the state, the callers and the timers again",
  async ({ format, code }) => {
    const model = new Machine(SERVICE);
    const caller = fc.constantFrom(ONE, TWO, ABSENT);
    const culprit = fc.oneof(
      caller.map((left): Culprit => ({ type: "callerLeft", caller: left })),
      fc.constant<Culprit>({ type: "membersChanged", members: [{ nodeId: 3, incarnation: 7 }] }),
    );
    const name = fc.constantFrom("note", "fail", "later", "later", "cancel", "sweep", "unknown");
    const lacking = fc.constantFrom("", "note", "sweep", "membersChanged");
    const entry = fc.oneof(
      { weight: 4, arbitrary: fc.tuple(name, fc.nat(20), caller).map((call) => command(...call)) },
      caller.map((left): Entry => ({ type: "callerLeft", caller: left, nowMs: 0, seed: SEED })),
      fc.constant<Entry>({ type: "tick", nowMs: 0, seed: SEED }),
      fc
        .tuple(fc.subarray([1, 2, 3], { minLength: 1 }), fc.array(culprit, { maxLength: 1 }), lacking)
        .map((round) => startOf(model, ...round)),
    );
    const key = fc.option(fc.constantFrom("a", "b"), { nil: undefined });
    const step = fc.record({ entry, delayMs: fc.integer({ min: -2, max: 6 }), key });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), fc.nat(15), (steps, snapshotAt) => {
        const live = new JournaledMachine(SERVICE);
        live.isOld = format === 5;
        for (const [at, { entry, delayMs, key }] of steps.entries()) {
          if (at === snapshotAt) live.takeSnapshot();
          // Format 5 did not compare the arguments of a key.
          live.run({
            ...entry,
            ...(format === 6 && key && { key }),
            nowMs: live.inner.snapshot.nowMs + delayMs,
          });
        }
        const [found, expected] = [loaded(live, code), live].map(({ inner }) => inner.snapshot);
        expect(comparedPartOf(found!)).toEqual(comparedPartOf(expected!));
        expect(found!.replies).toEqual(expected!.replies);
      }),
    );
  },
);

it("a journal keeps the effects that its commands had, whatever the code does now", () => {
  const source = new JournaledMachine(SERVICE);
  for (const name of ["note", "fail"]) source.run(command(name));
  const corrected = { commands: { note: (lines: Lines) => lines.push("new"), fail: note } };
  expect(loaded(source, corrected).lines).toEqual(source.lines);
});

it("an entry shows its call and its outcome next to its changes", () => {
  const source = new JournaledMachine();
  const effects = [source.call(`add ${serialize("tea")}`), source.do(refuse)];
  expect(effects.map(({ outcome, changes }) => [outcome, changes])).toEqual([
    [`result ${serialize(1)}`, '[[1,"splice",0,0,"tea"]]'],
    ["thrown refused", undefined],
  ]);
});

it("a large record is compressed, and loads again", () => {
  const source = new JournaledMachine();
  const { changes } = source.do((lines) => lines.push(Array.from({ length: 30_000 }, (_, id) => ({ id }))));
  expect(typeof JSON.parse(changes!)).toBe("string");
  expect(serialize(loaded(source, {}).lines)).toBe(serialize(source.lines));
});

it("newer code upgrades the state after it has loaded the journal", () => {
  const source = new JournaledMachine(SERVICE);
  source.run(command("note"));
  const machine = new Machine({
    commands: {},
    version: 2,
    upgrades: { 2: (lines: Lines) => [lines.at(-1)] },
  });
  machine.accept([source.journal], 2);
  expect(machine.lines).toEqual([[1, ONE, 1, [1, 2], 1, 0]]);
});

describe("the entries of a journal of format 5", () => {
  it("change neither the current state nor the current members, and announce no function", () => {
    const source = oldJournalOf((machine) => [command("later"), { ...startOf(machine, [3]), nowMs: 5 }]);
    const activities: (Activity | null)[] = [];
    const machine = new Machine(SERVICE, (activity) => activities.push(activity));
    activities.length = 0;
    for (const piece of source.journal) machine.run({ type: "read", source: 0, piece });
    expect(activities.filter(Boolean)).toEqual([]);
    expect(machine.run(command("note")).reply?.kind).toBe("result");
    expect((machine.lines as Lines).slice(1)).toEqual([[1, ONE, 1, [1, 2], 1, 0]]);
  });

  it("run at their own version, and newer code upgrades afterwards", () => {
    const machine = new Machine({
      ...SERVICE,
      version: 2,
      upgrades: { 2: (lines: Lines) => [lines.at(-1)] },
    });
    machine.accept([oldJournalOf(() => [command("note")]).journal], 2);
    expect(machine.lines).toEqual([[1, ONE, 1, [1, 2], 1, 0]]);
  });

  it("are refused by code of an older version", () => {
    const source = oldJournalOf(() => [command("note")], { ...SERVICE, version: 2 });
    expect(new Machine(SERVICE).prepare([source.journal], 2)).toEqual({
      failure: expect.stringContaining("calls of version 2"),
    });
  });

  it("run with the old guards, which let a built-in method write past the rollback", () => {
    const initial = () => [new Map()];
    const source = oldJournalOf(() => [command("write")], { initial, commands: { write: () => undefined } });
    const write = ([map]: Lines) => {
      Map.prototype.set.call(map, "ada", { balance: 70 });
      refuse();
    };
    const machine = loaded(source, { initial, commands: { write } });
    expect(serialize(machine.lines)).toBe(serialize([new Map([["ada", { balance: 70 }]])]));
  });

  it("leave keys that match any argument", () => {
    const source = new JournaledMachine();
    source.isOld = true;
    const call = (machine: Machine, line: number) => machine.run({ ...command("add", line), key: "k" }).reply;
    call(source, 1);
    expect(deserialize(call(loaded(source, {}), 2)!.text)).toBe(1);
  });

  const { membersChanged: _, ...withoutMembersChanged } = SERVICE;
  it.each<[string, (machine: Machine) => Entry[], Options]>([
    ["note", () => [command("note")], { ...SERVICE, commands: {} }],
    ["membersChanged", (machine) => [startOf(machine, [1])], withoutMembersChanged],
  ])("are refused if the code lacks %s", (name, entries, code) => {
    expect(new Machine(code).prepare([oldJournalOf(entries).journal])).toEqual({
      failure: expect.stringContaining(`the journal has a call of ${name},`),
    });
  });

  it("are refused if the code lacks the command of a timer", () => {
    const source = oldJournalOf(() => [command("later")]);
    source.takeSnapshot();
    source.tick(1);
    expect(new Machine({ ...SERVICE, timerCommands: {} }).prepare([source.journal])).toEqual({
      failure: expect.stringContaining("the journal has a call of sweep,"),
    });
  });

  it.each(["unknown", "sweep", "count"])("may have a call of %s that was refused", (name) => {
    const source = oldJournalOf(() => [command(name), command("note")]);
    expect(loaded(source).lines).toEqual(source.lines);
  });
});

describe("an entry of format 4, which has no seed,", () => {
  /** Loads a journal in which each function has run as a command. */
  function load(...works: ((lines: Lines, context: Context) => unknown)[]) {
    const entries = works.map((_, at) => ({ ...command("work", at), seed: undefined as never }));
    const source = oldJournalOf(() => entries, { commands: { work: () => undefined } });
    const machine = new Machine({
      commands: { work: (lines, at: number, context) => works[at]!(lines, context) },
    });
    const result = machine.prepare([source.journal]);
    if (!("failure" in result)) machine.run({ type: "accept" });
    return "failure" in result ? result.failure : machine.lines;
  }

  it("keeps the changes of a command that throws, as it did when it first ran", () => {
    expect(load((lines) => [lines.push("a"), refuse()])).toEqual(["a"]);
  });

  it("may emit an event with one of the library's types", () => {
    expect(load((lines, { emit }) => [emit({ type: "disconnected" } as never), lines.push("a")])).toEqual([
      "a",
    ]);
  });

  it("may store a function, but no state with a function can be converted", () => {
    const store = (lines: Lines) => lines.push("a", refuse);
    expect(load(store, (lines) => lines.pop())).toEqual(["a"]);
    expect(load(store)).toContain("cannot hold a function");
  });
});
