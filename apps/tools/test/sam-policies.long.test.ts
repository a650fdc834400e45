import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Cluster, connect } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { daemonPair, type PairedDaemon } from "./daemon-pair.ts";
import { SupervisedProgram } from "./supervised-program.ts";

const POLICIES = ["quit", "restart", "quorum-quit", "quorum-restart"] as const;
type Policy = (typeof POLICIES)[number];

/**
 * What becomes of a program whose instance 1 has started its health checks, for each policy, with and without
 * the flag cmap. When it is warned it exits with 7.
 *
 * - goes on: instance 1 is there, and was not warned
 * - next: instance 2 runs
 * - waits: instance 2 is there, and its start waits for quorum
 * - ends N: the supervisor has exited with N, and cmap says failed
 */
const TABLE = {
  // quit, restart, quorum-quit, quorum-restart
  "exit 0": ["ends 1", "next", "ends 1", "next"],
  "exit 1": ["ends 1", "next", "ends 1", "next"],
  signal: ["ends 137", "next", "ends 137", "next"],
  hang: ["ends 137", "next", "ends 137", "next"],
  "missed check": ["ends 7", "next", "ends 7", "next"],
  "quorum lost": ["goes on", "goes on", "ends 7", "waits"],
  "quorum regained": ["goes on", "goes on", "ends 7", "next"],
  "daemon lost": ["goes on", "goes on", "ends 7", "waits"],
  "daemon restarted": ["goes on", "goes on", "ends 7", "next"],
} as const satisfies Record<string, readonly string[]>;

type Failure = keyof typeof TABLE;

/** The state in cmap for each outcome, if a daemon is running. */
const STATES: Readonly<Record<string, string>> = {
  "goes on": "running",
  next: "running",
  waits: "waiting for quorum",
};

/** The health check interval is generous, because many programs start at once here. */
const INTERVAL_MS = 3_000;

const TOOL = fileURLToPath(new URL("../bin/corosync-sam.cjs", import.meta.url));

let folder = "";
let node: PairedDaemon;
let other: PairedDaemon;
const programs: SupervisedProgram[] = [];

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "corosync-sam-"));
  writeFileSync(join(folder, "program.mjs"), PROGRAM);
  [node, other] = daemonPair();
  await Promise.all([node.start(), other.start()]);
});

afterEach(async () => {
  await Promise.all(programs.splice(0).map((program) => program.kill()));
});

afterAll(async () => {
  await Promise.all([node.remove(), other.remove()]);
  rmSync(folder, { recursive: true });
});

/** The arguments are recovery, quorum, cmap, interval, and the way in which instance 1 fails on SIGUSR2. */
const PROGRAM = `
import { sam } from "${new URL("../../../packages/sam/dist/corosync-sam.js", import.meta.url).href}";
import { writeSync } from "node:fs";
const [recovery, quorum, cmap, interval, failure] = process.argv.slice(2);
await sam.initialize({ intervalMs: Number(interval), recovery, quorum: quorum === "1", cmap: cmap === "1" });
const { instanceId } = await sam.register();
const say = (text) => writeSync(1, instanceId + " " + text + "\\n");
let healthy = true;
process.on("SIGTERM", () => { say("warned"); process.exit(7); });
process.on("SIGUSR2", () => {
  if (failure.startsWith("exit ")) process.exit(Number(failure.slice(5)));
  if (failure === "signal") process.kill(process.pid, "SIGKILL");
  if (failure === "hang") for (;;);
  healthy = false;
});
say("up " + process.pid);
await sam.hcCallbackRegister(() => healthy);
await sam.start();
say("running");
setInterval(() => {}, 60_000);
`;

function begin(policy: Policy, cmap: boolean, failure: Failure): SupervisedProgram {
  const recovery = policy.replace("quorum-", "");
  const quorum = policy.startsWith("quorum-");
  const args = [recovery, quorum ? "1" : "0", cmap ? "1" : "0", String(INTERVAL_MS), failure];
  const program = new SupervisedProgram([join(folder, "program.mjs"), ...args], node.socketDirectory);
  programs.push(program);
  return program;
}

