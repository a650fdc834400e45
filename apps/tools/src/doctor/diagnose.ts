import { shellOperand, shellWord } from "@corosync/support";
import { CAUSES, type Cause, type CauseName, here, problem } from "./cause.ts";
import { causesInServices } from "./defined-services.ts";
import type { DaemonAnswers, Evidence } from "./evidence.ts";
import { causesInFiles } from "./file-causes.ts";
import { failureCounts } from "./history.ts";
import { causesOnHost } from "./host-causes.ts";
import { causesInLocks } from "./lock-causes.ts";
import { causesInOwnNetwork } from "./network-causes.ts";
import { causesOnPaths } from "./path-causes.ts";
import { causesBetweenNodes } from "./peer-causes.ts";
import { isSuspect, type PeerLink, peerLinks, reportOf } from "./peer-link.ts";
import { quarantineCauses } from "./quarantine-causes.ts";
import { reportedCauses } from "./reported-causes.ts";
import { causesInSettings } from "./settings-causes.ts";
import { sharedMacAddresses } from "./shared-mac-address.ts";
import { silentNodes } from "./silent-nodes.ts";
import { type Symptom, symptomsOf } from "./symptoms.ts";
import { causesInVotes } from "./vote-causes.ts";
import { distinct, duration, listed, nodeName } from "./wording.ts";

export interface Diagnosis {
  /** A cluster is `healthy` only if everything was measured, and `unknown` if nothing wrong was found in the rest. */
  readonly verdict: "healthy" | "problem" | "unknown";
  readonly symptoms: readonly Symptom[];
  /** The causes, most likely first, with problems before advice. */
  readonly causes: readonly Cause[];
  /** What could not be determined, and why. */
  readonly unknown: readonly string[];
}

const ORDER = Object.keys(CAUSES);
/** The rules that withhold quorum from a ring with enough votes. They matter more than why the others are missing. */
const WITHHOLDING: readonly CauseName[] = ["wait-for-all", "quorum-not-lowered"];

/**
 * Finds out what is wrong with a cluster. The symptoms decide whether it is sick. A cause is named only where the
 * evidence shows it, and if none explains the symptoms, the first cause is `unknown`.
 */
export function diagnose(evidence: Evidence): Diagnosis {
  const { daemon } = evidence;
  if (daemon.state === "refuses" && daemon.isUntrusted) {
    const cause = problem(
      "access-refused",
      "A process of another user is listening on the daemon's sockets.",
      [daemon.reason],
      here("sudo ss -xlp | grep @cmap"),
    );
    return { verdict: "unknown", symptoms: [], causes: [cause], unknown: evidence.unknown };
  }
  if (daemon.state === "refuses") {
    const cause = problem(
      "access-refused",
      "The daemon is running, but denies this user access.",
      [
        daemon.reason,
        "The daemon accepts connections from root, and from the users and groups in the uidgid sections of its configuration.",
      ],
      here("sudo corosync-doctor"),
    );
    return { verdict: "unknown", symptoms: [], causes: [cause], unknown: evidence.unknown };
  }
  const symptoms = symptomsOf(evidence);
  const found = [
    ...causesInFiles(evidence),
    ...causesOnHost(evidence),
    ...causesInOwnNetwork(evidence),
    ...reportedCauses(evidence, symptoms),
    ...causesBetweenNodes(evidence),
    ...sharedMacAddresses(evidence),
    ...quarantineCauses(evidence),
    ...causesInSettings(evidence),
    ...causesInVotes(evidence),
    ...causesInServices(evidence),
    ...causesInLocks(evidence),
    ...causesOnPaths(evidence, symptoms),
  ];
  // That a ring lacks a majority is worth saying only if nothing says why nodes are missing.
  const hasPresentCause = found.some((cause) => isProblem(cause) && CAUSES[cause.name] === "present");
  const causes = found.filter(
    ({ name }) => !hasPresentCause || (name !== "too-few-votes" && name !== "tied-votes"),
  );
  // Advice on settings comes before measurements that have done no harm.
  const group = (cause: Cause) => (isProblem(cause) ? 0 : CAUSES[cause.name] === "none" ? 1 : 2);
  const rank = (cause: Cause) => ORDER.indexOf(cause.name) + group(cause) * ORDER.length;
  causes.sort((a, b) => rank(a) - rank(b));
  if (daemon.state !== "answers") return { verdict: "problem", symptoms, causes, unknown: evidence.unknown };

  const unexplained = symptoms.filter((symptom) => !causes.some((cause) => explains(cause, symptom)));
  if (unexplained.length > 0) {
    const position = causes.findLastIndex(({ name }) => WITHHOLDING.includes(name)) + 1;
    causes.splice(
      position,
      0,
      unknownCause(evidence, unexplained.length < symptoms.length ? unexplained : null),
    );
  }
  const unmeasured = unmeasuredSymptoms(evidence, daemon);
  const isSick = symptoms.length > 0 || causes.some(isProblem);
  return {
    verdict: isSick ? "problem" : unmeasured.length > 0 ? "unknown" : "healthy",
    symptoms,
    causes,
    unknown: [...unmeasured, ...unasked(evidence, daemon), ...evidence.unknown],
  };
}

