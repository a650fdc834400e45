import { expect, it } from "vitest";
import type { Figures } from "./case-run.ts";
import { compareWithC, sweepFailures } from "./compare.ts";

const C = { pauseMs: 1000, mergeMs: 3000 };
const AT_LIMIT = { pauseMs: 4000, mergeMs: 8000 };
const LONG_PAUSE = { ...C, pauseMs: 4001 };
const LATE_MERGE = { ...C, mergeMs: 8001 };

it.each<[string, Figures[], string[]]>([
  ["are not worse at twice C's time plus 2 s", [AT_LIMIT], []],
  ["are not worse if they lose one round of three", [LONG_PAUSE, C, C], []],
  ["are worse if they lose the first two rounds", [LONG_PAUSE, LONG_PAUSE], ["ours"]],
  ["are worse if they lose the first and the third", [LATE_MERGE, C, { ...C, mergeMs: Infinity }], ["ours"]],
])("our daemons %s", async (_, figures, expected) => {
  const { worse, rounds } = await compareWithC(async ({ name }, round) =>
    name === "ours" ? figures[round - 1]! : C,
  );
  expect([worse, rounds.length]).toEqual([expected, figures.length]);
});

const HARM = { outageMs: 10_000, excludesHealthy: false };

it.each<[string, Partial<Figures>, string[]]>([
  ["may keep it out for 10 s", { mergeMs: 10_000 }, []],
  ["may not keep it out for longer", { mergeMs: 10_001 }, ["ours"]],
  ["are worse if short pauses add up", { unstable: { ...HARM, outageMs: 22_001 } }, ["ours"]],
  ["are worse if they exclude a healthy one", { unstable: { ...HARM, excludesHealthy: true } }, ["ours"]],
])("with an unstable node, our daemons %s", async (_, figures, expected) => {
  const { worse } = await compareWithC(async ({ name }) => ({
    ...C,
    unstable: HARM,
    ...(name === "ours" && figures),
  }));
  expect(worse).toEqual(expected);
});

it.each<[string, number, Figures, string[]]>([
  ["passes with one worse case", 1, LONG_PAUSE, []],
  ["fails with two", 2, LATE_MERGE, ["ours: worse in 2 of 20 cases"]],
  ["fails if pauses add up", 2, AT_LIMIT, ["ours: pauses of 26000 ms in all, but C has 20000 ms"]],
  [
    "fails if one ring never merges",
    1,
    { ...C, mergeMs: Infinity },
    ["ours: a healthy node is excluded, or never returns"],
  ],
])("a sweep of 20 cases %s", async (_, count, figures, expected) => {
  const cases = Array.from({ length: 20 }, (_, i) =>
    compareWithC(async ({ name }) => (name === "ours" && i < count ? figures : C)),
  );
  expect(sweepFailures(await Promise.all(cases))).toEqual(expected);
});
