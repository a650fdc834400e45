import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  ABSENT,
  type Context,
  type Lines,
  Machine,
  ONE,
  refuse,
  SEED,
  TWO,
} from "../../test/list-machine.ts";
import { sampleCopy } from "../../test/sample-copy.ts";
import type { ServiceDefinition } from "../definition/definition.ts";
import type { Entry, RoundView } from "../protocol/entry.ts";
import type { Culprit, Piece } from "../protocol/messages.ts";
import type { Activity } from "../protocol/tasks.ts";
import { type Batch, packBatches, piecesOf } from "../protocol/transfer-lines.ts";
import { serialize } from "../values/state-slices.ts";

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
});

/** A machine, and a journal with a snapshot of that machine and the entries that were applied later. */
class JournaledMachine extends Machine {
  #snapshot = this.pieces();
  #batches: Batch[] = [];
  #view: RoundView = this.view;

  get journal(): Piece[] {
    const lines = this.#batches.map((batch) => packBatches([JSON.stringify(batch)]));
    return [...this.#snapshot, ...lines.flatMap(piecesOf)];
  }

  takeSnapshot(): void {
    this.#snapshot = this.pieces();
    this.#batches = [];
  }

  /** Applies an entry with a seed, and adds it to the last batch if `sharesWrite` is set and `Journal` could do so. */
  apply(unseeded: Entry, sharesWrite = false): this {
    const entry = { ...unseeded, seed: SEED };
    this.run(entry);
    if (entry.type === "start") this.#view = entry.view;
    const { members, operations } = this.#view;
    const release = { version: this.inner.snapshot.version, operations: [...operations] };
    const copy = sampleCopy({ release, members: members.map(({ nodeId }) => nodeId) });
    const earlier = sharesWrite && entry.type !== "start" ? this.#batches.pop()?.entries : [];
    this.#batches.push({ copy, nowMs: 0, entries: [...(earlier ?? []), entry] });
    return this;
  }
}

function startOf({ view }: Machine, nodeIds: number[], culprits: Culprit[] = [], lacking = ""): Entry {
  const members = nodeIds.map((nodeId) => ({ nodeId, incarnation: 7 }));
  const operations = view.operations.filter((name) => !name.endsWith(` ${lacking}`) && name !== lacking);
  return { type: "start", view: { ...view, members, operations }, culprits, nowMs: 0 };
}

function replayed(source: JournaledMachine, options: Options = SERVICE): Machine {
  const machine = new Machine(options);
  machine.accept([source.journal]);
  return machine;
}

it("a replay arrives at the state, the callers and the timers of the machine that ran the entries", async () => {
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
    caller.map((left): Entry => ({ type: "callerLeft", caller: left, nowMs: 0 })),
    fc.constant<Entry>({ type: "tick", nowMs: 0 }),
    fc
      .tuple(fc.subarray([1, 2, 3], { minLength: 1 }), fc.array(culprit, { maxLength: 1 }), lacking)
      .map((round) => startOf(model, ...round)),
  );
  const step = fc.record({ entry, delayMs: fc.integer({ min: -2, max: 6 }), sharesWrite: fc.boolean() });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), fc.nat(15), (steps, snapshotAt) => {
      const live = new JournaledMachine(SERVICE);
      for (const [at, { entry, delayMs, sharesWrite }] of steps.entries()) {
        if (at === snapshotAt) live.takeSnapshot();
        live.apply({ ...entry, nowMs: live.inner.snapshot.nowMs + delayMs }, sharesWrite);
      }
      expect(replayed(live).inner.snapshot).toEqual(live.inner.snapshot);
    }),
  );
});

it("a replay changes neither the current state nor the current members, and announces no function", () => {
  const source = new JournaledMachine(SERVICE);
  source.apply(command("later")).apply({ ...startOf(source, [3]), nowMs: 5 });
  const activities: (Activity | null)[] = [];
  const machine = new Machine(SERVICE, (activity) => activities.push(activity));
  activities.length = 0;
  for (const piece of source.journal) machine.run({ type: "read", source: 0, piece });
  expect(activities.filter(Boolean)).toEqual([]);
  expect(machine.run(command("note")).reply?.kind).toBe("result");
  expect((machine.lines as Lines).slice(1)).toEqual([[1, ONE, 1, [1, 2], 1, 0]]);
});

it("newer code replays the entries at their own version, and upgrades afterwards", () => {
  const source = new JournaledMachine(SERVICE).apply(command("note"));
  const machine = new Machine({ ...SERVICE, version: 2, upgrades: { 2: (lines: Lines) => [lines.at(-1)] } });
  machine.accept([source.journal], 2);
  expect(machine.lines).toEqual([[1, ONE, 1, [1, 2], 1, 0]]);
});

it("older code does not run the entries of a newer version", () => {
  const source = new JournaledMachine({ ...SERVICE, version: 2 }).apply(command("note"));
  const machine = new Machine({ commands: { note: (lines) => lines.push("old code") } });
  machine.accept([source.journal], 2);
  expect(machine.lines).not.toContain("old code");
});

describe("a replay is refused if the code no longer has", () => {
  const refusalOf = (name: string) => ({
    failure: expect.stringContaining(`the journal has a call of ${name},`),
  });

  it("a command", () => {
    const source = new JournaledMachine(SERVICE).apply(command("note"));
    expect(new Machine({ ...SERVICE, commands: {} }).prepare([source.journal])).toEqual(refusalOf("note"));
  });

  it("the command of a timer", () => {
    const source = new JournaledMachine(SERVICE).apply(command("later"));
    source.takeSnapshot();
    source.apply({ type: "tick", nowMs: 1 });
    const machine = new Machine({ ...SERVICE, timerCommands: {} });
    expect(machine.prepare([source.journal])).toEqual(refusalOf("sweep"));
  });

  it("membersChanged", () => {
    const source = new JournaledMachine(SERVICE);
    source.apply(startOf(source, [1]));
    const { membersChanged: _, ...without } = SERVICE;
    expect(new Machine(without).prepare([source.journal])).toEqual(refusalOf("membersChanged"));
  });
});

it.each(["unknown", "sweep", "count"])(
  "a call of %s that was refused does not prevent the replay",
  (name) => {
    const source = new JournaledMachine(SERVICE).apply(command(name)).apply(command("note"));
    expect(replayed(source).lines).toEqual(source.lines);
  },
);
