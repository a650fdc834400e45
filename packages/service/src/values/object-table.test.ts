import * as fc from "fast-check";
import { expect, it } from "vitest";
import { ObjectTable } from "./object-table.ts";

it("finds each object that has been added so far, and no other", async () => {
  const number = fc.oneof(
    fc.integer({ min: 1, max: 200 }),
    fc.nat(9).map((high) => high * 2 ** 32 + 7),
  );
  await fc.assert(
    fc.property(fc.array(fc.tuple(number, fc.boolean()), { maxLength: 200, size: "max" }), (steps) => {
      const [table, model] = [new ObjectTable(), new Map<number, object>()];
      for (const [key, adds] of steps)
        if (adds && !model.has(key)) table.add(key, model.getOrInsert(key, {}));
        else expect(table.get(key)).toBe(model.get(key));
    }),
  );
});
