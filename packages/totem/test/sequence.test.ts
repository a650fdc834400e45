import { expect, it } from "vitest";
import { sequenceAtMost, sequenceLessThan } from "../src/ring/sequence.ts";
import { readVector } from "./capture/captures.ts";

type RecordedRow = [a: number, b: number, lessThan: number, atMost: number];
const C_TRUE = 1;

it("compares sequence numbers as C does, in all recorded pairs (spec totem 3.1)", () => {
  const { rows } = readVector("seq-compare.json") as { rows: RecordedRow[] };
  expect(rows.length).toBe(225);
  for (const [a, b, lessThan, atMost] of rows) {
    expect(sequenceLessThan(a, b), `${a} < ${b}`).toBe(lessThan === C_TRUE);
    expect(sequenceAtMost(a, b), `${a} <= ${b}`).toBe(atMost === C_TRUE);
  }
});
