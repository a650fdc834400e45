import { describe, expect, it } from "vitest";
import type { ChurnResult } from "./churn-run.ts";
import type { MemorySample, NodeMemory } from "./memory-watch.ts";
import { checkChurn } from "./verdict.ts";

const BOUNDS = { idleBytes: 90e6, usedBytesPerChange: 100, residentBytesPerHour: 2e6 };
const SECONDS = 3600;

interface Series {
  readonly collected?: boolean;
  /** The growth while code is being compiled. */
  readonly warmUpBytes?: number;
  /** The growth per second, which is also per change. */
  readonly grows?: number;
  readonly usedGrows?: number;
  readonly idleBytes?: number;
}

function node(series: Series): NodeMemory {
  const { collected = false, warmUpBytes = 0, grows = 0, usedGrows = 0, idleBytes = 80e6 } = series;
  const samples = (from: number, count: number, of: (at: number) => Partial<MemorySample>): MemorySample[] =>
    Array.from({ length: count }, (_, index) => ({
      seconds: from + index * 5,
      residentBytes: idleBytes,
      fileBytes: 45e6,
      usedBytes: 25e6,
      ...of(index * 5),
    }));
  const before = samples(0, 12, () => ({}));
  const warmUp = samples(60, 60, (at) => {
    const warm = (warmUpBytes * at) / 300;
    return { residentBytes: 80e6 + warm, usedBytes: 25e6 + warm };
  });
  const changes = samples(360, SECONDS / 5, (at) => {
    // Garbage comes and goes.
    const garbage = (at % 300) * 10_000;
    return {
      residentBytes: 80e6 + warmUpBytes + garbage + at * grows,
      usedBytes: 25e6 + warmUpBytes + at * usedGrows,
    };
  });
  const after = samples(360 + SECONDS, 12, () => ({}));
  return { nodeId: 1, collected, before, warmUp, changes, after };
}

function findings(series: Series, seen = SECONDS): readonly string[] {
  const result: ChurnResult = { changes: seen, caused: SECONDS, clients: 10, nodes: [node(series)] };
  return checkChurn(result, BOUNDS).findings;
}

describe("checkChurn", () => {
  it("passes when memory levels off", () => {
    expect(findings({ warmUpBytes: 5e6 })).toEqual([]);
    expect(findings({ warmUpBytes: 5e6, collected: true })).toEqual([]);
  });

  it("detects a leak of live memory", () => {
    expect(findings({ collected: true, usedGrows: 90 })).toEqual([]);
    expect(findings({ collected: true, usedGrows: 110 })).toEqual([
      "node 1 in use 25.2 MB, 110 ± 0 bytes more with each change: exceeds 100 bytes",
    ]);
  });

  it("detects growth of resident memory under a sawtooth", () => {
    expect(findings({ grows: 1e6 / 3600 })).toEqual([]);
    expect(findings({ grows: 3e6 / 3600 })).toEqual([expect.stringMatching(/hour: exceeds 2\.0 MB$/)]);
  });

  it("detects too much idle memory, and missed membership changes", () => {
    expect(findings({ idleBytes: 91e6 })).toEqual(["node 1 when idle 91.0 MB: exceeds 90.0 MB"]);
    expect(findings({}, 3000)).toEqual(["only 3000 of 3600 membership changes were seen"]);
  });

  it("does not check resident growth in a short run", () => {
    const whole = node({ grows: 1000 });
    const short = { ...whole, changes: whole.changes.slice(0, 100) };
    const { lines, findings: found } = checkChurn(
      { changes: 500, caused: 500, clients: 10, nodes: [short] },
      BOUNDS,
    );
    expect(found).toEqual([]);
    expect(lines.join("\n")).not.toContain("hour");
  });
});
