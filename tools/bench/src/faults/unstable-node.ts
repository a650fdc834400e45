import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { type Contender, type Figures, raisePriority, runCase, unstableLabCase } from "@corosync/lab";
import { UNSTABLE_NODE_CASES } from "@corosync/simulator";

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

/** One run of one fault in one kind of ring. */
export interface UnstableRun {
  readonly fault: string;
  readonly ring: string;
  /** Null if the run has failed. */
  readonly figures: Required<Figures> | null;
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
  readonly seconds: number;
  readonly jobs: number;
}

/** Makes node 3 of three unstable in each way. The clusters are nearly idle, so `jobs` of them run at a time. */
export async function measureUnstableNode({
  only,
  contenders,
  rounds,
  seconds,
  jobs,
}: Options): Promise<UnstableRun[]> {
  const faults = Object.keys(UNSTABLE_NODE_CASES).filter((fault) =>
    `an unstable node ${fault}`.includes(only),
  );
  const rings = RINGS.filter(({ selector }) => contenders.includes(selector));
  const planned = Array.from({ length: rounds }, (_, i) => i + 1).flatMap((round) =>
    faults.flatMap((fault) => rings.map((ring) => ({ round, fault, ring }))),
  );
  const runs: UnstableRun[] = [];
  const restorePriority = raisePriority();
  while (planned.length > 0) runs.push(...(await measureTogether(planned.splice(0, jobs), seconds)));
  restorePriority();
  return runs;
}

/** No fault begins until all clusters run, because starting daemons would starve those that are being measured. */
function measureTogether(plans: readonly Plan[], seconds: number): Promise<UnstableRun[]> {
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
    const result = await measure(plan, seconds, ready).catch((error: Error) => error);
    markStarted[index]!();
    const { fault, ring } = plan;
    const hasFailed = result instanceof Error;
    console.error(`an unstable node ${fault}, ${ring.name}: ${hasFailed ? result.message : "measured"}`);
    return { fault, ring: ring.name, figures: hasFailed ? null : result };
  });
  return Promise.all(runs);
}

async function measure(
  { fault, ring, round }: Plan,
  seconds: number,
  ready: () => Promise<void>,
): Promise<Required<Figures>> {
  const node = { node: 3, peers: [1, 2], instability: UNSTABLE_NODE_CASES[fault]! };
  const { log, unstable, ...figures } = await runCase(
    unstableLabCase({ nodeCount: 3, links: 1 }, [node], seconds),
    ring,
    ready,
  );
  const file = join(LOG_FOLDER, `${`${fault} ${ring.name} ${round}`.replace(/\W+/g, "-")}.log`);
  mkdirSync(LOG_FOLDER, { recursive: true });
  writeFileSync(file, `${log.join("\n")}\n`);
  if (unstable === undefined) throw new Error(`no first ring was formed; see ${file}`);
  return { ...figures, unstable };
}
