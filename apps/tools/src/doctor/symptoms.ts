import type { DaemonAnswers, Evidence, NodeReport, SeenNode } from "./evidence.ts";
import { failureCounts, isAlarming, isFlapping, linkFailures, unplannedRings } from "./history.ts";
import { isDown, isWithoutRing, reportsOf, STALL_MS } from "./peer-link.ts";
import { capitalized, duration, howOften, listed, nodeName, nodeNames } from "./wording.ts";

/** The share of the send queue from which the daemon holds senders back. */
const QUEUE_FULL_SHARE = 0.5;
/** The bounds of the median wait from which messages count as slow. Between them it is a tenth of the token timeout. */
const SLOW_MIN_MS = 300;
const SLOW_MAX_MS = 1000;
const RETRANSMISSIONS_MIN = 10;
const RETRANSMITTED_SHARE = 0.05;
const RETRANSMISSIONS_RECENT_MS = 120_000;
/** A link in use is far slower than another if its round trip takes this long, and this many times the other's. */
const SLOW_LINK_MS = 20;
const SLOW_LINK_FACTOR = 5;
const LINES_MAX = 4;

/** Something that was measured, and that a healthy cluster does not show. */
export interface Symptom {
  readonly name:
    | "no-ring"
    | "missing-members"
    | "not-quorate"
    | "quorum-device"
    | "link-down"
    | "slow-link"
    | "stalled"
    | "slow-messages"
    | "queue-full"
    | "retransmissions"
    | "ring-changes"
    | "link-failures";
  /** `past` means that it was seen within the window, but need not last. */
  readonly when: "present" | "past";
  readonly text: string;
  /** The nodes that have it, unless it concerns the whole ring. */
  readonly nodeIds?: readonly number[];
}

/** Returns what is wrong with the cluster, without asking why. */
export function symptomsOf(evidence: Evidence): readonly Symptom[] {
  const { daemon } = evidence;
  if (daemon.state !== "answers") return [];
  return [...presentSymptoms(evidence, daemon), ...pastSymptoms(evidence, daemon)];
}

function presentSymptoms(evidence: Evidence, daemon: DaemonAnswers): readonly Symptom[] {
  const symptoms: Symptom[] = [];
  const add = (name: Symptom["name"], text: string, nodeIds?: readonly number[]) =>
    symptoms.push({ name, when: "present", text: capitalized(text), ...(nodeIds && { nodeIds }) });
  const { messages } = daemon;
  const reports = reportsOf(daemon);
  if (isWithoutRing(daemon)) add("no-ring", "This node keeps failing to form a ring.");
  const missing = daemon.nodes.filter(({ isMember }) => !isMember).map(({ nodeId }) => nodeId);
  if (missing.length > 0)
    add("missing-members", `Not in the ring: ${nodeNames(evidence, missing)}.`, missing);
  const votes = daemon.nodes.find(({ nodeId }) => nodeId === daemon.nodeId)?.votes;
  const count = votes ? `: its ring has ${votes.totalVotes} of ${votes.expectedVotes} votes` : "";
  if (daemon.quorate === false) add("not-quorate", `This node is not quorate${count}.`);
  const deviceless = withoutDevice(daemon).map(({ nodeId }) => nodeId);
  if (deviceless.length > 0)
    add("quorum-device", `The quorum device is not casting its vote on ${nodeNames(evidence, deviceless)}.`);

  const down = new Map<string, { readonly link: number; readonly pair: readonly number[] }>();
  for (const { nodeId, links } of reports)
    for (const one of links.filter(isDown)) {
      if (missing.includes(nodeId) || missing.includes(one.nodeId)) continue;
      const key = `${[nodeId, one.nodeId].sort()} ${one.link}`;
      if (!down.has(key)) down.set(key, { link: one.link, pair: [nodeId, one.nodeId] });
    }
  for (const { link, pair } of [...down.values()].slice(0, LINES_MAX))
    add("link-down", `Link ${link} between ${nodeNames(evidence, pair)} is down.`, pair);
  for (const text of slowLinks(evidence, daemon).slice(0, LINES_MAX)) add("slow-link", text);

  const slowMs = Math.min(SLOW_MAX_MS, Math.max(SLOW_MIN_MS, daemon.tokenMs / 10));
  if (messages !== null && messages.longestMs >= STALL_MS)
    add(
      "stalled",
      `The ring is stalled: a test message waited for at least ${duration(messages.longestMs)}.`,
    );
  else if (messages !== null && messages.medianMs >= slowMs)
    add(
      "slow-messages",
      `Messages are slow: test messages took a median of ${duration(messages.medianMs)}, and up to ${duration(messages.longestMs)}.`,
    );
  const full = reports.filter(isQueueFull).map(({ nodeId }) => nodeId);
  if (full.length > 0) add("queue-full", `The send queue of ${nodeNames(evidence, full)} is full.`);
  const resent = reports.reduce((sum, { packets }) => sum + packets.retransmissions, 0);
  if (resent >= RETRANSMISSIONS_MIN && resent >= RETRANSMITTED_SHARE * daemon.packets.multicasts)
    add(
      "retransmissions",
      `${resent} packets had to be retransmitted while ${daemon.packets.multicasts} were multicast.`,
    );
  return symptoms;
}

