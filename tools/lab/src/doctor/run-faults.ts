import type { DaemonKind } from "../daemon-node.ts";
import { type ClusterName, type Diagnosis, FaultCluster } from "./fault-cluster.ts";

export interface FaultResult {
  readonly fault: Fault;
  readonly diagnoses: ReadonlyMap<number, Diagnosis>;
  readonly passed: boolean;
}

/** Returns the faults that can be noticed with daemons of the given kind, each with the answers for that kind. */
export function detectable(faults: readonly Fault[], kind: DaemonKind): readonly Fault[] {
  if (kind === "ts") return faults;
  return faults
    .filter(({ needsOurDaemon }) => needsOurDaemon !== true)
    .map((fault) => ({ ...fault, expected: fault.expectedWithC ?? fault.expected }));
}

/** Tests faults, grouped by the cluster that they need. @param log called with one line for each fault */
export async function runFaults(
  faults: readonly Fault[],
  kind: DaemonKind,
  log: (line: string) => void,
): Promise<readonly FaultResult[]> {
  const results: FaultResult[] = [];
  for (const name of new Set(faults.map(({ cluster }) => cluster))) {
    await using cluster = await FaultCluster.open(name, kind);
    for (const fault of faults.filter((one) => one.cluster === name)) {
      const startedMs = performance.now();
      const diagnoses = await runFault(cluster, fault);
      const passed = [...diagnoses].every(([node, one]) => isExpected(fault, node, one));
      results.push({ fault, diagnoses, passed });
      const answers = [...diagnoses].map(([node, { first, exitCode }]) => `${node}: ${first} (${exitCode})`);
      const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
      const wanted = passed ? "" : `, expected ${JSON.stringify(fault.expected)}`;
      log(`${passed ? "ok" : "FAILED"} ${seconds} s  ${fault.title}: ${answers.join(", ")}${wanted}`);
      for (const [node, one] of diagnoses)
        if (!isExpected(fault, node, one)) log(`  node ${node}: ${one.output}`);
    }
  }
  return results;
}

/** Injects a fault, runs the doctor on each node that it names, and heals it. */
async function runFault(cluster: FaultCluster, fault: Fault): Promise<ReadonlyMap<number, Diagnosis>> {
  // The cluster remembers the earlier faults.
  const sinceMs = performance.now();
  await fault.inject(cluster);
  if (fault.remaining !== undefined) await cluster.waitForRing(fault.remaining);
  const nodes = Object.keys(fault.expected).map(Number);
  const diagnoses = await Promise.all(
    nodes.map(async (node) => [node, await cluster.diagnose(node, sinceMs, fault.userId)] as const),
  );
  await fault.heal(cluster);
  if (cluster.name !== "files") await cluster.waitUntilHealthy();
  return new Map(diagnoses);
}

/** Whether the doctor's answer is right. A healthy cluster may get advice, since the lab's machine is often busy. */
function isExpected(
  { expected, pattern }: Fault,
  node: number,
  { first, text, exitCode }: Diagnosis,
): boolean {
  if (expected[node] === "healthy") return exitCode === 0;
  return first === expected[node] && (pattern === undefined || pattern.test(text));
}

/** The answer expected from the doctor on a node: the first cause, or `healthy`. */
export type Answer = string;

/** A fault in a cluster, and how to inject and heal it. */
export interface Fault {
  /** The fault, as the table of faults names it. */
  readonly title: string;
  readonly cluster: ClusterName;
  /** The expected diagnosis on each node where the doctor runs. */
  readonly expected: Readonly<Record<number, Answer>>;
  /** Replaces `expected` where C Corosync tells less than our daemon. */
  readonly expectedWithC?: Fault["expected"];
  /** Matches the text of the first cause, where its name alone could mean something else. */
  readonly pattern?: RegExp;
  /** The nodes that have to be in a ring without the others before the doctor runs. */
  readonly remaining?: readonly number[];
  /** Whether only our daemon can notice the fault. It is then not tested with C Corosync. */
  readonly needsOurDaemon?: boolean;
  inject(cluster: FaultCluster): Promise<unknown>;
  heal(cluster: FaultCluster): Promise<unknown>;
  /** The user who runs the doctor. Default root. */
  readonly userId?: number;
}
