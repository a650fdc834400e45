import { expect, it } from "vitest";
import { groupPrefix } from "./group-header.ts";

it("refuses a group name with a lone surrogate, which would be confused with another name", () => {
  expect(() => groupPrefix("a\ud83d")).toThrow("lone surrogate");
});
