import { shellOperand, shellWord } from "@corosync/support";
import { type Cause, type CauseName, here, onNode, problem } from "./cause.ts";
import type { DaemonAnswers, Evidence, LinkReport, NodeReport } from "./evidence.ts";
import { hasMember, isBroken, isDelayed, peerLinks, reportOf, reportsOf, STALL_MS } from "./peer-link.ts";
import { isStarved, wasPaused } from "./reported-causes.ts";
import type { Symptom } from "./symptoms.ts";
import { distinct, duration, listed, nodeName, nodeNames } from "./wording.ts";

/** The number of unanswered pings that counts as packet loss. One or two may still be on their way. */
export const LOST_MIN = 3;
/** A daemon that has run for less may have started during the measurement. */
const STARTED_MS = 5000;
/** A round trip that is slow for a ring, and one that is unusual in a local network. */
const SLOW_MS = 50;
const UNUSUAL_MS = 20;

/** A measurement of the path between two nodes that shows a fault. */
interface Measured {
  readonly nodeIds: readonly [number, number];
  /** Null for the link in use, whichever that is. */
  readonly link: number | null;
  readonly value: number;
  readonly seen: string;
}

/** Finds links that work but are slow or lose packets. */
export function causesOnPaths(evidence: Evidence, symptoms: readonly Symptom[]): readonly Cause[] {
  const { daemon } = evidence;
  if (daemon.state !== "answers") return [];
  const neither = (isLate: (report: NodeReport) => boolean) => (path: Measured) =>
    !reportsOf(daemon).some((report) => path.nodeIds.includes(report.nodeId) && isLate(report));
  const slow = latencies(evidence, daemon).filter(neither(isStarved));
  // A daemon that waits for a CPU answers late, but it answers.
  const lossy = losses(evidence, daemon).filter(neither(wasPaused));
  const delayed = queueDelays(evidence, daemon);
  const causes: Cause[] = [];
  if (delayed.length > 0) {
    const text = `has delayed packets by up to ${duration(Math.max(...delayed.map(({ value }) => value)))}. Look for traffic that saturates the connection, such as a backup or a migration.`;
    causes.push(pathCause("link-delay", text, delayed, evidence, daemon));
  }
  if (slow.length > 0) {
    const worstMs = Math.max(...slow.map(({ value }) => value));
    const { tokenMs } = daemon;
    const canStallRing = worstMs * daemon.nodes.length >= Math.min(STALL_MS, tokenMs / 2);
    const isHarmful = symptoms.some(
      ({ name }) => canStallRing || name === "slow-link" || (name === "slow-messages" && worstMs >= SLOW_MS),
    );
    const text = `has a high latency: a round trip takes ${duration(worstMs)}, and the token must visit ${daemon.nodes.length} nodes in ${tokenMs} ms.`;
    causes.push(pathCause("latency", text, slow, evidence, daemon, isHarmful ? "problem" : "advice"));
  }
  if (lossy.length > 0) {
    const text = `is losing packets: up to ${Math.round(Math.max(...lossy.map(({ value }) => value)))} % of the round trips fail.`;
    causes.push(
      ...interfaceErrors(evidence, daemon, lossy),
      pathCause("packet-loss", text, lossy, evidence, daemon),
    );
  }
  // Where packets are lost or late anyway, a large one proves nothing.
  const sizes =
    lossy.length > 0 || [...slow, ...delayed].some(({ value }) => value >= SLOW_MS)
      ? []
      : largePackets(evidence);
  return [...causes, ...sizes];
}

/** Passes on the links that the daemons have found to be slow. */
function queueDelays(evidence: Evidence, daemon: DaemonAnswers): readonly Measured[] {
  return reportsOf(daemon).flatMap((report) =>
    report.links.flatMap(({ nodeId, link, isInUse, queueDelayMs }): Measured | [] => {
      // The last delay to a node that has gone says nothing about why it has.
      if (!queueDelayMs || !hasMember(report, nodeId)) return [];
      const path = `from ${nodeName(evidence, report.nodeId)} to ${nodeName(evidence, nodeId)} on link ${link}`;
      const seen = `Pings ${path} were delayed by ${duration(queueDelayMs)}${isInUse ? "" : ", so messages are sent over another link"}.`;
      return { nodeIds: [report.nodeId, nodeId], link, value: queueDelayMs, seen };
    }),
  );
}

