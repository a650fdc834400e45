import * as fc from "fast-check";
import { expect, it } from "vitest";
import { parsePath } from "./show.ts";

it.each([
  ["", []],
  [".", []],
  ["orders.17.items", ["orders", "17", "items"]],
  [".orders[17].my items", ["orders", "17", "my items"]],
])("reads the path %j", (text, steps) => {
  expect(parsePath(text)).toEqual(steps);
});

it.each(["a..b", "a.", "a[b]", 'a["b]', 'a["\\q"]'])("refuses the path %j", (text) => {
  expect(() => parsePath(text)).toThrow("Separate the keys with dots");
});

it("lets a path name any key", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(fc.string({ unit: "binary" })), async (keys) => {
      expect(parsePath(keys.map((key) => `[${JSON.stringify(key)}]`).join(""))).toEqual(keys);
    }),
  );
});
