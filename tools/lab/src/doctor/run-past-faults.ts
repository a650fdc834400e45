import { type Diagnosis, FaultCluster } from "./fault-cluster.ts";
import type { PastFault } from "./past-faults.ts";

/** The part `earlier` of the doctor's JSON. */
interface Earlier {
  readonly failures: readonly {
    readonly cause: { readonly text: string };
    readonly text: string;
    readonly seen: readonly { readonly nodeIds: readonly number[]; readonly text: string }[];
  }[];
  readonly notAsked: readonly number[];
}

/** Runs a fault, asks the doctor about it on nodes 1 and 3, and returns what was wrong with the answers. */
export async function runPastFault(fault: PastFault): Promise<string[]> {
  const ours = [1, 2, 3].filter((number) => !fault.withC?.includes(number));
  await using cluster = await FaultCluster.open("past", "c", ours);
  const { log } = cluster.lab.node(3);
  await fault.run(cluster);
  await cluster.waitUntilHealthy();
  // As on the next morning, the events are outside the window that decides the verdict.
  const answers = await Promise.all([1, 3].map((number) => cluster.diagnose(number, performance.now())));
  const mistakes = answers.flatMap((answer) => mistakesIn(answer, fault));
  if (fault.logged?.test(log.text) === false)
    mistakes.push(`expected ${fault.logged} in the log:\n${log.text}`);
  return mistakes;
}

function mistakesIn({ output, exitCode, text }: Diagnosis, { failures, withC = [] }: PastFault): string[] {
  const { earlier } = JSON.parse(output) as { earlier: Earlier };
  const listed = earlier.failures.map((one) =>
    [one.cause.text, one.text, ...one.seen.map((seen) => `${seen.nodeIds}: ${seen.text}`)].join("\n"),
  );
  const mistakes: string[] = [];
  if (exitCode !== 0) mistakes.push(`the exit status is ${exitCode}: ${text}`);
  if (`${earlier.notAsked}` !== `${withC}`) mistakes.push(`the nodes not asked are [${earlier.notAsked}]`);
  if (listed.length !== failures.length || failures.some((pattern, index) => !pattern.test(listed[index]!)))
    mistakes.push(`expected [${failures.join(", ")}], but the failures are:\n${listed.join("\n\n")}`);
  return mistakes;
}
