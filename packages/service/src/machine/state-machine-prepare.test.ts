import { describe, expect, it } from "vitest";
import { ABSENT, type Lines, Machine, ONE, refuse, TWO } from "../../test/list-machine.ts";
import type { Piece } from "../protocol/messages.ts";

describe("a prepared state", () => {
  function holding(...lines: unknown[]): Machine {
    const machine = new Machine();
    machine.do((state) => state.push(...lines));
    return machine;
  }

  it("replaces the present one only when it is accepted", () => {
    const machine = holding("own");
    machine.prepare([holding("other").pieces()]);
    expect(machine.lines).toEqual(["own"]);
    machine.run({ type: "ping" });
    machine.run({ type: "accept" });
    expect(machine.lines).toEqual(["other"]);
  });

  it("has nothing of the pieces of an earlier round", () => {
    const machine = new Machine();
    machine.prepare([holding("earlier").pieces()]);
    machine.run({ type: "reset" });
    expect(() => machine.run({ type: "accept" })).toThrow("none is prepared");
    machine.accept([holding("later").pieces()]);
    expect(machine.lines).toEqual(["later"]);
  });

  it("cannot be made of no parts", () => {
    const { inner, view } = new Machine();
    const result = inner.run({ type: "prepare", parts: [], version: 1, view, startMs: 0, seed: "" });
    expect(result).toEqual({ failure: expect.stringContaining("no parts") });
  });

  it("passes once through each upgrade up to the round's version, at the round's time", () => {
    const step = (lines: Lines, { now }: { now: number }) => [...lines, now];
    const machine = new Machine({ version: 5, upgrades: { 2: step, 3: step, 5: step } });
    machine.accept([holding().pieces()], 2, 20);
    machine.accept([], 3, 10);
    machine.accept([], 4, 40);
    expect(machine.inner.snapshot).toMatchObject({ state: [20, 20], version: 4 });
  });

  it.each(["an upgrade", "merge"])("has the round's time and random values in %s", (kind) => {
    const draw = () => [Date.now(), Math.random()];
    const options = kind === "merge" ? { merge: draw } : { version: 2, upgrades: { 2: draw } };
    const parts = Array.from({ length: kind === "merge" ? 2 : 1 }, () => holding().pieces());
    const [first, second] = [1, 2].map(() => {
      const machine = new Machine(options);
      machine.accept(parts, options.version, 20);
      return machine.lines;
    });
    expect(first).toEqual([20, expect.any(Number)]);
    expect(second).toEqual(first);
  });

  it("is the node's own state, without a copy, if nothing is converted", () => {
    const machine = holding("own");
    const { lines } = machine;
    machine.accept([]);
    expect(machine.lines).toBe(lines);
  });

  it.each<[string, (lines: Lines) => unknown]>([
    ["refused", (lines) => lines.pop() && refuse()],
    ["must return an object", () => null],
    ["must return an object", () => "text"],
    ["synchronous", () => Promise.resolve([])],
    ["cannot be replicated", () => [refuse]],
  ])('is the old one if an upgrade fails with "%s"', (text, upgrade) => {
    const upgrades = { 2: (lines: Lines) => (lines.length === 0 ? lines : (upgrade(lines) as Lines)) };
    const machine = new Machine({ version: 2, upgrades });
    expect(machine.prepare([holding("line").pieces()], 2)).toEqual({
      upgradeFailure: expect.stringContaining(text),
      isChanged: false,
      withStack: expect.stringContaining(text),
    });
    machine.run({ type: "accept" });
    expect(machine.inner.snapshot).toMatchObject({ state: ["line"], version: 1 });
  });

  it("of several parts has their present callers, their timers, and the latest time", () => {
    const parts = [ONE, TWO, ABSENT].map((caller, at) => {
      const part = new Machine();
      part.do(
        (_, { timers }) => ["shared", caller].map((key) => timers.set(key, 100, "add", `${key} of ${at}`)),
        caller,
      );
      part.tick([10, 30, 20][at]!);
      return part.pieces();
    });
    const machine = new Machine({
      merge: (all) => all.map(({ state, members }) => [...members, ...state]),
      callerLeft: (lines) => void lines.push("left"),
    });
    machine.accept(parts);
    expect(machine.inner.snapshot).toMatchObject({
      state: [[0], [1], [2, "left"]],
      nowMs: 30,
      callers: new Set([ONE, TWO]),
    });
    machine.tick(100);
    expect((machine.lines as Lines).slice(3)).toEqual([
      `${ONE} of 0`,
      `${TWO} of 1`,
      `${ABSENT} of 2`,
      "shared of 0",
    ]);
  });

  it("counts as changed only after a merge or an upgrade function", () => {
    const options = { version: 3, upgrades: { 3: (lines: Lines) => lines }, merge: () => [] };
    const pieces = holding().pieces();
    const prepare = (version: number, ...parts: Piece[][]) => new Machine(options).prepare(parts, version);
    expect([prepare(2, pieces), prepare(3, pieces), prepare(1, pieces, pieces)]).toMatchObject([
      { isChanged: false },
      { isChanged: true },
      { isChanged: true },
    ]);
  });

  it("of several parts is refused if the result of merge cannot be serialized", () => {
    const pieces = holding().pieces();
    expect(new Machine({ merge: () => [refuse] }).prepare([pieces, pieces])).toMatchObject({
      failure: expect.stringContaining("cannot be replicated"),
    });
  });

  it("of several parts needs merge", () => {
    const pieces = holding().pieces();
    expect(new Machine().prepare([pieces, pieces])).toEqual({
      failure: expect.stringContaining("merge must return"),
      withStack: expect.stringContaining("merge must return"),
    });
  });
});
