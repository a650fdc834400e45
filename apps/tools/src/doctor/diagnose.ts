import { CAUSES, type Cause, here } from "./cause.ts";
import type { Evidence } from "./evidence.ts";
import { causesInFile } from "./file-causes.ts";
import { causesOnHost } from "./host-causes.ts";
import { causesBetweenNodes } from "./peer-causes.ts";
import { peerLinks } from "./peer-link.ts";
import { causesInVotes } from "./vote-causes.ts";

export interface Diagnosis {
  /** The verdict is `unknown` if there is too little evidence to decide. */
  readonly verdict: "healthy" | "problem" | "unknown";
  /** The causes, most likely first, with problems before advice. */
  readonly causes: readonly Cause[];
}

/** Finds out what is wrong with a cluster from what one of its nodes has seen. */
export function diagnose(evidence: Evidence): Diagnosis {
  const { daemon } = evidence;
  if (daemon.state === "refuses") {
    const text = "The daemon is running, but denies this user access.";
    const commands = [here("sudo corosync-doctor")];
    const cause: Cause = {
      name: "access-refused",
      severity: "problem",
      text,
      evidence: [daemon.reason],
      commands,
    };
    return { verdict: "unknown", causes: [cause] };
  }
  const causes = [
    ...causesInFile(evidence),
    ...causesOnHost(evidence),
    ...causesBetweenNodes(evidence),
    ...causesInVotes(evidence),
  ];
  const rank = ({ name, severity }: Cause) =>
    CAUSES.indexOf(name) + (severity === "advice" ? CAUSES.length : 0);
  causes.sort((a, b) => rank(a) - rank(b));
  const hasProblem = causes.some(({ severity }) => severity === "problem");
  return { verdict: hasProblem ? "problem" : "healthy", causes };
}

/**
 * Whether there are signs of a fault that the diagnosis does not explain. A daemon notices a new firewall rule only
 * after some seconds, and a few lost packets look like lateness, or like a path that drops large ones.
 */
export function needsSecondPass(evidence: Evidence): boolean {
  const { verdict, causes } = diagnose(evidence);
  if (verdict !== "healthy" && causes[0]?.name !== "large-packets") return false;
  return (
    evidence.host.dropRules.length > 0 ||
    peerLinks(evidence).some(({ traffic }) => traffic !== null && traffic.received.pongs < traffic.sent.pings)
  );
}
