import { nodelistOfStatus } from "@corosync/cmap/internal";
import type { RecordedNodelist } from "@corosync/virtual-synchrony";
import {
  clusterRemark,
  describeObservation,
  hostOf,
  isSameHost,
  namesAsRecorded,
} from "@corosync/virtual-synchrony/internal";
import { localTime } from "../quorumtool/history.ts";
import { ringIdText } from "../quorumtool/report.ts";
import {
  type Failure,
  hasSameHosts,
  isMajority,
  isStart,
  joinFailures,
  SAME_FAILURE_MS,
} from "./earlier-failures.ts";
import type { Evidence } from "./evidence.ts";
import { causeOfFailure, type FailureCause, wrongKeyText } from "./failure-cause.ts";
import { type EvidenceLine, evidenceLines, notesOf } from "./failure-evidence.ts";
import { type FailureFacts, factsOf } from "./failure-facts.ts";
import { distinct, listed } from "./wording.ts";
import { type KeyConflict, keyConflicts } from "./wrong-keys.ts";

const WEEK_MS = 7 * 24 * 60 * 60 * 1000;

/** A failure as the report shows it. */
export interface EarlierFailure {
  /** By the clock of a node on the largest side. If no node outlived the ring, it is the time of the next start. */
  readonly time: Date;
  /** The ring that ended, or that a node could not join. */
  readonly ringId: string;
  readonly cause: FailureCause;
  /** Who was lost, and until when. */
  readonly text: string;
  /** What the nodes saw, in the order of time. */
  readonly seen: readonly EvidenceLine[];
}

type Name = (nodeId: number) => string;

/** Returns the failures of the week before `nowMs`, the oldest first, and the nodes whose histories are missing. */
export function earlierFailures(evidence: Evidence, nowMs: number) {
  const { histories = [], daemon, settings } = evidence;
  const today = todaysNodelist(evidence);
  const asked = histories.map(({ nodeId }) => nodeId);
  const nodes = daemon.state === "answers" ? daemon.nodes : (settings?.links[0]?.members ?? []);
  const linkCount = Math.max(1, settings?.links.length ?? 0);
  const failures = joinFailures(histories, today).flatMap((failure) => {
    const facts = factsOf(failure);
    return facts === null ? [] : describe(failure, facts, { asked, today, linkCount });
  });
  for (const conflict of keyConflicts(histories)) insertConflict(failures, describeConflict(conflict, today));
  // A time in the future says nothing of the age, but a failure is at least as old as those that followed it.
  const lastOld = failures.findLastIndex(({ time }) => nowMs - time.getTime() > WEEK_MS);
  const isRecent = ({ time }: EarlierFailure, index: number) =>
    time.getTime() > nowMs ? index > lastOld : nowMs - time.getTime() <= WEEK_MS;
  return {
    failures: failures.filter(isRecent),
    notAsked: nodes.map(({ nodeId }) => nodeId).filter((nodeId) => !asked.includes(nodeId)),
  };
}

/** Names nodes as the nodelist does, so that a failure reads the same on every node. */
export function shortNames(evidence: Evidence): Name {
  return namesAsRecorded(undefined, todaysNodelist(evidence));
}

function todaysNodelist({ daemon, file }: Evidence): RecordedNodelist {
  if (daemon.state === "answers") return nodelistOfStatus(daemon);
  return file?.nodelist ?? { clusterName: "", nodes: [] };
}

/** Formats a local time to the second, without its date if that is the date of `context`. */
export function timeText(time: Date, context?: Date): string {
  const [date = "", clock = ""] = localTime(time).split(/[ .]/);
  return context !== undefined && localTime(context).startsWith(date) ? clock : `${date} ${clock}`;
}

