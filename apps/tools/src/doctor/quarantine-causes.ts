import { describeQuarantine, keptOutNodes } from "@corosync/virtual-synchrony/internal";
import { type Cause, onNode, problem } from "./cause.ts";
import type { DaemonAnswers, Evidence } from "./evidence.ts";
import { type PeerLink, reportOf, reportsOf } from "./peer-link.ts";
import { capitalized, nodeName } from "./wording.ts";

/** A link with moderate loss comes up again within this time. A worse one differs from a blocked one only by its pongs. */
const LONG_DOWN_MS = 60_000;

/** Names each quarantine once, although the nodes on both sides report it. */
export function quarantineCauses(evidence: Evidence): readonly Cause[] {
  const { daemon } = evidence;
  if (daemon.state !== "answers") return [];
  const name = (nodeId: number) => nodeName(evidence, nodeId);
  const check = "ip -statistics link; vmstat 1 5; journalctl -u corosync -n 50";
  const causes = new Map<string, Cause>();
  for (const { nodeId, quarantines = [] } of reportsOf(daemon))
    for (const report of quarantines) {
      const keptOut = keptOutNodes(report, nodeId);
      const key = report.kind === "split" ? report.kind : keptOut.join();
      if (keptOut.length === 0 || causes.has(key)) continue;
      const text = capitalized(describeQuarantine(report, name, name(nodeId)));
      const commands = keptOut.map((id) => onNode(evidence, id, check));
      causes.set(
        key,
        problem("quarantine", text, [`The daemon on ${name(nodeId)} reports this quarantine.`], ...commands),
      );
    }
  return [...causes.values()];
}

/**
 * Whether two nodes ignore each other because one of them is unstable. Missing answers then do not show that the path
 * is blocked: the ring gives none on purpose, and such a node often misses a few pings in a row.
 */
export function isUnstablePair(daemon: DaemonAnswers, one: number, other: number): boolean {
  const ignores = (reporter: number, peer: number) =>
    reportOf(daemon, reporter)?.quarantines?.some(
      ({ harm, nodeIds }) => harm !== "partition" && nodeIds.includes(peer),
    ) === true;
  return ignores(one, other) || ignores(other, one);
}

/** Whether a link has been down for so long that its path is blocked, and not just unstable. */
export function isLongDown({ knet }: PeerLink): boolean {
  return knet !== null && !knet.connected && knet.failuresAgoMs.every((agoMs) => agoMs >= LONG_DOWN_MS);
}
