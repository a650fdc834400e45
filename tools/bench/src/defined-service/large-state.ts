import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createLab, type Lab, type LabProcess } from "@corosync/lab";
import type { InstanceCommands } from "./jobs-instance.ts";
import type { Span } from "./jobs-service.ts";

const INSTANCE = resolve(import.meta.dirname, "../../dist/defined-service/jobs-instance.js");
const LIMIT = { timeoutMs: 600_000 };
const RATE_SECONDS = 4;
/** V8 is still compiling in the first seconds. */
const WARM_UP_SECONDS = 2;
const USUAL_MS = 3000;
const POLL_MS = 50;
/** The notes are random, so they compress badly. */
const NOTE_LENGTHS = { records: 40, strings: 100_000 };
export const KINDS = ["records", "strings"] as const;

export interface LargeState {
  readonly megabytes: number;
  readonly kind: (typeof KINDS)[number];
  readonly nodes: number;
}

async function ask<Name extends keyof InstanceCommands>(
  instance: LabProcess,
  name: Name,
  ...argument: Parameters<InstanceCommands[Name]>
): Promise<Awaited<ReturnType<InstanceCommands[Name]>>> {
  const answer = await instance.ask(JSON.stringify([name, ...argument]), /^done /, LIMIT);
  return JSON.parse(answer.slice("done ".length));
}

/** The embedded instances of a built checkout, one on each host. Node 1 makes the calls. */
class Instances {
  readonly running = new Map<number, LabProcess>();
  readonly #secret = randomBytes(32).toString("hex");

  constructor(
    private readonly lab: Lab,
    private readonly checkout: string,
  ) {}

  get caller(): LabProcess {
    return this.running.get(1)!;
  }

  async start(nodeId: number): Promise<LabProcess> {
    const host = this.lab.host(nodeId);
    const [stateDirectory, socketDirectory] = [
      this.#pathOf(nodeId, "state"),
      this.#pathOf(nodeId, "sockets"),
    ];
    const peers = this.lab.hosts.map(({ address }) => address);
    mkdirSync(stateDirectory, { recursive: true });
    const options = { self: host.address, peers, secret: this.#secret, stateDirectory, socketDirectory };
    const instance = host.spawn([process.execPath, INSTANCE, this.checkout, JSON.stringify(options)]);
    await instance.waitForLog(/^ready/, LIMIT);
    this.running.set(nodeId, instance);
    return instance;
  }

  async stop(nodeId: number): Promise<void> {
    const instance = this.running.get(nodeId)!;
    this.running.delete(nodeId);
    instance.endInput();
    await instance.exited;
  }

  /** Resolves when no node is writing a snapshot. */
  async idle(): Promise<void> {
    await pause(1000);
    while (this.#journals().some((path) => existsSync(`${path}.next`))) await pause(POLL_MS);
  }

  /** Resolves when each node has replaced its journal. */
  async snapshots(): Promise<void> {
    const unchanged = new Map(this.#journals().map((path) => [path, statSync(path).ino]));
    for (; unchanged.size > 0; await pause(POLL_MS))
      for (const [path, inode] of unchanged) if (statSync(path).ino !== inode) unchanged.delete(path);
  }

  /** Runs corosync-service on node 1, and resolves with the time that it has taken. */
  async timeTool(subcommand: string, ...options: string[]): Promise<number> {
    const startMs = performance.now();
    const tool = [process.execPath, join(this.checkout, "apps/tools/bin/corosync-service.cjs")];
    const operands = [subcommand, "jobs", this.#pathOf(1, "jobs.backup"), ...options];
    const run = this.lab.host(1).spawn([...tool, "-d", this.#pathOf(1, "sockets"), ...operands]);
    if ((await run.exited).code !== 0) throw new Error(run.errors.text);
    return performance.now() - startMs;
  }

  /** Returns the longest call during some work, as it was and without the garbage collections of any service's process. */
  async longestDuring(
    work: () => Promise<unknown>,
    pads = false,
  ): Promise<{ ms: number; withoutGcMs: number }> {
    await ask(this.caller, "startProbe", pads);
    await work();
    const calls = await ask(this.caller, "stopProbe");
    const collections = await Promise.all(this.running.values().map((each) => ask(each, "collections")));
    const withoutGc = calls.map(
      (call) => lengthOf(call) - Math.max(...collections.map((own) => overlapOf(call, own))),
    );
    return { ms: Math.max(...calls.map(lengthOf)), withoutGcMs: Math.max(...withoutGc) };
  }

  #journals(): string[] {
    return [...this.running.keys()].map((nodeId) => {
      const directory = this.#pathOf(nodeId, "state");
      return join(directory, readdirSync(directory).find((name) => /^service_jobs.*\.journal$/.test(name))!);
    });
  }

  #pathOf(nodeId: number, name: string): string {
    return join(this.lab.host(nodeId).directory, name);
  }
}

const lengthOf = ([startMs, endMs]: Span) => Math.max(0, endMs - startMs);

function overlapOf([startMs, endMs]: Span, spans: readonly Span[]): number {
  return spans.reduce(
    (sum, span) => sum + lengthOf([Math.max(startMs, span[0]), Math.min(endMs, span[1])]),
    0,
  );
}

/** Measures the snapshots, backups and restarts of a service with a large state. Returns the value of each row. */
export async function measureLargeState(
  checkout: string,
  { megabytes, kind, nodes }: LargeState,
): Promise<Map<string, number>> {
  await using lab = await createLab(nodes);
  const instances = new Instances(lab, checkout);
  const rows = new Map<string, number>();
  let longestMs = 0;
  const addLongest = async (when: string, work: () => Promise<unknown>, pads = false) => {
    const { ms, withoutGcMs } = await instances.longestDuring(work, pads);
    rows.set(`ms of the longest call ${when}`, withoutGcMs);
    longestMs = Math.max(longestMs, ms);
  };
  await Promise.all(lab.hosts.map((_, at) => instances.start(at + 1)));
  await ask(instances.caller, "fill", { megabytes, noteLength: NOTE_LENGTHS[kind] });
  await instances.idle();
  await addLongest("as usual", () => pause(USUAL_MS));
  await addLongest("during a backup", async () =>
    rows.set("ms of a backup", await instances.timeTool("backup")),
  );
  await ask(instances.caller, "rate", WARM_UP_SECONDS);
  rows.set("commands a second, 64 callers", await ask(instances.caller, "rate", RATE_SECONDS));
  await instances.idle();
  await addLongest("during a snapshot", () => instances.snapshots(), true);
  await instances.idle();

  await instances.stop(nodes);
  if (nodes < 3) await instances.start(nodes);
  else {
    await ask(instances.caller, "retry");
    await addLongest("while a node returns", () => instances.start(nodes));
  }
  rows.set("ms of the longest call, with garbage collection", longestMs);
  const { cpuMs, peakMb, receivedKb } = await ask(instances.running.get(nodes)!, "usage");
  rows.set("ms of processor time for a restart", cpuMs);
  rows.set("MB of memory for a restart", peakMb);
  if (nodes > 1) rows.set("kB that the returning node receives", receivedKb);
  rows.set("ms of a restore", await instances.timeTool("restore", "--force"));
  return rows;
}