/** All policies without cmap, then all with it. */
function beginAll(failure: Failure): SupervisedProgram[] {
  return [false, true].flatMap((cmap) => POLICIES.map((policy) => begin(policy, cmap, failure)));
}

async function allRun(all: readonly SupervisedProgram[]): Promise<void> {
  await Promise.all(all.map((program) => program.waitForLog(/^1 running/)));
}

async function expectFates(all: readonly SupervisedProgram[], failure: Failure): Promise<void> {
  const fates = () => all.map(({ fate }) => fate);
  const expected = [...TABLE[failure], ...TABLE[failure]];
  await waitFor(() => expect(fates()).toEqual(expected));
}

async function stateOf(cluster: Cluster, { pid }: SupervisedProgram): Promise<unknown> {
  return (await cluster.cmap.find(`resources.process.${pid}.state`))?.value ?? null;
}

/** The states of the programs with cmap; those without have no keys. */
async function expectStates(all: readonly SupervisedProgram[], expected: readonly unknown[]): Promise<void> {
  await using cluster = await connect({ socketDirectory: node.socketDirectory });
  const states = () => Promise.all(all.map((program) => stateOf(cluster, program)));
  const without = POLICIES.map(() => null);
  await waitFor(async () => expect(await states()).toEqual([...without, ...expected]));
}

function statesOf(failure: Failure): unknown[] {
  return TABLE[failure].map((fate) => STATES[fate] ?? "failed");
}

