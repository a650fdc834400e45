import { expect, it, onTestFinished, vi } from "vitest";
import { failAfter, guarded, run } from "../../../test/guarded-state.ts";
import { isGuarded } from "./marks.ts";
import { WriteLog } from "./write-log.ts";

type List = unknown[] & { first?: unknown; second?: unknown };
type Change = (list: List) => unknown;

const listOf = (...elements: unknown[]) => guarded({ list: elements as List });

it("each new value is guarded after its command, wherever later changes have moved it", () => {
  const changes: Change[] = [1, 3].flatMap((at): Change[] => [
    (list) => list.splice(at, 0, {}),
    (list) => list.splice(at, 0, 0, 0),
    (list) => list.splice(at, 1),
  ]);
  changes.push((list) => list.shift());
  const sequences = changes.flatMap((a) => changes.flatMap((b) => changes.map((c) => [a, b, c])));
  const missed = sequences.filter((sequence) => {
    const holder = listOf(0, 0, 0, 0, 0, 0);
    run(holder, ({ list }) => sequence.map((change) => change(list)));
    return holder.state.list.some((value) => value !== 0 && !isGuarded(value as object));
  });
  expect(missed).toEqual([]);
});

it("the new value of a named property is guarded although the elements have moved", () => {
  const holder = listOf(1, 2);
  run(holder, ({ list }) => [Object.assign(list, { first: {} }), list.shift()]);
  expect(isGuarded(holder.state.list.first as object)).toBe(true);
});

it("a deleted named property returns to its position", () => {
  const holder = guarded({ list: Object.assign([], { first: 1, second: 2 }) as List });
  failAfter(holder, ({ list }) => delete list.first);
  expect(Object.keys(holder.state.list)).toEqual(["first", "second"]);
});

it("an array that is not extensible gets back the elements that a shorter length has removed", () => {
  const holder = guarded({ list: Object.preventExtensions([1, 2]) });
  failAfter(holder, ({ list }) => (list.length = 0));
  expect(holder.state.list).toEqual([1, 2]);
});

it("the rollback of Object.freeze keeps the holes of an array", () => {
  const holder = guarded({ list: Object.assign([], { 1: "last" }) });
  failAfter(holder, ({ list }) => Object.freeze(list));
  expect(Object.keys(holder.state.list)).toEqual(["1"]);
});

it("splice is undone although the command has changed its result", () => {
  const holder = listOf(1, 2);
  failAfter(holder, ({ list }) => list.splice(0).reverse());
  expect(holder.state.list).toEqual([1, 2]);
});

it.each<[string, Change]>([
  ["a shorter length", (list) => (list.length = 1)],
  ["a deleted element", (list) => delete list[0]],
])("the rollback of %s does not copy the state", (_, change) => {
  const holder = listOf(1, 2);
  const { state } = holder;
  failAfter(holder, ({ list }) => change(list));
  expect(holder.state).toBe(state);
});

it.each<[string, Change]>([
  ["push", (list) => list.push(1, 2)],
  ["unshift", (list) => list.unshift(1)],
  ["pop", (list) => list.pop()],
  ["shift", (list) => list.shift()],
  ["splice", (list) => list.splice(1, 1)],
  ["reverse", (list) => list.reverse()],
])("%s records one step, and not one for each element that it moves", (_, change) => {
  const record = vi.spyOn(WriteLog.prototype, "record");
  onTestFinished(() => record.mockRestore());
  run(listOf(1, 2, 3, 4), ({ list }) => change(list));
  expect(record).toHaveBeenCalledOnce();
});
