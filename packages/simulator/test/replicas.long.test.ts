import { describe, expect, it } from "vitest";
import { PROFILES, runSimulation } from "../src/internal.ts";
import type { ProfileName } from "../src/profile.ts";
import { ReplicaWorkload } from "../src/workloads/replica-workload.ts";

const RATE = 60;

/** Runs replicas under the faults of a profile, with a light background load. */
async function run(seed: number, nodeCount: number, name: ProfileName, seconds: number) {
  const { load, diskMs } = PROFILES[name];
  const workload = new ReplicaWorkload(seed, RATE, { diskMs });
  const light = { load: Math.min(load, 5), burst: 4, messageBytes: 2000, replicas: 0 };
  const profile = { ...PROFILES[name], ...light };
  const result = await runSimulation({ seed, nodeCount, durationMs: seconds * 1000, profile, workload });
  return { result, checker: workload.checker, restores: workload.restores };
}

describe("replicas in the simulator", () => {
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

  it("keep every write on disks of which one is restored from a backup", async () => {
    let restores = 0;
    for (let seed = 1; seed <= 6; seed++) {
      const workload = await run(seed, 3, "disks", 20);
      expect(workload.result.violation, `seed ${seed}`).toBeNull();
      restores += workload.restores;
    }
    expect(restores).toBeGreaterThan(2);
  });

  it.each(["replicas", "disks"] as const)("pass all checks with fresh random seeds of %s", async (name) => {
    const first = Number(process.env["TEST_SEED"]);
    for (let i = 0; i < 6; i++) {
      const seed = (first + i) >>> 0;
      const { result } = await run(seed, 3 + (i % 4), name, 20);
      expect(result.violation, `seed ${seed}, ${3 + (i % 4)} nodes`).toBeNull();
    }
  });
});
