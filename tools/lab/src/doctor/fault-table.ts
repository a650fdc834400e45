import type { DaemonKind } from "../daemon-node.ts";
import { FAULTS, HEALTHY } from "./faults.ts";
import type { Played } from "./play-faults.ts";

const INTRODUCTION = `# What corosync-doctor names

Each line is something that goes wrong in a real cluster of three nodes, or two, in network namespaces: it is made, \`corosync-doctor\` is asked on the nodes that the line names, and it is healed. The words are the first cause that it named there.

\`npm run test:doctor\` plays all of them and writes this page, in about eight minutes, as root; \`-- --only WORDS\` plays a part, and \`-- --kind c\` those of one kind of daemon. The other lines stay as they are. Continuous integration plays ten, drawn by chance.

`;
const HEAD = "| what is wrong | our daemon | C Corosync 3.1.7 |\n|---|---|---|\n";

/** Updates the page with new answers. @param page the previous text, or "" for a new page */
export function faultPage(page: string, played: readonly Played[], kind: DaemonKind): string {
  const cells = new Map<string, [ours: string, c: string]>();
  for (const [, title, ours, c] of page.matchAll(/^\| (.*?) \| (.*?) \| (.*?) \|$/gm))
    cells.set(title!, [ours!, c!]);
  for (const one of played) {
    const known = cells.get(one.fault.title) ?? ["", ""];
    known[kind === "ts" ? 0 : 1] = answers(one);
    cells.set(one.fault.title, known);
  }
  const rows = (faults: typeof FAULTS) =>
    faults.map(({ title }) => `| ${title} | ${(cells.get(title) ?? ["", ""]).join(" | ")} |\n`).join("");
  return `${INTRODUCTION}${HEAD}${rows(FAULTS)}\n## Clusters that are well\n\nNone of these is blamed.\n\n${HEAD}${rows(HEALTHY)}`;
}

function answers({ fault, said, isRight }: Played): string {
  const words = [...said].map(([node, { first, exitCode }]) => {
    if (exitCode === 0 && fault.named[node] === "well") return `node ${node}: well`;
    return `node ${node}: ${exitCode === 0 && first !== "well" ? `well, ${first}` : first}`;
  });
  return `${isRight ? "" : "**wrong:** "}${words.join("; ")}`;
}
