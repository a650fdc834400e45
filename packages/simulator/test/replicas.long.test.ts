import { describe, expect, it } from "vitest";
import { PROFILES, type ProfileName, ReplicaTrial, runSimulation } from "../src/index.ts";

const RATE = 60;

/** Runs replicas under the faults of a profile, with a light background load. */
async function run(seed: number, nodeCount: number, name: ProfileName, seconds: number) {
  const { load, diskMs } = PROFILES[name];
  const trial = new ReplicaTrial(seed, RATE, { diskMs });
  const light = { load: Math.min(load, 5), burst: 4, messageBytes: 2000, replicas: 0 };
  const profile = { ...PROFILES[name], ...light };
  const result = await runSimulation({ seed, nodeCount, durationMs: seconds * 1000, profile, trial });
  return { result, checker: trial.checker, lines: trial.lines };
}

describe("replicas in the simulator", { timeout: 300_000 }, () => {
  it.each(Object.keys(PROFILES) as ProfileName[])(
    "are equal, and keep what a majority has, under the profile %s",
    async (name) => {
      let acknowledged = 0;
      for (let seed = 1; seed <= 4; seed++) {
        const { result, checker } = await run(seed, 2 + (seed % 4), name, 10);
        expect(result.violation, `seed ${seed}`).toBeNull();
        acknowledged += checker.acknowledged - checker.excused;
      }
      expect(acknowledged).toBeGreaterThan(100);
    },
  );

  it("send part of their commands in solos", async () => {
    const { lines } = await run(1, 3, "calm", 10);
    expect(lines.commands).toBeGreaterThan(100);
  });

  it.each(["replicas", "disks"] as const)(
    "are so under seeds of %s that nobody tried before",
    async (name) => {
      const first = Date.now() >>> 0;
      for (let i = 0; i < 6; i++) {
        const seed = (first + i) >>> 0;
        const { result } = await run(seed, 3 + (i % 4), name, 20);
        expect(result.violation, `seed ${seed}, ${3 + (i % 4)} nodes`).toBeNull();
      }
    },
  );
});
