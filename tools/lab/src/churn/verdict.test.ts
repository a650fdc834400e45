import { describe, expect, it } from "vitest";
import type { ChurnResult } from "./churn-run.ts";
import type { MemorySample, NodeMemory } from "./memory-watch.ts";
import { judgeChurn } from "./verdict.ts";

const BOUNDS = { restBytes: 90e6, usedBytesPerChange: 100, residentBytesPerHour: 2e6 };
const SECONDS = 3600;

interface Course {
  readonly collected?: boolean;
  /** The growth while code is being compiled. */
  readonly warmUpBytes?: number;
  /** The growth per second, which is also per change. */
  readonly grows?: number;
  readonly usedGrows?: number;
  readonly restBytes?: number;
}

function node(course: Course): NodeMemory {
  const { collected = false, warmUpBytes = 0, grows = 0, usedGrows = 0, restBytes = 80e6 } = course;
  const samples = (from: number, count: number, of: (at: number) => Partial<MemorySample>): MemorySample[] =>
    Array.from({ length: count }, (_, index) => ({
      seconds: from + index * 5,
      residentBytes: restBytes,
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
  const rest = samples(360 + SECONDS, 12, () => ({}));
  return { nodeId: 1, collected, before, warmUp, changes, rest };
}

function findings(course: Course, seen = SECONDS): readonly string[] {
  const result: ChurnResult = { changes: seen, caused: SECONDS, clients: 10, nodes: [node(course)] };
  return judgeChurn(result, BOUNDS).findings;
}

describe("judgeChurn", () => {
  it("finds nothing where memory finds its level", () => {
    expect(findings({ warmUpBytes: 5e6 })).toEqual([]);
    expect(findings({ warmUpBytes: 5e6, collected: true })).toEqual([]);
  });

  it("finds a leak in what is in use", () => {
    expect(findings({ collected: true, usedGrows: 90 })).toEqual([]);
    expect(findings({ collected: true, usedGrows: 110 })).toEqual([
      "node 1 in use 25.2 MB, 110 ± 0 bytes more with each change: beyond 100 bytes",
    ]);
  });

  it("finds growth of what is resident, through the saw's teeth", () => {
    expect(findings({ grows: 1e6 / 3600 })).toEqual([]);
    expect(findings({ grows: 3e6 / 3600 })).toEqual([expect.stringMatching(/hour: beyond 2\.0 MB$/)]);
  });

  it("finds a daemon that is too large at rest, and changes that were not seen", () => {
    expect(findings({ restBytes: 91e6 })).toEqual(["node 1 at rest 91.0 MB: beyond 90.0 MB"]);
    expect(findings({}, 3000)).toEqual(["only 3000 of 3600 membership changes were seen"]);
  });

  it("does not judge what is resident where the time is too short for that", () => {
    const whole = node({ grows: 1000 });
    const short = { ...whole, changes: whole.changes.slice(0, 100) };
    const { lines, findings: found } = judgeChurn(
      { changes: 500, caused: 500, clients: 10, nodes: [short] },
      BOUNDS,
    );
    expect(found).toEqual([]);
    expect(lines.join("\n")).not.toContain("hour");
  });
});
