import { availableParallelism, setPriority } from "node:os";
import { setTimeout as pause } from "node:timers/promises";
import { type ConfigOptions, createLab, LabProcess, watchStall } from "@corosync/lab";
import { FAULT_MS, runScenario } from "@corosync/simulator/internal";
import { USUAL_FAILURE_TIMEOUT_MS } from "@corosync/totem/internal";

const BUSY_MINUTES = 10;

/** Simulates a day on a bad network. @returns how many rings the nodes installed, which should be none */
export async function simulateBadDay(): Promise<number> {
  const { rings } = await runScenario({
    profile: { links: 1, failureTimeoutMs: USUAL_FAILURE_TIMEOUT_MS },
    faults: [{ kind: "network", loss: 0.05, jitterMs: 100, atMs: FAULT_MS, forMs: 1e9 }],
    seconds: 86_400,
    sendIntervalMs: 20_000,
  });
  return rings.length;
}

/** Runs three daemons without real-time priority, beside two spinning programs for each processor. */
export async function runBesideBusyPrograms(
  config: ConfigOptions,
): Promise<{ rings: number; stallMs: number }> {
  await using lab = await createLab();
  lab.writeConfig({ ...config, totem: { failure_timeout: USUAL_FAILURE_TIMEOUT_MS } });
  const nodes = lab.hosts.map((host) => host.start("ts"));
  await Promise.all(nodes.map((node) => node.waitForMembers([1, 2, 3])));
  // The daemons get no advantage over the other programs, whatever priority they have taken.
  for (const { pid } of nodes) setPriority(pid, 0);
  const formed = () => nodes.reduce((sum, { ring }) => sum + ring.formedCount, 0);
  const before = formed();
  const end = await watchStall([lab.host(1)], 50);
  const spin = () => new LabProcess(["sh", "-c", "while :; do :; done"], { stdio: "ignore" });
  const spinning = Array.from({ length: 2 * availableParallelism() }, spin);
  try {
    await pause(BUSY_MINUTES * 60_000);
  } finally {
    for (const program of spinning) program.signal("SIGTERM");
  }
  return { rings: formed() - before, stallMs: (await end()).stallMs };
}