function isProblem({ severity }: Cause): boolean {
  return severity === "problem";
}

function explains(cause: Cause, symptom: Symptom): boolean {
  const kind = CAUSES[cause.name];
  if (!isProblem(cause) || (kind !== "present" && kind !== kindOf(symptom))) return false;
  return cause.nodeIds?.some((nodeId) => symptom.nodeIds?.includes(nodeId) ?? true) ?? true;
}

function kindOf({ name, when }: Symptom): "present" | "past" | "votes" {
  return name === "not-quorate" || name === "quorum-device" ? "votes" : when;
}

/**
 * Silence has too many causes to name one: a machine that is down, a firewall, a frozen daemon, another nodelist.
 * @param remaining the symptoms without a cause, or null if that is all of them
 */
function unknownCause(evidence: Evidence, remaining: readonly Symptom[] | null): Cause {
  const { traffic } = evidence;
  const suspects = peerLinks(evidence).filter(isSuspect);
  const silent = suspects.filter((peer) => traffic !== null && !peer.traffic?.received.total);
  // The counters do not say when the carrier was lost or whose packets were damaged, so they prove no cause.
  const devices = distinct(
    peerLinks(evidence).flatMap(({ device }) => (device?.newErrors || device?.carrierLosses ? device : [])),
  );
  return problem(
    "unknown",
    unknownText(evidence, remaining),
    [
      ...silent.map(({ address }) => `No packet came from ${address} in ${duration(traffic!.listenedMs)}.`),
      ...devices.map(
        ({ name, newErrors = 0, carrierLosses = 0 }) =>
          `Check interface ${name} of this machine first. Carrier losses since the interface was created: ${carrierLosses}. Packet errors during the measurement: ${newErrors}.`,
      ),
    ],
    ...devices.map(({ name }) =>
      here(
        `ip -statistics -statistics link show ${shellWord(name)}; journalctl -k | grep ${shellOperand(name)}`,
      ),
    ),
    here("corosync-doctor   # run this on the other nodes too"),
  );
}

function unknownText(evidence: Evidence, remaining: readonly Symptom[] | null): string {
  const silence = silentNodes(evidence, remaining?.flatMap(({ nodeIds = [] }) => nodeIds) ?? null);
  if (remaining === null)
    return (
      silence?.text ??
      "Unknown. The doctor found nothing on this node or in the other nodes' reports that explains these symptoms."
    );
  const rest = remaining.filter(({ nodeIds }) => !nodeIds?.every((id) => silence?.nodeIds.includes(id)));
  const list = `The doctor found no cause for the following symptoms: ${rest.map(({ text }) => text).join(" ")}`;
  if (silence === null) return list;
  return rest.length === 0 ? silence.text : `${silence.text} ${list}`;
}

/** Returns the symptoms that could be neither found nor ruled out. */
function unmeasuredSymptoms({ settings }: Evidence, daemon: DaemonAnswers): readonly string[] {
  const { messages, quorate, rings } = daemon;
  const counts = failureCounts(daemon);
  const texts: string[] = [];
  if (messages === null)
    texts.push(
      "how long messages take: this node did not let the doctor send test messages through a process group",
    );
  if (quorate === null) texts.push("whether this node is quorate: the node did not report its quorum state");
  if (settings?.links.length === 0)
    texts.push("the state of the links: the addresses of the links are not known");
  if (rings === null && counts.length > 0)
    texts.push(
      `when the failures in the daemon's counters (${listed(counts)}) happened: the doctor cannot read a log with timestamps`,
    );
  return texts;
}

function unasked(evidence: Evidence, daemon: DaemonAnswers): readonly string[] {
  if (daemon.isC)
    return [
      "the settings, pauses and links of the other nodes: this node runs C Corosync, which cannot request reports from other nodes",
    ];
  const silent = daemon.nodes.filter(({ nodeId, isMember }) => isMember && reportOf(daemon, nodeId) === null);
  const who = listed(silent.map(({ nodeId }) => nodeName(evidence, nodeId)));
  if (silent.length === 0) return [];
  return [
    `the settings, pauses and links of ${who}: no report was received, which is normal for a node that runs C Corosync. If a node runs a build before release 0.3.0, its report may be unreadable; upgrade that node`,
  ];
}

/** Whether the evidence may be that of a passing moment: a node that is just joining, or a large packet lost by chance. */
export function needsSecondPass(evidence: Evidence): boolean {
  const first = diagnose(evidence).causes.find(({ name }) => !WITHHOLDING.includes(name))?.name;
  const mayBeJoining = (peer: PeerLink) => isSuspect(peer) && (peer.traffic?.received.total || peer.report);
  return first === "large-packets" || (first === "unknown" && peerLinks(evidence).some(mayBeJoining));
}
