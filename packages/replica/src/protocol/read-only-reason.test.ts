import { expect, it } from "vitest";
import { because, describe } from "./read-only-reason.ts";

it("keeps the ids as data, and shows the names that are known", () => {
  expect(describe(because("noMajority", [9, 7, 9]), new Map([[7, "web-0"]]))).toEqual({
    code: "noMajority",
    nodes: [7, 9],
    message: "there is no majority; waiting for nodes web-0, 9",
  });
});
