import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { guardedCopyOf } from "../src/machine/transaction/copy.ts";
import { readOnly, Transaction } from "../src/machine/transaction/transaction.ts";
import { deserialize, serialize } from "../src/values/state-slices.ts";
import { applySteps, sampleState, steps } from "./random-changes.ts";

// The serialized form shows the order of keys, holes, frozen objects, and shared and cyclic references.

function observed(state: object, list: number[][], isExotic: boolean): string[] {
  const log: string[] = [];
  applySteps(state, list, isExotic, (name, result) => log.push(`${name} ${serialize([result, state])}`));
  return log;
}

describe.each([
  { oracle: "structuredClone", isExotic: false, clone: (state: object) => structuredClone(state) },
  {
    oracle: "the serializer",
    isExotic: true,
    clone: (state: object) => deserialize(serialize(state)) as object,
  },
])("random changes, compared with a copy by $oracle", ({ isExotic, clone }) => {
  it("act as on a plain state, and a rollback leaves no trace of them", async () => {
    await fc.assert(
      fc.property(steps, fc.array(fc.tuple(steps, fc.boolean()), { maxLength: 5 }), (setUp, commands) => {
        let plain = sampleState();
        applySteps(plain, setUp, isExotic);
        const holder = { state: guardedCopyOf(plain) };
        for (const [list, commits] of commands) {
          const before = clone(plain);
          const expected = observed(plain, list, isExotic);
          const transaction = new Transaction(holder);
          let actual: string[];
          try {
            actual = observed(holder.state, list, isExotic);
          } finally {
            if (commits) transaction.commit();
            else transaction.rollBack();
          }
          if (!commits) plain = before;
          expect(actual).toEqual(expected);
          expect(serialize(holder.state)).toBe(serialize(plain));
        }
      }),
    );
  });
});

it("a query that would change the state fails, and changes nothing", async () => {
  await fc.assert(
    fc.property(steps, steps, (setUp, list) => {
      const plain = sampleState();
      applySteps(plain, setUp, false);
      const state = guardedCopyOf(plain);
      const before = serialize(state);
      for (const step of list) {
        const changed = structuredClone(plain);
        applySteps(changed, [step], false);
        const query = () => readOnly(state, () => applySteps(state, [step], false));
        if (serialize(changed) !== before) expect(query).toThrow("A query must not change the state.");
        expect(serialize(state)).toBe(before);
      }
    }),
  );
});
