import type { DaemonKind } from "../daemon-node.ts";
import { FAULTS, HEALTHY } from "./faults.ts";
import type { FaultResult } from "./run-faults.ts";

const HEAD =
  "| situation | ours, on node 1 | ours, on the other node | C, on node 1 | C, on the other node |\n|---|---|---|---|---|\n";
/** A cell of C that equals ours. */
const SAME = "same";
/** The cell of a node that was not asked. */
const NOT_ASKED = "-";

/** The answers on node 1 and on the other node. */
type Answers = readonly string[];

/** Updates the tables of the page with new answers, and keeps the text before them. */
export function faultPage(page: string, results: readonly FaultResult[], kind: DaemonKind): string {
  const known = new Map<string, Record<DaemonKind, Answers>>();
  for (const [, line] of page.matchAll(/^\| (.*) \|$/gm)) {
    const [title, ...cells] = line!.split(" | ");
    const ts = cells.slice(0, 2);
    known.set(title!, { ts, c: cells.slice(2).map((cell, i) => (cell === SAME ? ts[i]! : cell)) });
  }
  const answersTo = (title: string) =>
    known.get(title) ?? { ts: [NOT_ASKED, NOT_ASKED], c: [NOT_ASKED, NOT_ASKED] };
  for (const one of results) {
    const row = { ...answersTo(one.fault.title), [kind]: answers(one) };
    if (one.fault.needsOurDaemon === true)
      row.c = row.ts.map((cell) => (cell === NOT_ASKED ? cell : "not reliably detectable"));
    known.set(one.fault.title, row);
  }
  const row = ({ title }: { title: string }) => {
    const { ts, c } = answersTo(title);
    const ofC = c.map((cell, i) => (cell === ts[i] && cell !== NOT_ASKED ? SAME : cell));
    return `| ${[title, ...ts, ...ofC].join(" | ")} |\n`;
  };
  const rows = (faults: typeof FAULTS) => faults.map(row).join("");
  return `${page.split(HEAD)[0]}${HEAD}${rows(FAULTS)}\n## Healthy clusters\n\nThe doctor reports no fault in any of these.\n\n${HEAD}${rows(HEALTHY)}`;
}

function answers({ fault, diagnoses, passed }: FaultResult): Answers {
  const cells = [NOT_ASKED, NOT_ASKED];
  for (const [node, { first, exitCode }] of diagnoses) {
    const isHealthy = exitCode === 0 && (first === "healthy" || fault.expected[node] === "healthy");
    const answer = isHealthy ? "healthy" : `${exitCode === 0 ? "healthy, " : ""}${first}`;
    cells[node === 1 ? 0 : 1] = `${passed ? "" : "**wrong:** "}${answer}`;
  }
  return cells;
}