function latencies(
  evidence: Evidence,
  { nodeId: localNodeId, echoes, links }: DaemonAnswers,
): readonly Measured[] {
  const echoed = Object.entries(echoes).map(([nodeId, { medianMs }]): Measured => {
    const seen = `Echo requests to ${nodeName(evidence, Number(nodeId))} were answered in ${duration(medianMs)}.`;
    return { nodeIds: [localNodeId, Number(nodeId)], link: null, value: medianMs, seen };
  });
  // An average is slow to rise and to fall, so it is used only where there is no echo.
  const averaged = links
    .filter(({ nodeId, connected }) => connected && echoes[nodeId] === undefined)
    .map(({ nodeId, link, latencyMs }): Measured => {
      const seen = `Pings to ${nodeName(evidence, nodeId)} on link ${link} take ${duration(latencyMs)} on average.`;
      return { nodeIds: [localNodeId, nodeId], link, value: latencyMs, seen };
    });
  return [...echoed, ...averaged].filter(({ value }) => value >= UNUSUAL_MS);
}

function losses(evidence: Evidence, daemon: DaemonAnswers): readonly Measured[] {
  const found: Measured[] = [];
  const isLossy = (sent: number, answered: number) => answered > 0 && sent - answered >= LOST_MIN;
  for (const report of reportsOf(daemon))
    for (const one of report.links) {
      const { nodeId, link, pings, pongs } = one;
      const nodeIds = [report.nodeId, nodeId] as const;
      const path = `from ${nodeName(evidence, report.nodeId)} to ${nodeName(evidence, nodeId)} on link ${link}`;
      // A daemon that is neither in the ring nor sends a report may be too slow to answer.
      if (!hasMember(daemon, nodeId) && reportOf(daemon, nodeId) === null) continue;
      // The pings that were sent before a daemon had started say nothing about the link.
      if (pongs === 0 || (reportOf(daemon, nodeId)?.uptimeMs ?? STARTED_MS) < STARTED_MS) continue;
      if (isDelayed(daemon, nodeIds, link) && !one.lossPercent) continue;
      if (isLossy(pings, pongs))
        found.push({
          nodeIds,
          link,
          value: (100 * (pings - pongs)) / pings,
          seen: `${pongs} of ${pings} pings ${path} were answered.`,
        });
    }
  for (const [id, { sent, answered }] of Object.entries(daemon.echoes)) {
    const nodeId = Number(id);
    if (
      !isLossy(sent, answered) ||
      found.some(({ nodeIds }) => nodeIds[0] === daemon.nodeId && nodeIds[1] === nodeId)
    )
      continue;
    const seen = `${answered} of ${sent} echo requests to ${nodeName(evidence, nodeId)} were answered.`;
    found.push({ nodeIds: [daemon.nodeId, nodeId], link: null, value: 100 * (1 - answered / sent), seen });
  }
  return found;
}

/** Finds this machine's interfaces that counted errors while a path through them lost packets. */
function interfaceErrors(
  evidence: Evidence,
  daemon: DaemonAnswers,
  lossy: readonly Measured[],
): readonly Cause[] {
  const own = lossy.filter(({ nodeIds }) => nodeIds.includes(daemon.nodeId));
  const devices = peerLinks(evidence)
    .filter((peer) =>
      own.some(({ nodeIds, link }) => nodeIds.includes(peer.nodeId) && peer.link === (link ?? peer.link)),
    )
    .flatMap(({ device }) => (device?.newErrors ? device : []));
  return distinct(devices).map(({ name, newErrors }) =>
    problem(
      "interface-errors",
      `Interface ${name} of this machine is losing packets: check its cable, its switch port and the network card.`,
      [`The error counters of interface ${name} rose by ${newErrors} during the measurement.`],
      here(
        `ip -statistics -statistics link show ${shellWord(name)}; ethtool --statistics ${shellWord(name)}`,
      ),
    ),
  );
}

