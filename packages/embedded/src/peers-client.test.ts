import { expect, it } from "vitest";
import { listLines } from "./peers-client.ts";

it.each([
  { requested: null, last: [] },
  { requested: ["a", "b"], last: [] },
  { requested: ["a", "c"], last: ["requested: a c"] },
])("lists a requested change until it is made: $requested", ({ requested, last }) => {
  const state = { voters: ["a", "b"], members: ["a", "c"], requested };
  expect(listLines(state)).toEqual(["a voter present", "b voter absent", "c non-voter present", ...last]);
});