describe("every policy of SAM under every failure, with our daemon", { timeout: 120_000 }, () => {
  it.each(["exit 0", "exit 1", "signal", "hang", "missed check"] as const)("%s", async (failure) => {
    const all = beginAll(failure);
    await allRun(all);
    for (const program of all) process.kill(Number(program.log.lines[0]!.split(" ")[2]), "SIGUSR2");
    await expectFates(all, failure);
    await expectStates(all, statesOf(failure));
  });

  it("quorum lost, and quorum regained", async () => {
    const all = beginAll("quorum lost");
    await allRun(all);
    await other.stop();
    await expectFates(all, "quorum lost");
    await expectStates(all, statesOf("quorum lost"));
    await other.start();
    await expectFates(all, "quorum regained");
    await expectStates(all, statesOf("quorum regained"));
  });

  it("daemon lost, and daemon restarted", async () => {
    const all = beginAll("daemon lost");
    await allRun(all);
    await node.stop("SIGKILL");
    await expectFates(all, "daemon lost");
    await node.start();
    await expectFates(all, "daemon restarted");
    // The old daemon's keys are gone. The surviving supervisors have written theirs to the new daemon.
    await expectStates(all, ["running", "running", null, "running"]);
  });

  it("daemon restarted, with programs that connect before and after they start their health checks", async () => {
    const client = new URL("../../../packages/client/dist/index.js", import.meta.url).href;
    const connecting = `await (await import("${client}")).connect({ reconnect: true });`;
    const orders = [`${connecting} await sam.start();`, `await sam.start(); ${connecting}`];
    const all = orders.map((order, index) => {
      const file = join(folder, `connects-${index}.mjs`);
      writeFileSync(file, PROGRAM.replace("await sam.start();", order));
      return new SupervisedProgram([file, "restart", "1", "0", `${INTERVAL_MS}`], node.socketDirectory);
    });
    programs.push(...all);
    await allRun(all);
    await node.stop("SIGKILL");
    await Promise.all([all[0]!.errors.waitForText("CS_ERR_LIBRARY"), all[1]!.waitForLog(/^2 up/)]);
    await node.start();
    const fates = () => all.map(({ fate }) => fate);
    await waitFor(() => expect(fates()).toEqual(["next", "next"]));
  });

  it("no quorum from the start: a start waits with the quorum policies, and only with them", async () => {
    await other.stop();
    const all = beginAll("quorum regained");
    const waiting = ["goes on", "goes on", "waits to start", "waits to start"];
    await waitFor(() => expect(all.map(({ fate }) => fate)).toEqual([...waiting, ...waiting]));
    await expectStates(all, ["running", "running", "waiting for quorum", "waiting for quorum"]);
    await other.start();
    await allRun(all);
    await expectStates(all, ["running", "running", "running", "running"]);
  });

  it("uses the same keys as C, and removes them on a clean exit", async () => {
    const program = begin("restart", true, "exit 0");
    await program.waitForLog(/^1 running/);
    await using cluster = await connect({ socketDirectory: node.socketDirectory });
    const prefix = `resources.process.${program.pid}.`;
    const read = async () => {
      const keys: Record<string, unknown> = {};
      for await (const [key, { value }] of cluster.cmap.entries(prefix))
        keys[key.slice(prefix.length)] = value;
      return keys;
    };
    expect(await read()).toEqual({
      recovery: "restart",
      poll_period: BigInt(INTERVAL_MS),
      state: "running",
      last_updated: expect.any(BigInt),
    });
    await program.kill("SIGTERM");
    expect(await read()).toEqual({});
  });

  it("mark failed: starts no further instance, and answers each earlier request once", async () => {
    const file = join(folder, "marks.mjs");
    const calls = "await sam.stop(); await sam.start(); await sam.warnSignalSet(2); say('all answered');";
    const fails =
      "process.on('SIGTERM', () => say('warned')); await sam.markFailed(); setInterval(() => {}, 60_000);";
    writeFileSync(file, PROGRAM.replace("setInterval(() => {}, 60_000);", `${calls} ${fails}`));
    for (const quorum of ["0", "1"]) {
      const args = [file, "restart", quorum, "1", String(INTERVAL_MS), ""];
      const program = new SupervisedProgram(args, node.socketDirectory);
      programs.push(program);
      await program.exited;
      expect(program.fate).toBe("ends 137");
      expect(program.log.lines.slice(1)).toEqual(["1 running", "1 all answered"]);
      await using cluster = await connect({ socketDirectory: node.socketDirectory });
      expect(await stateOf(cluster, program)).toBe("failed");
    }
  });

  it("corosync-sam: a program that knows nothing of SAM runs in the quorate partition only", async () => {
    const args = ["run", "-i", String(INTERVAL_MS), "-d", "0", "-C", "-p", "quorum-restart", "sleep", "600"];
    const tool = new SupervisedProgram([TOOL, ...args], node.socketDirectory);
    programs.push(tool);
    await using cluster = await connect({ socketDirectory: node.socketDirectory });
    const state = () => stateOf(cluster, tool);
    await waitFor(async () => expect(await state()).toBe("running"));
    await other.stop();
    await waitFor(async () => expect(await state()).toBe("waiting for quorum"));
    await other.start();
    await waitFor(async () => expect(await state()).toBe("running"));
    await tool.kill("SIGTERM");
    expect(tool.fate).toMatch(/^ends SIGTERMcorosync-sam: stopped\n/);
    expect(await state()).toBeNull();
  });

  it("corosync-sam: keeps waiting for a lost daemon while no program is running", async () => {
    const script = "trap 'echo warned; exit 1' TERM; echo up; while :; do sleep 0.05; done";
    const args = ["run", "-q", "-i", String(INTERVAL_MS), "-p", "quorum-restart", "sh", "-c", script];
    const tool = new SupervisedProgram([TOOL, ...args], node.socketDirectory);
    programs.push(tool);
    await tool.waitForLog(/^up/);
    await node.stop("SIGKILL");
    await tool.waitForLog(/^warned/);
    await node.start();
    await waitFor(() =>
      expect(tool.log.lines.concat(tool.fate)).toEqual(["up", "warned", "up", "is not there"]),
    );
    await tool.kill("SIGTERM");
    expect(tool.fate).toBe("ends 1");
  });

  it("corosync-sam: no daemon, no start", async () => {
    for (const option of ["--cmap", "--policy=quorum-quit"]) {
      const tool = new SupervisedProgram([TOOL, "run", option, "true"], folder);
      programs.push(tool);
      await tool.exited;
      expect(tool.fate).toMatch(
        /^ends 125corosync-sam: cannot connect to the daemon: connect to (cmap|quorum): CS_ERR_NOT_EXIST\. Nothing is listening on /,
      );
    }
  });
});
