import { expect, it } from "vitest";
import { failAfter, guarded, run } from "../../../test/guarded-state.ts";
import { readOnly } from "../../machine/transaction/transaction.ts";

const ORDINARY = { writable: true, enumerable: true, configurable: true };

it("a command can define an ordinary property that is named __proto__", () => {
  const holder = guarded({});
  run(holder, (state) => Object.defineProperty(state, "__proto__", { value: 1, ...ORDINARY }));
  expect(Object.getOwnPropertyDescriptor(holder.state, "__proto__")).toEqual({ value: 1, ...ORDINARY });
});

it("a command can change a property that is named __proto__ in a sealed object", () => {
  const holder = guarded(Object.seal(JSON.parse('{"__proto__":1}')));
  run(holder, (state) => Reflect.set(state, "__proto__", 2));
  expect(Object.entries(holder.state)).toEqual([["__proto__", 2]]);
});

it("an assignment to an object that inherits from the state does not change the state", () => {
  const holder = guarded({ seats: 1 });
  run(holder, (state) => Object.assign(Object.create(state), { seats: 2 }));
  expect(holder.state.seats).toBe(1);
});

it("a query may freeze an object that is already frozen", () => {
  const { state } = guarded(Object.freeze({}));
  expect(readOnly(state, () => Object.freeze(state))).toBe(state);
});

it.each<[string, (state: { seats?: number }) => unknown]>([
  ["defineProperty", (state) => Object.defineProperty(state, "seats", { value: 2 })],
  ["delete", (state) => delete state.seats],
])("the rollback of %s does not copy the state", (_, change) => {
  const holder = guarded({ seats: 1 });
  const { state } = holder;
  failAfter(holder, change);
  expect(holder.state).toBe(state);
});

it("a command that freezes an object with no new values does not copy the state", () => {
  const holder = guarded({ seats: {} });
  const { state } = holder;
  run(holder, Object.freeze);
  expect(holder.state).toBe(state);
});
