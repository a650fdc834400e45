/**
 * Describes which node is kept out of the ring for being unstable, why, and when it returns. The log and all tools use
 * these texts.
 */
import { byId, seconds } from "./describe-reason.ts";

/**
 * One node's report of a quarantine, in which an unstable node is kept out of the ring so that it cannot stall the
 * other nodes. A newer daemon may report values of `kind` and `harm` that are not listed here.
 */
export interface QuarantineReport {
  /**
   * Which node is kept out, from the point of view of the reporting node:
   *
   * - `quarantined`: the majority keeps the node in `nodeIds` out;
   * - `quarantinedBy`: a majority keeps the reporting node out;
   * - `withdrawn`: the reporting node is in self-quarantine. It keeps itself out of a ring that has excluded it,
   *   because that ring has C Corosync members, which cannot keep a node out;
   * - `alone`: the reporting node has lost quorum, and stays in a single-node ring so that programs can act on the
   *   loss;
   * - `split`: the ring has stalled on a lossy path between two equal halves, and the reporting node ignores the other
   *   half.
   */
  readonly kind: string;
  /**
   * The reason for the quarantine: `stalls` if the ring stalled while the node was not answering reliably, or
   * `partition` if the node is cut off from some of the other nodes.
   */
  readonly harm: string;
  /**
   * The ids of the nodes that the reporting node is ignoring. For the kind `quarantined`, this is the quarantined node.
   * For the other kinds, these are the nodes from which the reporting node is separated, as far as it knows them.
   */
  readonly nodeIds: readonly number[];
  /**
   * The reporting node's setting `totem.quarantine_time`, in milliseconds: how long a node that has stalled the ring
   * must be free of faults before it rejoins.
   */
  readonly ms: number;
}

/** The notification that a quarantine, which keeps an unstable node out of the ring, has begun or ended. */
export interface QuarantineEvent extends QuarantineReport {
  /** Whether the quarantine has begun or ended. */
  readonly event: "began" | "ended";
}

const HARMS = new Map([
  ["stalls", "the ring stalled while the node was not answering reliably"],
  ["partition", "it is cut off from some of the other nodes"],
]);

/**
 * The advice on ending a quarantine by hand. This method needs neither quorum nor a change to corosync.conf. The
 * setting must be restored afterwards, or the node could stall the ring indefinitely.
 */
const ADVICE =
  "To admit the node at once, at the risk of another stall, set totem.quarantine_time to 0 on all nodes and then restore its value, using corosync-cmapctl, cmap.set or ring.reconfigure";

/**
 * Returns one report for each quarantined peer, and one report for each other kind of separation between this node and
 * its peers.
 * @param separations the peers that this node is ignoring, with the reason for each
 * @param ms this node's `totem.quarantine_time`, in milliseconds
 */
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
 * Returns the ids of the nodes that a report shows to be kept out as unstable. The list is empty for the kind `alone`:
 * a single-node ring only follows from a loss of quorum, and a healthy node can lose quorum too.
 * @param reporter the id of the node that made the report
 */
export function keptOutNodes({ kind, nodeIds }: QuarantineReport, reporter: number): readonly number[] {
  if (kind === "alone") return [];
  return kind === "quarantinedBy" || kind === "withdrawn" ? [reporter] : nodeIds;
}

/**
 * Returns the condition on which a quarantine ends: `stable` if the node must be free of faults for the quarantine
 * time, or `reachable` if a network path must work again.
 */
export function quarantinedUntil({ kind, harm }: QuarantineReport): "stable" | "reachable" {
  return kind === "split" || harm === "partition" ? "reachable" : "stable";
}

/**
 * Describes a quarantine, or its end, in complete sentences. The first letter is not capitalized, because it may belong
 * to a node's name.
 * @param name returns the name to show for a node id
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
