import { styleText } from "node:util";
import type { Cause } from "./cause.ts";
import type { Diagnosis } from "./diagnose.ts";
import type { Evidence } from "./evidence.ts";

const VERDICT_COLOUR = { healthy: "green", problem: "red", unknown: "yellow" } as const;

/** Formats the report: the verdict, the first cause with its evidence, and then the other causes in brief. */
export function reportText(
  diagnosis: Diagnosis,
  evidence: Evidence,
  { all = false, colour = false } = {},
): string {
  const { verdict, causes } = diagnosis;
  const answer = {
    healthy: "The cluster is healthy.",
    problem: "The cluster is unhealthy.",
    unknown: "The cluster's health is unknown.",
  }[verdict];
  const [first, ...others] = causes;
  const shown = colour ? styleText(VERDICT_COLOUR[verdict], answer, { validateStream: false }) : answer;
  const blocks = [`${shown} ${situation(evidence)}`.trim()];
  if (first !== undefined) blocks.push(causeText(first));
  if (all) blocks.push(...others.map(causeText));
  else if (others.length > 0)
    blocks.push(
      `Other findings (use --all for details):\n${others.map(({ text }) => `  - ${text}`).join("\n")}`,
    );
  if (evidence.unknown.length > 0)
    blocks.push(`Could not determine:\n${evidence.unknown.map((text) => `  - ${text}`).join("\n")}`);
  return `${blocks.join("\n\n")}\n`;
}

function causeText({ severity, text, evidence, commands }: Cause): string {
  const seen = evidence.map((line) => `  ${line}`);
  const lines = commands.map(({ node, line }) => `  ${node === null ? "" : `on node ${node}: `}${line}`);
  return [`${severity === "problem" ? "Cause" : "Advice"}: ${text}`, ...seen, "Run:", ...lines].join("\n");
}

/** Summarizes the membership as the daemon sees it. */
function situation({ daemon, file }: Evidence): string {
  if (daemon.state !== "answers") return "";
  const members = daemon.nodes.filter(({ isMember }) => isMember);
  const name = file.settings?.clusterName ?? "";
  const summary = `Node ${daemon.localNodeId}${name === "" ? "" : ` of cluster ${name}`} sees ${members.length} of ${daemon.nodes.length} nodes`;
  return `${summary}${daemon.quorate ? "" : " and is not quorate"}.`;
}

/** Formats the diagnosis and all evidence as one line of JSON. */
export function reportJson({ verdict, causes }: Diagnosis, evidence: Evidence): string {
  return `${JSON.stringify({ verdict, causes, evidence })}\n`;
}
