import { isPlanned } from "@corosync/virtual-synchrony/internal";
import type { DaemonAnswers, NodeReport, Pause, RingChange } from "./evidence.ts";
import { reportOf, reportsOf } from "./peer-link.ts";

/** One disturbance makes a cluster unhealthy for this long. */
const RECENT_MS = 120_000;
/** This many disturbances make it unhealthy for as long as they are in the window. */
export const REPEATED_MIN = 3;
/** The error of the times that different nodes give for one event. */
export const SLACK_MS = 4000;
const SAME_RING_MS = 1000;
const FAILURE_CAUSES = [
  "tokenLost",
  "noAnswer",
  "paused",
  "failedToReceive",
  "messageLost",
  "interfaceChanged",
];

/** Whether disturbances of these ages still make the cluster unhealthy. */
export function isAlarming(agesMs: readonly number[]): boolean {
  return agesMs.length >= REPEATED_MIN || agesMs.some((agoMs) => agoMs <= RECENT_MS);
}

/** Whether a ring was formed because something failed. A leave message is sent once, so it is enough that one node got it. */
function isFailure(daemon: DaemonAnswers, { cause, left, agoMs }: RingChange): boolean {
  if (left.length === 0) return FAILURE_CAUSES.includes(cause);
  const isSameRing = (atMs: number) => Math.abs(atMs - agoMs) <= SAME_RING_MS;
  return left.some(({ nodeId }) => !departures(daemon, nodeId, isPlanned).some(isSameRing));
}

/** How long ago any node has seen this one leave for a wanted reason. */
function departures(daemon: DaemonAnswers, nodeId: number, isWanted: (kind: string) => boolean): number[] {
  return reportsOf(daemon)
    .flatMap(({ rings }) => rings ?? [])
    .filter(({ left }) => left.some((one) => one.nodeId === nodeId && isWanted(one.kind)))
    .map(({ agoMs }) => agoMs);
}

/**
 * Returns the rings that show a disturbance, as the node that has seen most of them reports them. A ring with the same
 * members as the one before counts only if that repeats, and a node's clean shutdown never does.
 */
export function unplannedRings(daemon: DaemonAnswers): { nodeId: number; rings: readonly RingChange[] } {
  const found = reportsOf(daemon).map(({ nodeId, rings: all }) => {
    const rings = all ?? [];
    const isIdle = ({ cause, left, joined }: RingChange) =>
      cause !== "started" && left.length + joined.length === 0;
    const isRepeated = (ring: RingChange) => isIdle(ring) && rings.filter(isIdle).length >= REPEATED_MIN;
    return { nodeId, rings: rings.filter((ring) => isFailure(daemon, ring) || isRepeated(ring)) };
  });
  return found.reduce((most, one) => (one.rings.length > most.rings.length ? one : most));
}

/** The failures of one link between two nodes. */
interface LinkFailures {
  readonly nodeIds: readonly [number, number];
  readonly link: number;
  readonly agesMs: readonly number[];
}

/** Returns the link failures that are over, except those for which a daemon's stop or pause accounts. */
export function linkFailures(daemon: DaemonAnswers): readonly LinkFailures[] {
  const found = new Map<string, LinkFailures>();
  for (const report of reportsOf(daemon))
    for (const one of report.links) {
      const nodeIds = [report.nodeId, one.nodeId].sort((a, b) => a - b) as [number, number];
      const over = one.connected ? one.failuresAgoMs : one.failuresAgoMs.slice(0, -1);
      const agesMs = over.filter((agoMs) => !nodeIds.some((nodeId) => wasAway(daemon, nodeId, agoMs)));
      // Both ends see the same failures.
      const key = `${nodeIds} ${one.link}`;
      if (agesMs.length > (found.get(key)?.agesMs.length ?? 0))
        found.set(key, { nodeIds, link: one.link, agesMs });
    }
  return [...found.values()];
}

/** Whether there is evidence that a node's daemon was paused or not running shortly before an event. */
function wasAway(daemon: DaemonAnswers, nodeId: number, agoMs: number): boolean {
  const { tokenMs } = daemon;
  const report = reportOf(daemon, nodeId);
  // A failure is noticed within a token timeout, and the next ring takes a consensus timeout more.
  const isNear = (atMs: number) => Math.abs(atMs - agoMs) <= 2.2 * tokenMs + SLACK_MS;
  const covers = (pause: Pause) => isDuring(agoMs, pause);
  return (
    departures(daemon, nodeId, (kind) => ["shutDown", "refused", "restarted"].includes(kind)).some(isNear) ||
    (report !== null &&
      (longPauses(report).some(covers) || agoMs >= (report.uptimeMs ?? Number.POSITIVE_INFINITY) - SLACK_MS))
  );
}

/** Whether an event happened during a pause, or so close to it that it may be its effect. */
export function isDuring(agoMs: number, pause: Pause): boolean {
  return agoMs >= pause.agoMs - SLACK_MS && agoMs <= pause.agoMs + pause.ms + SLACK_MS;
}

/** Returns the pauses that are long enough for other nodes to give up a link. */
export function longPauses({ pauses, tokenMs }: NodeReport): readonly Pause[] {
  return pauses.filter(({ ms }) => ms >= Math.min(1000, tokenMs / 3));
}

/** Whether a link has failed more than once, and so recently or so often that the cluster is unhealthy. */
export function isFlapping({ agesMs }: LinkFailures): boolean {
  return agesMs.length > 1 && isAlarming(agesMs);
}

/** Returns what a node's counters show to have failed at some time since it started, such as "3 lost tokens". */
export function failureCounts({ statistics, links }: NodeReport): readonly string[] {
  const counts = [
    [statistics["srp.operational_token_lost"] ?? 0, "lost tokens"],
    [statistics["srp.consensus_timeouts"] ?? 0, "consensus timeouts"],
    [links.reduce((sum, { downs }) => sum + Math.max(0, downs - 1), 0), "link failures"],
  ] as const;
  return counts.filter(([count]) => count > 0).map(([count, what]) => `${count} ${what}`);
}
