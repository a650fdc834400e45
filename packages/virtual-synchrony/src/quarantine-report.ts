/** Says which node is kept out of the ring for being unstable, why, and what ends it. The log and all tools use these words. */
import { byId, seconds } from "./describe-reason.ts";

/** A quarantine as one node sees it. A newer daemon may report other kinds and harms. */
export interface QuarantineReport {
  /**
   * - `quarantined`: the majority keeps the node in `nodeIds` out;
   * - `quarantinedBy`: a majority keeps this node out;
   * - `withdrawn`: this node keeps itself out of a ring with C members;
   * - `alone`: this node has lost quorum, and stays in a ring of its own so that programs can act on the loss;
   * - `split`: the ring has stalled, and no majority could decide.
   */
  readonly kind: string;
  /** What the node that is kept out has caused: `stalls` or `partition`. */
  readonly harm: string;
  /** The nodes on the other side, as far as this node knows them. */
  readonly nodeIds: readonly number[];
  /** This node's quarantine time. */
  readonly ms: number;
}

/** The beginning or the end of a quarantine. */
export interface QuarantineEvent extends QuarantineReport {
  /** Which of the two it is. */
  readonly event: "began" | "ended";
}

const HARMS = new Map([
  ["stalls", "the ring stalled while the node was not answering reliably"],
  ["partition", "it is cut off from some of the other nodes"],
]);

/** Needs neither quorum nor a file. The time has to be restored, or the node could stall the ring indefinitely. */
const ADVICE =
  "To admit the node at once, at the risk of another stall, set totem.quarantine_time to 0 on all nodes and then restore its value, using corosync-cmapctl, cmap.set or ring.reconfigure";

/** Makes a report for each quarantined peer, and one for each way in which this node is separated from its peers. */
export function quarantineReports(
  separations: ReadonlyMap<number, Pick<QuarantineReport, "kind" | "harm">>,
  ms: number,
): QuarantineReport[] {
  const reports = new Map<number | string, QuarantineReport>();
  for (const [id, { kind, harm }] of [...separations].sort(([a], [b]) => a - b)) {
    const key = kind === "quarantined" ? id : kind;
    const report = reports.get(key) ?? { kind, harm, nodeIds: [], ms };
    reports.set(key, { ...report, nodeIds: [...report.nodeIds, id] });
  }
  return [...reports.values()];
}

/**
 * The nodes that are kept out as unstable. A ring of a node's own names none, because it only follows from a loss of
 * quorum, and a sound node can lose quorum too.
 * @param reporter the node that made the report
 */
export function keptOutNodes({ kind, nodeIds }: QuarantineReport, reporter: number): readonly number[] {
  if (kind === "alone") return [];
  return kind === "quarantinedBy" || kind === "withdrawn" ? [reporter] : nodeIds;
}

/** What the node has to be in order to return. */
export function quarantinedUntil({ kind, harm }: QuarantineReport): "stable" | "reachable" {
  return kind === "split" || harm === "partition" ? "reachable" : "stable";
}

/**
 * Returns whole sentences. The first letter is not capitalized, because it may belong to a node's name.
 * @param reporter the name of the node that made the report
 */
export function describeQuarantine(
  report: QuarantineReport | QuarantineEvent,
  name = byId,
  reporter = "this node",
): string {
  const { kind, harm, nodeIds, ms } = report;
  const nodes = nodeIds.map(name).join(", ");
  const hasEnded = "event" in report && report.event === "ended";
  if (kind === "split")
    return hasEnded
      ? `${reporter} is no longer split from ${nodes}.`
      : `${reporter} has split from ${nodes}, because the ring stalled and only half of the cluster can be reached reliably. The two halves will merge when the network path between them works again.`;
  if (kind === "alone")
    return hasEnded
      ? `${reporter} is no longer staying in a ring of its own, and will merge with the nodes that it can reach.`
      : `${reporter} is staying in a ring of its own, because it has lost quorum and had no working ring. Programs such as Pacemaker need a working ring to act on the loss of quorum. The node will ignore all other nodes for the sum of the token and consensus timeouts, or until they all answer again.`;
  const who = kind === "quarantined" ? nodes : reporter;
  if (hasEnded) return `${who} is no longer quarantined.`;
  if (kind === "withdrawn")
    return `${who} has quarantined itself from a ring with C Corosync nodes, because that ring has excluded it. The node will try to rejoin after three times the sum of the token and consensus timeouts or, with the knet transport, as soon as all nodes answer its pings.`;
  const end =
    quarantinedUntil(report) === "stable"
      ? `after ${seconds(ms)} without faults (totem.quarantine_time), or when the other nodes need it for quorum. ${ADVICE}`
      : "when the network path works again";
  return `${who} is quarantined by the majority, because ${HARMS.get(harm) ?? `of ${harm}`}. The node will rejoin the ring ${end}.`;
}
