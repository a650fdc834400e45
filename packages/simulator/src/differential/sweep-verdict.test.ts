import { expect, it } from "vitest";
import type { Figures } from "./compare.ts";
import { judgeSweep } from "./sweep-verdict.ts";

const c: Figures = { rings: 2, stallMs: 8000, medianDelayMs: 50, deliveries: 100, bothQuorateMs: 0 };

it.each<[string, number, Partial<Figures>, string[]]>([
  ["passes with five much worse ones", 5, { stallMs: 17_000 }, []],
  ["fails with six", 6, { bothQuorateMs: 600 }, ["much worse in 6 of 100 cases"]],
  ["fails if all stall a little longer", 100, { stallMs: 9000 }, ["sum of stallMs 900000 : 800000"]],
  ["fails if all deliver a little less", 100, { deliveries: 90 }, ["sum of deliveries 9000 : 10000"]],
])("a sweep of 100 cases %s", (_, count, figures, expected) => {
  const cases = Array.from({ length: 100 }, (_, i) => ({ c, ours: { ...c, ...(i < count && figures) } }));
  expect(judgeSweep(cases).flatMap(({ text, passed }) => (passed ? [] : text))).toEqual(expected);
});

it("a sweep that has compared nothing fails", () => {
  expect(judgeSweep([]).at(-1)?.passed).toBe(false);
});
