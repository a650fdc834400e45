import { resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { LabProcess } from "@corosync/lab-process";
import type { DaemonNode } from "../daemon-node.ts";
import { createLab, type Lab } from "../lab.ts";
import { MemoryWatch, type NodeMemory } from "./memory-watch.ts";

/** Hosts with daemons. */
const DAEMONS = [1, 2, 3];
/** The host of the node that comes and goes. */
const FLAPPING_HOST = 4;
/** Daemons with clients that come and go. */
const CLIENT_HOSTS = [1, 2];
/** One in this many departures is a crash. */
const DEPARTURES_PER_CRASH = 16;

/** The interval between membership changes, and between clients, during the warm-up. */
const WARM_UP_PERIOD_MS = 100;
/** The time allowed for the clients to reconnect after the warm-up. */
const CLIENTS_BACK_MS = 3000;

export interface ChurnOptions {
  /**
   * The number of membership changes, at ten a second, before the measurement. They let V8 compile the code and fill
   * the membership history, which keeps 1000 entries.
   */
  readonly warmUpChanges: number;
  /** Membership changes that are measured. */
  readonly changes: number;
  /** The interval between membership changes, and between clients. */
  readonly periodMs: number;
  /** How long the cluster is idle before and after the changes. */
  readonly idleSeconds: number;
  readonly sampleMs: number;
  /** The daemons that collect garbage before each sample, so that it shows only live memory. */
  readonly collected: readonly number[];
  /** Arguments for Node in every daemon. */
  readonly nodeArgs?: readonly string[];
  /** Called periodically with the latest measurements. */
  readonly note?: (line: string) => void;
}

export interface ChurnResult {
  /** The number of rings that an uninvolved daemon saw after the warm-up. */
  readonly changes: number;
  /** Changes that were caused. */
  readonly caused: number;
  /** Clients that came and went. */
  readonly clients: number;
  readonly nodes: readonly NodeMemory[];
}

/**
 * A ring of three of our daemons and a fourth node that joins and leaves it, while clients come and go.
 * @throws Error when a program exits early
 */
export async function runChurn(options: ChurnOptions): Promise<ChurnResult> {
  const { warmUpChanges, periodMs } = options;
  await using lab = await createLab(FLAPPING_HOST);
  // Use real-time priority and locked memory, as a daemon does by default.
  lab.writeConfig({ realTime: true, tokenTimeoutMs: TOKEN_TIMEOUT_MS });
  for (const number of DAEMONS) startDaemon(lab, number, options);
  const daemons = DAEMONS.map((number) => lab.node(number));
  await lab.waitForRing(DAEMONS);
  const watch = new MemoryWatch(daemons, options.sampleMs, options.collected, options.note);
  try {
    await Promise.race([watch.failed, pause(options.idleSeconds * 1000)]);
    watch.begin("warmUp");
    await Promise.race([watch.failed, changes(lab, warmUpChanges, WARM_UP_PERIOD_MS)]);
    const before = formedCount(daemons);
    const measured = changes(lab, options.changes, periodMs);
    // No client is connected just after the warm-up, and sampling then would look like growth later.
    await Promise.race([watch.failed, measured, pause(CLIENTS_BACK_MS)]);
    watch.begin("changes");
    const [caused, clients] = await Promise.race([watch.failed, measured]);
    const after = formedCount(daemons);
    watch.begin("after");
    await Promise.race([watch.failed, pause(options.idleSeconds * 1000)]);
    return { changes: after - before, caused, clients, nodes: watch.end() };
  } finally {
    watch.end();
  }
}

const TOKEN_TIMEOUT_MS = 1000;

function startDaemon(lab: Lab, number: number, { collected, sampleMs, nodeArgs = [] }: ChurnOptions): void {
  const report = new URL(`file://${program("memory-report")}`);
  report.searchParams.set("everyMs", String(sampleMs));
  // Turn the JIT off for the exact measurement: compiled code grows for thousands of changes, but is not a leak.
  const collecting = collected.includes(number) ? ["--expose-gc", "--jitless"] : [];
  lab.host(number).start("ts", { nodeArgs: [...nodeArgs, ...collecting, "--import", report.href] });
}

function program(name: string): string {
  return resolve(import.meta.dirname, `../../dist/churn/${name}.js`);
}

/** Counts the rings seen by the last daemon, which has no clients and only follows the changes. */
function formedCount(daemons: readonly DaemonNode[]): number {
  return daemons.at(-1)!.ring.formedCount;
}

/** @returns the membership changes that were caused, and the number of transient clients */
async function changes(
  lab: Lab,
  count: number,
  periodMs: number,
): Promise<[caused: number, clients: number]> {
  const clients = CLIENT_HOSTS.map((number) => {
    const command = [process.execPath, program("transient-clients"), String(periodMs)];
    return lab.host(number).spawn(command, `clients on host ${number}`);
  });
  const caused = await flap(lab, count, periodMs);
  const passed = await Promise.all(clients.map(endClients));
  await lab.node(DAEMONS.at(-1)!).waitForMembers(DAEMONS);
  return [caused, passed.reduce((sum, count) => sum + count, 0)];
}

function startFlappingNode(lab: Lab): LabProcess {
  const members = lab.hosts.map((host) => `${host.number}=${host.address}`);
  const args = [String(FLAPPING_HOST), String(TOKEN_TIMEOUT_MS), ...members];
  const command = [process.execPath, program("flapping-node"), ...args];
  return lab.host(FLAPPING_HOST).spawn(command, `flapping node on host ${FLAPPING_HOST}`);
}

async function flap(lab: Lab, count: number, periodMs: number): Promise<number> {
  const startMs = performance.now();
  let node = startFlappingNode(lab);
  let step = 0;
  // Take an even number of steps, so that the node ends up outside the ring.
  for (; step % 2 === 1 || step < count; step++) {
    if (step % (2 * DEPARTURES_PER_CRASH) === 2 * DEPARTURES_PER_CRASH - 1) {
      await node.kill("SIGKILL");
      node = startFlappingNode(lab);
    } else await sendCommand(node, step % 2 === 0 ? "join" : "leave");
    await pause(startMs + (step + 1) * periodMs - performance.now());
  }
  node.endInput();
  await node.waitForExit("the end of its input");
  return step;
}

async function sendCommand(node: LabProcess, command: string): Promise<void> {
  const from = node.log.lines.length;
  node.write(command);
  await node.waitForLog(new RegExp(`^done ${command}$`), { from }).catch((error: unknown) => {
    throw new Error(`${String(error)}\n${node.errors.tail()}`, { cause: error });
  });
}

async function endClients(clients: LabProcess): Promise<number> {
  clients.endInput();
  await clients.waitForExit("the end of its input");
  const passed = clients.log.lines.map((line) => /^passed (\d+)$/.exec(line)?.[1]).find(Boolean);
  if (passed === undefined) throw new Error(`${clients.title} failed:\n${clients.errors.tail()}`);
  return Number(passed);
}
