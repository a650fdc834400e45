import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BenchCluster, type BenchClusterOptions } from "./bench-cluster.ts";
import { areaName, type CpuProfile, functionName, type SelfTime, selfTimes } from "./cpu-profile.ts";

const TOP_COUNT = 15;

/**
 * Profiles our sending daemon under messages of one size, and sums its time by package and by function.
 * @param keepIn a folder that keeps the .cpuprofile file, or undefined to throw it away
 */
export async function profileSender(
  sizeBytes: number,
  seconds: number,
  keepIn: string | undefined,
  options: BenchClusterOptions,
): Promise<{ readonly part: SelfTime[]; readonly function: SelfTime[] }> {
  const folder = keepIn ?? mkdtempSync(join(tmpdir(), "corosync-bench-"));
  const name = `daemon-${sizeBytes}.cpuprofile`;
  mkdirSync(folder, { recursive: true });
  try {
    const nodeArgs = ["--cpu-prof", `--cpu-prof-dir=${folder}`, `--cpu-prof-name=${name}`];
    await using cluster = await BenchCluster.start("ts", { ...options, sender: { nodeArgs } });
    const { span } = await cluster.measure(sizeBytes, seconds);
    // Node writes the profile when the process ends.
    await cluster.stopSender();
    const profile = JSON.parse(readFileSync(join(folder, name), "utf8")) as CpuProfile;
    return {
      part: selfTimes(profile, areaName, span).slice(0, TOP_COUNT),
      function: selfTimes(profile, functionName, span).slice(0, TOP_COUNT),
    };
  } finally {
    if (keepIn === undefined) rmSync(folder, { recursive: true, force: true });
  }
}
