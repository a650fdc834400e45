import { beforeAll, describe, expect, it } from "vitest";
import { raisePriority, runCase } from "../src/comparison/case-run.ts";
import { compareWithC, describeComparison } from "../src/comparison/compare.ts";
import { type LabCase, labCase, SHORT_QUEUE_CASE } from "../src/comparison/lab-case.ts";

/** Enough for three rounds in which a ring never forms. A round that passes takes about half a minute. */
const TIMEOUT_MS = 360_000;

beforeAll(() => raisePriority());

/** `npm test -- comparison` runs many more. */
describe.concurrent("our daemons pause and merge about as quickly as C's", { timeout: TIMEOUT_MS }, () => {
  it.each<[string, LabCase]>([
    ["when long messages go to two nodes behind a short queue", SHORT_QUEUE_CASE],
    ["when a node of a busy ring receives nothing for 14 s", labCase(23)],
  ])("%s", async (_, drawn) => {
    const comparison = await compareWithC((contender) => runCase(drawn, contender));
    expect(comparison.worse, describeComparison(comparison)).toEqual([]);
  });
});
