import type { DaemonKind } from "../daemon-node.ts";
import { FAULTS, HEALTHY } from "./faults.ts";
import type { FaultResult } from "./run-faults.ts";

const HEAD = "| what is wrong | our daemon | C Corosync 3.1.7 |\n|---|---|---|\n";
/** The second cell of a row in which both daemons gave one answer. */
const SAME = "same";

/** Updates the tables of the page with new answers, and keeps the text before them. */
export function faultPage(page: string, results: readonly FaultResult[], kind: DaemonKind): string {
  const cells = new Map<string, [ours: string, c: string]>();
  for (const [, title, ours, c] of page.matchAll(/^\| (.*?) \| (.*?) \| (.*?) \|$/gm))
    cells.set(title!, [ours!, c === SAME ? ours! : c!]);
  for (const one of results) {
    const known = cells.get(one.fault.title) ?? ["", ""];
    known[kind === "ts" ? 0 : 1] = answers(one);
    if (one.fault.needsOurDaemon === true) known[1] = "not reliably detectable";
    cells.set(one.fault.title, known);
  }
  const row = ({ title }: { title: string }) => {
    const [ours, c] = cells.get(title) ?? ["", ""];
    return `| ${title} | ${ours} | ${c === ours ? SAME : c} |\n`;
  };
  const rows = (faults: typeof FAULTS) => faults.map(row).join("");
  return `${page.split(HEAD)[0]}${HEAD}${rows(FAULTS)}\n## Healthy clusters\n\nThe doctor reports no fault in any of these.\n\n${HEAD}${rows(HEALTHY)}`;
}

function answers({ fault, diagnoses, passed }: FaultResult): string {
  const cells = [...diagnoses].map(([node, { first, exitCode }]) => {
    if (exitCode === 0 && fault.expected[node] === "healthy") return `node ${node}: healthy`;
    return `node ${node}: ${exitCode === 0 && first !== "healthy" ? `healthy, ${first}` : first}`;
  });
  return `${passed ? "" : "**wrong:** "}${cells.join("; ")}`;
}