/** Returns the members that lack the vote of a quorum device, if one is configured here or registered anywhere. */
export function withoutDevice({ settings, nodes }: DaemonAnswers): readonly SeenNode[] {
  const members = nodes.filter(({ isMember, votes }) => isMember && votes !== null);
  const isExpected =
    settings["quorum.device.model"] !== undefined || members.some(({ votes }) => votes!.device.registered);
  const hasVote = ({ votes }: SeenNode) =>
    votes?.device.registered && votes.device.alive && votes.device.castsVote;
  return isExpected ? members.filter((node) => !hasVote(node)) : [];
}

/** Describes each link that carries the traffic between two nodes although another is far faster. */
function slowLinks(evidence: Evidence, daemon: DaemonAnswers): readonly string[] {
  const texts = new Map<string, string>();
  for (const { nodeId, links } of reportsOf(daemon))
    for (const used of links.filter(({ isInUse }) => isInUse)) {
      // An average is slow to rise and to fall. An echo shows the present, but includes the delays of a busy machine.
      const ms =
        (nodeId === daemon.nodeId ? daemon.echoes[used.nodeId]?.medianMs : undefined) ?? used.latencyMs;
      const faster = links.find(
        (one) =>
          one.nodeId === used.nodeId &&
          !isDown(one) &&
          2 * one.latencyMs < used.latencyMs &&
          SLOW_LINK_FACTOR * one.latencyMs <= ms,
      );
      const pair = [nodeId, used.nodeId].sort((a, b) => a - b);
      if (faster !== undefined && ms >= SLOW_LINK_MS && !texts.has(`${pair}`))
        texts.set(
          `${pair}`,
          `Link ${used.link} between ${nodeNames(evidence, pair)} is in use, and a round trip takes ${duration(ms)}. On link ${faster.link} a round trip takes ${duration(faster.latencyMs)}.`,
        );
    }
  return [...texts.values()];
}

function pastSymptoms(evidence: Evidence, daemon: DaemonAnswers): readonly Symptom[] {
  const symptoms: Symptom[] = [];
  const add = (name: Symptom["name"], text: string, nodeIds?: readonly number[]) =>
    symptoms.push({ name, when: "past", text: capitalized(text), ...(nodeIds && { nodeIds }) });
  const { nodeId, rings } = unplannedRings(daemon);
  const last = rings.at(-1);
  if (last !== undefined && isAlarming(rings.map(({ agoMs }) => agoMs))) {
    const left = last.left.map((one) => `; node ${one.nodeId} left (${one.text})`).join("");
    const often = howOften(rings.map(({ agoMs }) => agoMs));
    add(
      "ring-changes",
      `${nodeName(evidence, nodeId)} had to form a new ring ${often}, because ${last.text}${left}.`,
    );
  }
  const failures = linkFailures(daemon);
  if (failures.some(isFlapping))
    for (const { nodeIds, link, agesMs } of failures.slice(0, LINES_MAX))
      add(
        "link-failures",
        `Link ${link} between ${nodeNames(evidence, nodeIds)} went down ${howOften(agesMs)}.`,
        nodeIds,
      );
  if (
    daemon.rings === null &&
    failureCounts(daemon).length > 0 &&
    (daemon.uptimeMs ?? Number.POSITIVE_INFINITY) <= evidence.windowMs
  )
    add(
      "ring-changes",
      `In the ${duration(daemon.uptimeMs!)} since its start, the daemon has counted ${listed(failureCounts(daemon))}.`,
    );
  // C tells nothing of the other nodes' retransmissions, but logs the requests for them.
  const recentMs = Math.min(evidence.windowMs, RETRANSMISSIONS_RECENT_MS);
  const requests = evidence.log?.events?.retransmissionsAgoMs.filter((agoMs) => agoMs <= recentMs) ?? [];
  if (daemon.isC && requests.length >= RETRANSMISSIONS_MIN)
    add(
      "retransmissions",
      `The daemon has logged a retransmit list (a request for missing packets) ${howOften(requests)}.`,
    );
  return symptoms;
}

/** C's two counters mean something else. */
function isQueueFull({ isC, statistics }: NodeReport): boolean {
  const { "pg.msg_reserved": queued = 0, "pg.msg_queue_avail": free = 0 } = statistics;
  return !isC && queued > 0 && queued >= QUEUE_FULL_SHARE * (queued + free);
}
