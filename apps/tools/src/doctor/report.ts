import { styleText } from "node:util";
import { escapeControls } from "@corosync/support";
import { jsonLine } from "../tool-failure.ts";
import type { Cause } from "./cause.ts";
import { serviceLines } from "./defined-services.ts";
import type { Diagnosis } from "./diagnose.ts";
import type { Evidence } from "./evidence.ts";
import { failureLines } from "./failure-lines.ts";
import { type EarlierFailure, earlierFailures, shortNames } from "./failure-wording.ts";
import { listed } from "./wording.ts";

const VERDICT_COLOUR = { healthy: "green", problem: "red", unknown: "yellow" } as const;

/**
 * Formats the report: the verdict, the symptoms, the first cause with its evidence, and the other causes in brief. Its
 * only control characters are its own line breaks and the verdict's colour.
 */
export function reportText(
  diagnosis: Diagnosis,
  evidence: Evidence,
  { all = false, colour = false } = {},
): string {
  const { verdict, symptoms, unknown } = diagnosis;
  const distance = diagnosis.causes.find(({ name, severity }) => name === "latency" && severity === "advice");
  const causes = diagnosis.causes.filter((cause) => cause !== distance);
  const answer = {
    healthy: causes.length === 0 ? "The cluster is healthy." : "The cluster works, but needs attention.",
    problem: "The cluster is unhealthy.",
    unknown: "The cluster's health is unknown.",
  }[verdict];
  const [first, ...others] = causes;
  const shown = colour ? styleText(VERDICT_COLOUR[verdict], answer, { validateStream: false }) : answer;
  const blocks = [`${shown} ${escapeControls(situation(evidence))}`.trim()];
  if (symptoms.length > 0)
    blocks.push(
      list(
        "Symptoms",
        symptoms.map(({ text }) => text),
      ),
    );
  const earlier = earlierFailures(evidence, Date.now());
  if (first !== undefined)
    blocks.push(causeText(withRecordedCause(first, diagnosis, earlier.failures, evidence)));
  if (all) blocks.push(...others.map(causeText));
  else if (others.length > 0)
    blocks.push(
      list(
        "Other findings (use --all for details)",
        others.map(({ text }) => text),
      ),
    );
  // These are choices and no faults, so they do not change the verdict.
  for (const note of [distance?.text, evidence.file?.unencrypted])
    if (note !== undefined) blocks.push(`Note: ${escapeControls(note)}`);
  const services = serviceLines(evidence);
  if (services.length > 0) blocks.push(list("Services", services));
  blocks.push(...failureSection(earlier, evidence, all));
  if (unknown.length > 0) blocks.push(list("Could not determine", unknown));
  return `${blocks.join("\n\n")}\n`;
}

function list(title: string, items: readonly string[]): string {
  return `${title}:\n${items.map((text) => `  - ${escapeControls(text)}`).join("\n")}`;
}

/** No measurement explains a fault that is over, but the membership history may. */
function withRecordedCause(
  cause: Cause,
  { symptoms }: Diagnosis,
  failures: readonly EarlierFailure[],
  { windowMs }: Evidence,
): Cause {
  const latest = failures.at(-1);
  if (cause.name !== "unknown" || symptoms.some(({ when }) => when === "present")) return cause;
  if (latest === undefined || latest.cause.name === "unknown") return cause;
  const agoMs = Date.now() - latest.time.getTime();
  if (agoMs < 0 || agoMs > windowMs) return cause;
  return {
    ...cause,
    text: `The fault is no longer present. The likely cause of the latest failure: ${latest.cause.text}.`,
  };
}

function failureSection(
  { failures, notAsked }: ReturnType<typeof earlierFailures>,
  evidence: Evidence,
  all: boolean,
): string[] {
  // Without any history, the report already says why: the daemon is C's, or does not answer.
  if (!evidence.histories?.length) return [];
  const lines = failureLines(failures, all);
  if (notAsked.length > 0) {
    const names = listed(notAsked.map(shortNames(evidence)));
    lines.push(
      `${failures.length === 0 ? "No failures were found. " : ""}Could not ask ${names} for the membership history.`,
    );
  }
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone ?? "the local time zone";
  return lines.length === 0
    ? []
    : [[`Earlier failures (times in ${zone}):`, ...lines.map((line) => escapeControls(line))].join("\n  ")];
}

function causeText({ severity, text, evidence, commands }: Cause): string {
  const seen = evidence.map((line) => `  ${line}`);
  const lines = commands.map(({ node, line }) => `  ${node === null ? "" : `on node ${node}: `}${line}`);
  return [
    `${severity === "problem" ? "Cause" : "Advice"}: ${text}`,
    ...seen,
    ...(lines.length > 0 ? ["Run:", ...lines] : []),
  ]
    .map((line) => escapeControls(line))
    .join("\n");
}

/** Summarizes the membership as the daemon sees it. */
function situation({ daemon }: Evidence): string {
  if (daemon.state !== "answers") return "";
  const members = daemon.nodes.filter(({ isMember }) => isMember);
  const name = daemon.clusterName;
  const summary = `Node ${daemon.nodeId}${name === "" ? "" : ` of cluster ${name}`} sees ${members.length} of ${daemon.nodes.length} nodes`;
  return `${summary}${daemon.quorate === false ? " and is not quorate" : ""}.`;
}

/** Formats the diagnosis, the earlier failures and all evidence as one line of JSON. */
export function reportJson(diagnosis: Diagnosis, evidence: Evidence): string {
  const earlier = earlierFailures(evidence, Date.now());
  return jsonLine({ ...diagnosis, earlier, evidence });
}