function describe(
  failure: Failure,
  facts: FailureFacts,
  { asked, today, linkCount }: { asked: readonly number[]; today: RecordedNodelist; linkCount: number },
): EarlierFailure {
  const { ring } = failure;
  const name = namesAsRecorded(ring.nodelist, today);
  const gap = (nodeId: number) => {
    const [then, now] = [hostOf(ring.nodelist, nodeId), hostOf(today, nodeId)];
    if (then && now && !isSameHost(then, now))
      return `no membership history was received; node id ${nodeId} has another name or address today`;
    return asked.includes(nodeId)
      ? "the node's membership history does not cover that time"
      : "the doctor could not get the node's membership history";
  };
  const notes = facts.nodes.flatMap((node) =>
    node.account === null
      ? { nodeId: node.nodeId, time: null, text: gap(node.nodeId) }
      : notesOf(node, node.account, facts, name),
  );
  return {
    time: facts.time,
    ringId: ringIdText(ring.ringId),
    cause: causeOfFailure(facts, linkCount, name),
    text: headline(failure, facts, name) + clusterRemark(ring.nodelist, today),
    seen: evidenceLines(notes, name),
  };
}

function headline(
  { ring, members }: Failure,
  { survivors, suspects, time }: FailureFacts,
  name: Name,
): string {
  const names = (nodeIds: readonly number[]) => listed(nodeIds.toSorted((a, b) => a - b).map(name));
  const [survivor] = survivors;
  if (survivor === undefined)
    return `${names(suspects.map(({ nodeId }) => nodeId))} started again without having been shut down`;

  const { side, after, losses } = survivor;
  const lost = members.filter((id) => !side.includes(id));
  const reunion = after
    .slice(losses.length - 1)
    .find((later) => lost.every((id) => later.members.includes(id)) && hasSameHosts(ring, later, lost));
  const at = reunion && timeText(reunion.time, time);
  if (isMajority(side, members)) {
    const hasRestarted = suspects.every(({ account }) => account?.restart);
    const hasRebooted = suspects.every(({ exit }) => exit?.boot?.hasEnded);
    const how = hasRestarted ? ` after a ${hasRebooted ? "reboot" : "restart"}` : "";
    return `${names(lost)} left the cluster${at ? `, and returned${how} at ${at}` : ""}`;
  }
  const isEachAlone = survivors.length === members.length && side.length === 1;
  const what = isEachAlone
    ? `${names(members)} lost contact with each other`
    : `${names(side)} lost contact with ${names(lost)}`;
  return `${what}${at ? ` until ${at}` : ""}`;
}

/** The newcomers are a node that has just started, or else the nodes outside the largest ring. */
function describeConflict(conflict: readonly KeyConflict[], today: RecordedNodelist): EarlierFailure {
  const weight = ({ ring }: KeyConflict) => (isStart(ring) ? 0 : ring.members.length);
  const { ring, observation } = conflict.reduce((a, b) => (weight(b) > weight(a) ? b : a));
  const name = namesAsRecorded(ring.nodelist, today);
  const involved = distinct(conflict.flatMap((one) => [one.nodeId, ...one.observation.nodeIds]));
  const rest = involved.filter((nodeId) => !ring.members.includes(nodeId)).sort((a, b) => a - b);
  const [nodeIds, others] = isStart(ring) ? [ring.members, rest] : [rest, ring.members];
  const [outside, inside] = [listed(nodeIds.map(name)), listed(others.map(name))];
  const notes = conflict.map((one) => ({
    nodeId: one.nodeId,
    time: one.observation.time,
    text: describeObservation(one.observation, name),
  }));
  return {
    time: observation.time,
    ringId: ringIdText(ring.ringId),
    cause: { name: "wrong-key", nodeIds, text: wrongKeyText(outside, inside) },
    text: `${outside} could not join ${inside}${clusterRemark(ring.nodelist, today)}`,
    seen: evidenceLines(notes, name),
  };
}

/** Adds a conflict of keys at its time, unless it is already the cause of a failure. */
function insertConflict(failures: EarlierFailure[], conflict: EarlierFailure): void {
  const sinceMs = ({ time }: EarlierFailure) => conflict.time.getTime() - time.getTime();
  const isSame = (one: EarlierFailure) =>
    one.cause.name === "wrong-key" && Math.abs(sinceMs(one)) <= SAME_FAILURE_MS;
  if (!failures.some(isSame))
    failures.splice(failures.findLastIndex((one) => sinceMs(one) >= 0) + 1, 0, conflict);
}
