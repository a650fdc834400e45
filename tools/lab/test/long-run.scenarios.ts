import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { expect, it } from "vitest";
import { daemonCommand } from "../src/daemon-node.ts";
import { type ConfigOptions, createLab, execute, type Host } from "../src/index.ts";
import { toolCommand } from "./node-tools.ts";

const DURATION_MS = 60_000 * Number(process.env["LONG_RUN_MINUTES"] ?? 19);
const REST_MS = 45_000;
const PARTS = 6;
/** What the lowest anonymous memory may gain from the middle third of the run to the last. */
const GROWTH_MAX_MB = 3;
const RATIO_MAX = 1.1;
const CONFIG: ConfigOptions = {
  transport: "knet",
  links: 2,
  crypto: { cipher: "aes256", hash: "sha256" },
  votequorum: true,
  ping: { intervalMs: 200, timeoutMs: 400 },
};

function megabytes(pid: number, field: "VmRSS" | "VmLck" | "RssAnon"): number {
  const [, kibibytes] = new RegExp(`${field}:\\s+(\\d+)`).exec(
    readFileSync(`/proc/${pid}/status`, "latin1"),
  )!;
  return Math.round((Number(kibibytes) * 1024) / 1e5) / 10;
}

/** C locks nothing where it may not raise its limit, as in a container, although root needs no limit. */
async function startLockedC(host: Host) {
  const library = join(host.directory, "no-limit.so");
  const input = "int setrlimit() { return 0; } int setrlimit64() { return 0; }";
  await execute("gcc", ["-shared", "-o", library, "-xc", "-"], { input });
  return host.spawn(["env", `LD_PRELOAD=${library}`, ...daemonCommand("c", {})]);
}

it("memory levels off under client connections, reloads and link failures, and stays near C's", {
  timeout: DURATION_MS + 300_000,
}, async () => {
  await using lab = await createLab(2);
  await lab.addLink(1);
  lab.writeConfig(CONFIG);
  const host = lab.host(1);
  const c = await startLockedC(lab.host(2));
  const ours = host.start("ts");
  await ours.waitForMembers([1, 2]);
  for (const { pid } of [c, ours]) expect(megabytes(pid, "VmLck")).toBeGreaterThan(0);
  const tool = (name: string, ...args: string[]) => host.run([...toolCommand("c", name), ...args]);
  const statistic = async (key: string) =>
    Number((await tool("corosync-cmapctl", "-m", "stats", "-g", `stats.${key}`)).split("=")[1]);
  const resident = () => ({ ours: megabytes(ours.pid, "VmRSS"), c: megabytes(c.pid, "VmRSS") });
  const atStart = resident();

  const startMs = performance.now();
  const part = () => Math.floor((PARTS * (performance.now() - startMs)) / DURATION_MS);
  const repeat = async (step: (count: number) => Promise<unknown>) => {
    let count = 0;
    while (part() < PARTS) await step(count++);
    return count;
  };
  // Garbage comes and goes, so the lowest value of each part is compared.
  const anonymous: number[] = [];
  const clients = host.spawn([
    process.execPath,
    resolve(import.meta.dirname, "../dist/stress/transient-clients.js"),
    "1",
  ]);
  const [reloads, linkFailures] = await Promise.all([
    repeat(async (count) => {
      const now = part();
      anonymous[now] = Math.min(anonymous[now] ?? Number.POSITIVE_INFINITY, megabytes(ours.pid, "RssAnon"));
      await tool("corosync-cfgtool", "-R");
      await host.run(["sh", "-ec", "for i in 1 2 3 4 5; do /usr/sbin/corosync-quorumtool -l; done"]);
      lab.writeConfig({ ...CONFIG, tokenTimeoutMs: 3000 + 100 * (count % 2) }, [1]);
    }),
    repeat(async (count) => {
      // A failure of the link in use holds up the clients until C has noticed it.
      const link = count % 8 === 0 ? 0 : 1;
      await host.loseFrom(link === 0 ? lab.host(2).address : lab.identity.linkAddress(2, link));
      await waitFor(async () => (await statistic(`knet.node2.link${link}.connected`)) === 0);
      await host.loseNothing();
      await waitFor(async () => (await statistic(`knet.node2.link${link}.connected`)) === 1);
    }),
  ]);
  const underLoad = resident();
  clients.endInput();
  await clients.waitForLog(/^passed [1-9]/);
  const connections = await statistic("ipcs.global.closed");
  // biome-ignore lint/plugin: V8 returns memory only after it has been idle for a while
  await sleep(REST_MS);
  const atRest = resident();
  console.log({ connections, reloads, linkFailures, anonymous, atStart, underLoad, atRest });

  const lowestOfThird = (third: number) =>
    Math.min(...anonymous.slice((third * PARTS) / 3, ((third + 1) * PARTS) / 3));
  expect(lowestOfThird(2) - lowestOfThird(1)).toBeLessThan(GROWTH_MAX_MB);
  for (const one of [atStart, atRest]) expect(one.ours / one.c).toBeLessThan(RATIO_MAX);
});
