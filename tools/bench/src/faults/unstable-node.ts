import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type Contender, raisePriority, runCase } from "@corosync/lab";
import { eventCase, HOST_EVENTS } from "./host-events.ts";
import { hostOutcome } from "./watchdog-model.ts";

/** The rings, each with the value of `--contenders` that selects it. */
const RINGS: readonly (Contender & { readonly selector: string })[] = [
  { selector: "C", name: "C", kind: "c" },
  { selector: "ours", name: "ours", kind: "ts" },
  { selector: "mixed", name: "C among ours", kind: "ts", unstableKind: "c" },
  { selector: "mixed", name: "ours among C", kind: "c", unstableKind: "ts" },
];
/** Starting a daemon takes processor time, so the labs must not all do that at the same moment. */
const STAGGER_MS = 1000;
const LOG_FOLDER = "test-logs/unstable-node";

interface EventFigures {
  /** The sum of the hosts' chances of being reset. */
  readonly hostsReset: number;
  readonly hostsLosingQuorum: number;
  /** The time without service, on the worse of the healthy hosts. */
  readonly outageMs: number;
  /** The longest time without service on a healthy host. */
  readonly pauseMs: number;
  /** From the repair until the ring of all hosts that lasted, or Infinity. */
  readonly returnMs: number;
}

/** One run of one fault in one kind of ring. */
export interface UnstableRun {
  readonly fault: string;
  readonly ring: string;
  /** Null if the run has failed. */
  readonly figures: EventFigures | null;
}

interface Plan {
  readonly fault: string;
  readonly ring: Contender;
  readonly round: number;
}

interface Options {
  readonly only: string;
  readonly contenders: readonly string[];
  readonly rounds: number;
  readonly mixed: boolean;
  readonly jobs: number;
}

/** Runs each event. The clusters are nearly idle, so `jobs` of them run at a time. */
export async function measureUnstableNode({
  only,
  contenders,
  rounds,
  mixed,
  jobs,
}: Options): Promise<UnstableRun[]> {
  const faults = Object.keys(HOST_EVENTS).filter((fault) => `an unstable host ${fault}`.includes(only));
  const rings = RINGS.filter(
    ({ selector }) => contenders.includes(selector) && (mixed || selector !== "mixed"),
  );
  const planned = Array.from({ length: rounds }, (_, i) => i + 1).flatMap((round) =>
    faults.flatMap((fault) => rings.map((ring) => ({ round, fault, ring }))),
  );
  const runs: UnstableRun[] = [];
  const restorePriority = raisePriority();
  while (planned.length > 0) runs.push(...(await measureTogether(planned.splice(0, jobs))));
  restorePriority();
  return runs;
}

/** No fault begins until all clusters run, because starting daemons would starve those that are being measured. */
function measureTogether(plans: readonly Plan[]): Promise<UnstableRun[]> {
  const markStarted: (() => void)[] = [];
  const allStarted = Promise.all(plans.map(() => new Promise<void>((resolve) => markStarted.push(resolve))));
  const runs = plans.map(async (plan, index) => {
    const ready = async () => {
      markStarted[index]!();
      await allStarted;
      await pause(index * STAGGER_MS);
    };
    await pause(index * STAGGER_MS);
    // One failed run must not cost the others.
    const result = await measure(plan, ready).catch((error: Error) => error);
    markStarted[index]!();
    const { fault, ring } = plan;
    const hasFailed = result instanceof Error;
    console.error(`an unstable host ${fault}, ${ring.name}: ${hasFailed ? result.message : "measured"}`);
    return { fault, ring: ring.name, figures: hasFailed ? null : result };
  });
  return Promise.all(runs);
}

async function measure({ fault, ring, round }: Plan, ready: () => Promise<void>): Promise<EventFigures> {
  const { log, unstable, traces, mergeMs } = await runCase(eventCase(HOST_EVENTS[fault]!), ring, ready);
  const file = join(LOG_FOLDER, `${`${fault} ${ring.name} ${round}`.replace(/\W+/g, "-")}.log`);
  mkdirSync(LOG_FOLDER, { recursive: true });
  writeFileSync(file, `${log.join("\n")}\n`);
  if (unstable === undefined) throw new Error(`no first ring was formed; see ${file}`);
  const hosts = traces.map(hostOutcome);
  const healthy = hosts.slice(0, -1);
  return {
    hostsReset: hosts.reduce((sum, { resetChance }) => sum + resetChance, 0),
    hostsLosingQuorum: hosts.filter(({ lostQuorum }) => lostQuorum).length,
    outageMs: Math.max(...healthy.map(({ outageMs }) => outageMs)),
    pauseMs: Math.max(...healthy.map(({ pauseMs }) => pauseMs)),
    returnMs: mergeMs,
  };
}