/**
 * Describes a fault of several paths. This node measures its own paths best, so it is on all faulty paths even if a
 * switch disturbs the whole cluster. A node is therefore named only if the paths without it are known to be sound.
 */
function pathCause(
  name: CauseName,
  text: string,
  found: readonly Measured[],
  evidence: Evidence,
  daemon: DaemonAnswers,
  severity: Cause["severity"] = "problem",
): Cause {
  const nodeIds = distinct(found.flatMap((one) => one.nodeIds));
  const common = nodeIds.filter((nodeId) => found.every((one) => one.nodeIds.includes(nodeId)));
  const links = distinct(found.flatMap(({ link }) => link ?? [])).toSorted();
  const running = distinct([
    ...nodeIds,
    ...daemon.nodes.flatMap(({ nodeId, isMember }) => (isMember || reportOf(daemon, nodeId) ? nodeId : [])),
  ]);
  const others = running.filter((nodeId) => !common.includes(nodeId));
  const suspect = common.length === 1 && arePathsSound(daemon, others, links) ? common[0] : undefined;
  const where =
    suspect === undefined ? `between ${nodeNames(evidence, nodeIds)}` : `of ${nodeName(evidence, suspect)}`;
  const hint =
    suspect === undefined && severity === "problem" ? " A switch between these nodes may be the cause." : "";
  const which = links.length === 0 ? "" : ` (${links.length > 1 ? "links" : "link"} ${listed(links)})`;
  const check = "ip -statistics link; tc -statistics qdisc";
  const cause = problem(
    name,
    `The network connection ${where}${which} ${text}${hint}`,
    found.slice(0, 6).map(({ seen }) => seen),
    suspect === undefined ? here(check) : onNode(evidence, suspect, check),
  );
  return { ...cause, severity, nodeIds };
}

/**
 * Whether each path among some nodes has been measured from at least one end, and shows no loss or delay.
 * @param links the links to examine; if there are none, the links in use
 */
function arePathsSound(daemon: DaemonAnswers, nodeIds: readonly number[], links: readonly number[]): boolean {
  const measurements = (from: number, to: number) =>
    (reportOf(daemon, from)?.links ?? []).filter(
      ({ nodeId, link, isInUse }) => nodeId === to && (links.length === 0 ? isInUse : links.includes(link)),
    );
  return nodeIds.every((one, index) =>
    nodeIds.slice(index + 1).every((other) => {
      const both = [...measurements(one, other), ...measurements(other, one)];
      return both.length > 0 && both.every(isSound);
    }),
  );
}

/** Other nodes send only a few pings during the measurement, so their longer record of losses is needed too. */
function isSound({ connected, pings, pongs, lossPercent, roundTripMs, latencyMs }: LinkReport): boolean {
  return connected && pings - pongs < LOST_MIN && !lossPercent && (roundTripMs ?? latencyMs) < UNUSUAL_MS;
}

function largePackets(evidence: Evidence): readonly Cause[] {
  const found = peerLinks(evidence).filter((peer) => !isBroken(peer) && peer.probe?.largePackets === false);
  const [first] = found;
  if (first === undefined) return [];
  const name = first.device?.name;
  const mtuBytes = first.device?.mtuBytes ?? 1500;
  const links = listed(distinct(found.map(({ link }) => link)));
  const who = nodeNames(
    evidence,
    found.map(({ nodeId }) => nodeId),
  );
  const cause = problem(
    "large-packets",
    `The path to ${who} on link ${links} drops packets as large as the MTU of ${name}, ${mtuBytes} bytes.`,
    ["Small test packets were answered, but test packets of the full MTU were not."],
    here(
      `ping -M do -s ${mtuBytes - 48} ${shellOperand(first.address)}   # then set the same MTU on all interfaces and switches`,
    ),
  );
  return [{ ...cause, nodeIds: distinct(found.map(({ nodeId }) => nodeId)) }];
}
