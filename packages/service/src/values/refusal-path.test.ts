import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { guarded, run } from "../../test/guarded-state.ts";
import { applySteps, sampleState, steps } from "../../test/random-changes.ts";
import { createDefinedClient } from "../client/defined-client.ts";
import { defineService } from "../index.ts";
import { emit, failureOf, replyOf } from "../machine/outcomes.ts";
import { TimerChanges } from "../machine/timer-changes.ts";
import { emptyTimerQueue } from "../machine/timer-queue.ts";
import type { Effects } from "../protocol/tasks.ts";
import { WriteLog } from "./guards/write-log.ts";
import { pathTo } from "./refusal-path.ts";
import { serialize } from "./state-slices.ts";

class Money {}
const price = new Money();
const order = () => ({ lines: [{}, {}, { price }] });

describe.each<[string, (value: unknown) => unknown]>([
  ["serialize", (value) => serialize({ value }, "state")],
  ["an initial state", (value) => guarded({ value })],
  ["a command", (value) => run(guarded({}), (state) => Object.assign(state, { value }))],
])("%s names", (_, refuse) => {
  it.each<[string, unknown]>([
    ['.get("a").lines[2].price', new Map([["a", order()]])],
    [".get(7n)", new Map([[7n, () => 1]])],
    [".keys().toArray()[1]", new Map<unknown, number>().set("a", 1).set(price, 2)],
    [".values().toArray()[0]", new Map([[{}, Symbol()]])],
    [".values().toArray()[1]", new Set([1, price])],
    ['["a b"][5]', { "a b": Object.assign([], { 5: price }) }],
    [`["${"x".repeat(60)}…"]`, { ["x".repeat(100)]: price }],
    [".frozen[0]", Object.freeze({ frozen: Object.freeze([price]) })],
    ["[0]", [Object.defineProperty({}, "a", { get: () => expect.unreachable() })]],
  ])("the path %s", (path, value) => {
    expect(() => refuse(value)).toThrow(TypeError);
    expect(() => refuse(value)).toThrow(`The value at state.value${path} cannot be replicated: `);
  });

  it("only the ends of a long path", () => {
    let list: unknown = price;
    for (let length = 0; length < 20_000; length++) list = [list];
    expect(() => refuse(list)).toThrow(`state.value${"[0]".repeat(9)}…${"[0]".repeat(10)} cannot`);
  });
});

describe("a command's refused value", () => {
  it("has a path that leads to it, whatever else the command has changed", async () => {
    const property = fc.property(steps, fc.nat(), (list, choice) => {
      const holder = guarded(sampleState());
      const before = serialize(holder.state);
      const command = (state: object) => {
        applySteps(state, list, false);
        const places = new Set<unknown>([state]);
        for (const place of places) {
          const children =
            place instanceof Map || place instanceof Set ? place.values() : Object.values(place!);
          for (const child of children) if (typeof child === "object" && child !== null) places.add(child);
        }
        const objects = [...places].filter((place) => Object.getPrototypeOf(place) === Object.prototype);
        Object.assign(objects[choice % objects.length]!, { price });
        const path = pathTo(price, [state]);
        expect(new Function("state", `return state${path}`)(state)).toBe(price);
      };
      expect(() => run(holder, command)).toThrow(/^The value at state\S*\.price cannot/);
      expect(serialize(holder.state)).toBe(before);
    });
    await fc.assert(property, { seed: 1 });
  });

  it("has its whole path in a large collection, and the end of its path far inside a large state", () => {
    const holder = guarded({ numbers: new Array(200_000).fill(0), a: { b: {} } });
    expect(() => run(holder, ({ numbers }) => numbers.push(order()))).toThrow(
      "at state.numbers[200000].lines[2].price cannot",
    );
    expect(() => run(holder, ({ a }) => Object.assign(a.b, order()))).toThrow(
      "at state….lines[2].price cannot",
    );
  });

  it("is found without copying the state's binary data", () => {
    run(guarded(new Map([["a", Buffer.of(1)]])), (map) => {
      expect(pathTo(price, [map])).toBe(null);
      expect(WriteLog.current!.leaves.size).toBe(0);
      map.get("a");
      expect(WriteLog.current!.leaves.size).toBe(1);
    });
  });
});

it("the path begins with the role of a value that is sent", async () => {
  const end = ".lines[2].price cannot be replicated: an instance of Money would lose its class";
  expect(replyOf({ result: order() }).text).toContain(`at result${end}`);
  expect(failureOf(Object.assign(new Error(), { data: order() })).error.message).toContain(`at data${end}`);

  const effects: Effects = {};
  emit(effects, { type: "ordered", ...order() });
  expect(effects.lostEvent).toContain(`at event${end}`);

  const { timers } = new TimerChanges({ nowMs: 0, timers: emptyTimerQueue() }, "1.1.1", () => true);
  expect(() => timers.set("a", 1, "add", order())).toThrow(`at argument${end}`);

  const service = defineService({
    name: "orders",
    id: 20,
    requireQuorum: true,
    initial: () => ({}),
    commands: { add: (_state, _order: object) => undefined },
  });
  const connector = { shared: () => expect.unreachable(), session: () => expect.unreachable() };
  const client = createDefinedClient(service.definition, connector) as ReturnType<
    typeof service.createClient
  >;
  await expect(client.add(order())).rejects.toThrow(`at argument${end}`);
});
