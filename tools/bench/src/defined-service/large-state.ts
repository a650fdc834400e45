import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createLab, type LabProcess } from "@corosync/lab";
import type { Sample } from "../sample-table.ts";
import type { InstanceCommand } from "./jobs-instance.ts";

const INSTANCE = resolve(import.meta.dirname, "../../dist/defined-service/jobs-instance.js");
const LIMIT = { timeoutMs: 120_000 };
/** About 40 MB. */
const JOBS = 300_000;
/** Long enough for the members to measure the whole state, which costs both the longest call and the rate. */
const HEALTHY_SECONDS = 35;
/** V8 is still compiling in the first seconds. */
const WARM_UP_SECONDS = 5;

async function ask(instance: LabProcess, name: InstanceCommand, argument = 0): Promise<number> {
  return Number((await instance.ask(`${name} ${argument}`, /^done /, LIMIT)).slice("done ".length));
}

/** Measures the calls of a service of 40 MB on three embedded instances of a built checkout. */
export async function measureLargeState(checkout: string, column: string): Promise<Sample[]> {
  await using lab = await createLab(3);
  const peers = lab.hosts.map(({ address }) => address);
  const secret = randomBytes(32).toString("hex");
  const socketsOf = (nodeId: number) => join(lab.host(nodeId).directory, "sockets");
  const start = async (nodeId: number) => {
    const host = lab.host(nodeId);
    const stateDirectory = join(host.directory, "state");
    mkdirSync(stateDirectory, { recursive: true });
    const options = JSON.stringify({
      self: host.address,
      peers,
      secret,
      stateDirectory,
      socketDirectory: socketsOf(nodeId),
    });
    const instance = host.spawn([process.execPath, INSTANCE, checkout, options]);
    await instance.waitForLog(/^ready/, LIMIT);
    return instance;
  };
  const [caller, , joiner] = await Promise.all([start(1), start(2), start(3)]);
  const longestDuring = async (work: () => Promise<unknown>) => {
    await ask(caller, "startProbe");
    await work();
    return await ask(caller, "stopProbe");
  };

  await ask(caller, "fill", JOBS);
  await ask(caller, "rate", WARM_UP_SECONDS);
  const rate = await ask(caller, "rate", HEALTHY_SECONDS);
  const healthyMs = await longestDuring(() => pause(HEALTHY_SECONDS * 1000));
  joiner.endInput();
  await joiner.waitForExit("the end of its input");
  const joinMs = await longestDuring(() => start(3));
  const samples: Sample[] = [
    { row: "ms of the longest call in a healthy cluster", column, value: healthyMs },
    { row: "ms of the longest call while another node joins", column, value: joinMs },
    { row: "commands a second, 64 callers", column, value: rate },
  ];
  const tool = join(checkout, "apps/tools/bin/corosync-service.cjs");
  if (!existsSync(tool)) return samples;

  const file = join(lab.host(1).directory, "jobs.backup");
  const timeTool = async (nodeId: number, subcommand: string, ...options: string[]) => {
    const startMs = performance.now();
    const command = [process.execPath, tool, "-d", socketsOf(nodeId), subcommand, "jobs", file, ...options];
    const run = lab.host(nodeId).spawn(command);
    if ((await run.exited).code !== 0) throw new Error(run.errors.text);
    return performance.now() - startMs;
  };
  const add = (row: string, value: number) => samples.push({ row, column, value });
  add("ms of a backup", await timeTool(2, "backup"));
  add(
    "ms of the longest call during a backup on another node",
    await longestDuring(() => timeTool(2, "backup")),
  );
  add(
    "ms of the longest call during a backup on this node",
    await longestDuring(() => timeTool(1, "backup")),
  );
  add("ms of a restore", await timeTool(1, "restore", "--force"));
  return samples;
}
