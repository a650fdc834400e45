import * as fc from "fast-check";
import { expect, it } from "vitest";
import { checkRegister, type Operation } from "./register-checker.ts";

/** The definition: some order of the calls respects real time, and has each read return the last value written. */
function hasLinearization(left: readonly Operation[], value: string | null): boolean {
  return (
    left.length === 0 ||
    left.some(
      (next) =>
        left.every(({ endMs }) => endMs > next.startMs) &&
        (next.type === "write" || next.value === value) &&
        hasLinearization(
          left.filter((other) => other !== next),
          next.value,
        ),
    )
  );
}

it("agrees with a search through all orders", { tags: "slow" }, async () => {
  const call = fc.record({ reads: fc.boolean(), start: fc.nat(20), length: fc.nat(8), source: fc.nat(6) });
  const verdicts = new Set<boolean>();
  const agrees = fc.property(fc.array(call, { maxLength: 7 }), (calls) => {
    const written = [null, ...calls.flatMap(({ reads }, i) => (reads ? [] : `${i}`))];
    const operations = calls.map(({ reads, start, length, source }, i): Operation => {
      const times = {
        startMs: start + i / 100,
        endMs: length === 8 && !reads ? Infinity : start + length + 0.5 + i / 100,
      };
      return reads
        ? { type: "read", value: written[source % written.length]!, ...times }
        : { type: "write", value: `${i}`, ...times };
    });
    const isLinearizable = hasLinearization(operations, null);
    verdicts.add(isLinearizable);
    expect(checkRegister(operations).length === 0).toBe(isLinearizable);
  });
  await fc.assert(agrees, { numRuns: 3000 });
  expect(verdicts.size).toBe(2);
});
