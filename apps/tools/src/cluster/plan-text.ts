import { isDeviceStartKey } from "@corosync/config/internal";
import type { QuorumFigures } from "@corosync/votequorum/internal";
import { type ChangePlan, NEW_KEY, type NodePlan } from "./change-plan.ts";
import { isNode } from "./setting-changes.ts";

const STATES: Readonly<Record<NodePlan["state"], string>> = {
  accepts: "accepts the file",
  refuses: "cannot use the file",
  stops: "will be removed, and its daemon will stop",
  "by-hand":
    "runs a daemon that cannot receive the file, such as C Corosync; copy the file to that node by hand",
  away: "is unreachable, and gets the file when it returns, unless its corosync.conf was written outside a corosync-cluster rollout",
  "cut-off": "is unreachable, and may be unable to rejoin with its old file",
  removed: "is unreachable and will be removed; it keeps its old file",
};

/** Formats a plan for a terminal. @param isForced whether to list the hazards, which an error names otherwise */
export function planText(
  { difference, changes, nodes, quorum, hazards, warnings }: ChangePlan,
  isForced: boolean,
): string {
  const sections: [string, readonly string[]][] = [
    ["Changes", changes.map(changeLine)],
    ["Nodes", nodeLines(nodes)],
    [
      "Quorum",
      quorum === null ? [] : [`before: ${quorumLine(quorum.before)}`, `after:  ${quorumLine(quorum.after)}`],
    ],
    ["Warnings", [...(isForced ? hazards : []), ...warnings]],
  ];
  const texts = sections
    .filter(([, lines]) => lines.length > 0)
    .map(([title, lines]) => `${title}:\n${lines.map((line) => `  ${line}\n`).join("")}`);
  return `${[difference.replaceAll("\r\n", "\n"), ...texts].join("\n")}\n`;
}

function changeLine({ key, before, after, meaning, needsRestart }: ChangePlan["changes"][number]): string {
  if (key === NEW_KEY.key) return "all nodes get a new key, which takes effect at once";
  if (isNode(key)) return after === null ? `node ${before} is removed` : `node ${after} is added`;
  const restart = `needs a restart${isDeviceStartKey(key) ? " of corosync-qdevice on all nodes" : ""}`;
  const effect = needsRestart ? restart : "takes effect at once";
  return `${key}: ${before ?? "not set"} -> ${after ?? "not set"}, ${effect}${meaning === null ? "" : ` (${meaning})`}`;
}

/** A warning that all nodes give is shown once. */
function nodeLines(nodes: readonly NodePlan[]): readonly string[] {
  const checked = nodes.filter(({ state }) => state === "accepts");
  const shared = (checked[0]?.warnings ?? []).filter(
    (warning) => checked.length > 1 && checked.every(({ warnings }) => warnings.includes(warning)),
  );
  const own = nodes.flatMap(({ name, state, warnings }) => [
    `${name} ${STATES[state]}`,
    ...warnings.filter((warning) => !shared.includes(warning)).map((warning) => `  warning: ${warning}`),
  ]);
  return [...own, ...shared.map((warning) => `warning from all nodes: ${warning}`)];
}

function quorumLine({ quorate, votes, expected, needed }: QuorumFigures): string {
  return `${quorate ? "quorate" : "NOT quorate"} with ${votes} of ${expected} votes, ${needed} needed`;
}
