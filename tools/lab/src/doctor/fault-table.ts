import type { DaemonKind } from "../daemon-node.ts";
import { FAULTS, HEALTHY } from "./faults.ts";
import type { FaultResult } from "./run-faults.ts";

const INTRODUCTION = `# What corosync-doctor names

Each row of the table is a fault that was tested in a real cluster of two or three nodes in network namespaces. The test causes the fault, runs \`corosync-doctor\` on the nodes that the row names, and then repairs the fault. The cells show the first cause that the tool reported on each of those nodes.

\`npm run test:doctor\` tests all faults and writes this page. It needs root and takes about eight minutes. Add \`-- --only PATTERN\` to test only some of the faults, or \`-- --kind c\` to test only with C Corosync. The results of tests that are left out stay unchanged. Continuous integration tests ten faults, which it chooses at random.

`;
const HEAD = "| what is wrong | our daemon | C Corosync 3.1.7 |\n|---|---|---|\n";

/** Updates the page with new answers. @param page the previous text, or "" for a new page */
export function faultPage(page: string, results: readonly FaultResult[], kind: DaemonKind): string {
  const cells = new Map<string, [ours: string, c: string]>();
  for (const [, title, ours, c] of page.matchAll(/^\| (.*?) \| (.*?) \| (.*?) \|$/gm))
    cells.set(title!, [ours!, c!]);
  for (const one of results) {
    const known = cells.get(one.fault.title) ?? ["", ""];
    known[kind === "ts" ? 0 : 1] = answers(one);
    if (one.fault.needsOurDaemon === true) known[1] = "not detectable";
    cells.set(one.fault.title, known);
  }
  const rows = (faults: typeof FAULTS) =>
    faults.map(({ title }) => `| ${title} | ${(cells.get(title) ?? ["", ""]).join(" | ")} |\n`).join("");
  return `${INTRODUCTION}${HEAD}${rows(FAULTS)}\n## Healthy clusters\n\nThe doctor reports no fault in any of these.\n\n${HEAD}${rows(HEALTHY)}`;
}

function answers({ fault, diagnoses, passed }: FaultResult): string {
  const cells = [...diagnoses].map(([node, { first, exitCode }]) => {
    if (exitCode === 0 && fault.expected[node] === "healthy") return `node ${node}: healthy`;
    return `node ${node}: ${exitCode === 0 && first !== "healthy" ? `healthy, ${first}` : first}`;
  });
  return `${passed ? "" : "**wrong:** "}${cells.join("; ")}`;
}
