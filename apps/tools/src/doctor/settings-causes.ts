import { shownValue, timerConflicts } from "@corosync/config/internal";
import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { advice, type Cause, editFile, problem } from "./cause.ts";
import type { DaemonAnswers, Evidence, NodeReport } from "./evidence.ts";
import { hasMember, isDown, reportsOf } from "./peer-link.ts";
import { distinct, listed, nodeNames } from "./wording.ts";

/** The shortest advisable token timeout per node. With less, a busy machine is mistaken for a dead one. */
const TOKEN_MS_PER_NODE = 100;
/** The settings in which nodes must agree for the ring and for quorum to work, the most important first. */
const ESSENTIAL = [
  /^totem\.token$/,
  /^quorum\./,
  /^totem\.(consensus|failure_timeout|netmtu|knet_mtu|link_mode|cluster_name)$/,
  /mcastaddr$|compression_model$/,
];
/** The keys of corosync-qdevice, which the catalogue lacks. The commands of its heuristics may differ between hosts. */
const OF_QDEVICE = /^quorum\.device\.(?!heuristics\.exec_)[^.]+\./;
const LINES_MAX = 6;

/** A setting in which the nodes differ. */
interface Difference {
  readonly key: string;
  /** The nodes by their value, the largest group first. */
  readonly groups: readonly (readonly [value: string, nodeIds: readonly number[]])[];
}

/** Compares what the nodes run with. */
export function causesInSettings(evidence: Evidence): readonly Cause[] {
  const { daemon } = evidence;
  if (daemon.state !== "answers") return [];
  const lists = nodelistMismatch(evidence, daemon);
  return [
    ...lists,
    // The timeouts grow with the nodelist.
    ...(lists[0]?.severity === "problem" ? [] : settingsMismatch(evidence, daemon)),
    ...mtuMismatch(evidence, daemon),
    ...otherClusterNames(evidence, daemon),
    ...otherVersions(evidence, daemon),
    ...conflictingTimers(evidence, daemon),
    ...shortToken(evidence, daemon),
  ];
}

/** @param value returns a node's value, or nothing if it has none that can be compared */
function difference(
  reports: readonly NodeReport[],
  key: string,
  value: (report: NodeReport) => string | number | null | undefined,
): readonly Difference[] {
  const groups = new Map<string, number[]>();
  for (const report of reports) {
    const found = value(report)?.toString();
    if (found !== undefined) groups.set(found, [...(groups.get(found) ?? []), report.nodeId]);
  }
  return groups.size < 2 ? [] : [{ key, groups: [...groups].sort((a, b) => b[1].length - a[1].length) }];
}

function describe(evidence: Evidence, { key, groups }: Difference): string {
  return `${key} is ${groups.map(([value, nodeIds]) => `${value} on ${nodeNames(evidence, nodeIds)}`).join(", but ")}.`;
}

function mismatch(
  evidence: Evidence,
  name: Cause["name"],
  summary: string,
  [first, ...others]: readonly Difference[],
): Cause {
  const odd = first!.groups.at(-1)![1][0]!;
  const isMoved = /^ring\d_addr/.test(first!.key) && first!.groups.every(([value]) => value !== "not set");
  return problem(
    name,
    `${summary}: ${describe(evidence, first!)}`,
    others.slice(0, LINES_MAX).map((one) => describe(evidence, one)),
    ...(isMoved
      ? []
      : editFile(evidence, "make the setting the same on all nodes, then: corosync-cfgtool -R", odd)),
  );
}

function nodelistMismatch(evidence: Evidence, daemon: DaemonAnswers): readonly Cause[] {
  const reports = reportsOf(daemon);
  const entry = ({ nodes }: NodeReport, id: number) =>
    nodes.find((one) => one.nodeId === id && one.listedVotes !== null);
  const nodeIds = distinct(reports.flatMap(({ nodes }) => nodes.map(({ nodeId }) => nodeId)));
  const found = nodeIds.flatMap((id) => {
    const links = reports.flatMap((report) => entry(report, id)?.addresses.map(({ link }) => link) ?? []);
    const address = (link: number) => (report: NodeReport) => {
      const addresses = entry(report, id)?.addresses;
      const one = addresses?.find((other) => other.link === link);
      if (one === undefined) return addresses && "not set";
      return one.used === null ? undefined : `${one.used} port ${one.port}`;
    };
    // A node that uses NAT has another address for itself than the others have for it. That is right if they reach it.
    const isReached = (link: number) => (report: NodeReport) =>
      hasMember(report, id) &&
      address(link)(report) !== "not set" &&
      !report.links.some((one) => one.nodeId === id && one.link === link && isDown(one));
    return [
      ...difference(reports, `node ${id}`, (report) => (entry(report, id) ? "listed" : "not listed")),
      ...distinct(links)
        .filter((link) => !reports.every(isReached(link)))
        .flatMap((link) => difference(reports, `ring${link}_addr of node ${id}`, address(link))),
      ...difference(reports, `quorum_votes of node ${id}`, (report) => entry(report, id)?.listedVotes),
    ];
  });
  if (found.length > 0)
    return [mismatch(evidence, "nodelist-mismatch", "The nodes are running with different nodelists", found)];
  // The ring does not depend on the names, but cluster managers do.
  const names = nodeIds.flatMap((id) =>
    difference(reports, `the name of node ${id}`, (report) => entry(report, id)?.name || undefined),
  );
  if (names.length === 0) return [];
  const cause = mismatch(evidence, "nodelist-mismatch", "The nodelists name the nodes differently", names);
  return [{ ...cause, severity: "advice" }];
}

function settingsMismatch(evidence: Evidence, daemon: DaemonAnswers): readonly Cause[] {
  const reports = reportsOf(daemon);
  const rank = ({ key }: Difference) => {
    const index = ESSENTIAL.findIndex((pattern) => pattern.test(key));
    return index === -1 ? ESSENTIAL.length : index;
  };
  const keys = reports
    .flatMap(({ settings, effectiveSettings }) => Object.keys({ ...settings, ...effectiveSettings }))
    .filter((key) => key !== "totem.cluster_name" || withOtherName(daemon).length === 0);
  const found = distinct(keys)
    .flatMap((key) => settingDifference(reports, key))
    .toSorted((a, b) => rank(a) - rank(b));
  if (found.length === 0) return [];
  const cause = mismatch(
    evidence,
    "settings-mismatch",
    "The nodes are running with different settings",
    found,
  );
  return [rank(found[0]!) < ESSENTIAL.length ? cause : { ...cause, severity: "advice" }];
}

/** Compares one setting. A node that does not report it, as one of another version may not, is left out. */
function settingDifference(reports: readonly NodeReport[], key: string): readonly Difference[] {
  const compare = (value: (report: NodeReport) => string | undefined) =>
    difference(reports, key, (report) => {
      const found = value(report);
      return found && shownValue(key, found);
    });
  if (OF_QDEVICE.test(key)) return compare(({ settings }) => settings[key] ?? "not set");
  return compare(({ effectiveSettings }) => effectiveSettings?.[key]);
}

/** This is only advice, since knet adapts to the path. Large packets that are lost are measured. */
function mtuMismatch(evidence: Evidence, daemon: DaemonAnswers): readonly Cause[] {
  const found = daemon.interfaces.flatMap(({ link }) =>
    difference(
      reportsOf(daemon),
      `The MTU of link ${link}`,
      ({ interfaces }) => interfaces.find((one) => one.link === link && one.name !== "lo")?.mtuBytes || null,
    ),
  );
  return found.map((one) => advice("mtu-mismatch", describe(evidence, one), []));
}

function withOtherName({ nodes }: DaemonAnswers) {
  return nodes.filter(({ isMember, otherClusterName }) => isMember && otherClusterName !== null);
}

function otherClusterNames(evidence: Evidence, daemon: DaemonAnswers): readonly Cause[] {
  const others = withOtherName(daemon);
  if (others.length === 0) return [];
  const { nodeId, otherClusterName: name } = others[0]!;
  const sharing = others.filter(({ otherClusterName }) => otherClusterName === name).map((one) => one.nodeId);
  const isOutvoted = sharing.length > daemon.nodes.filter(({ isMember }) => isMember).length / 2;
  return [
    problem(
      "cluster-name-mismatch",
      `The cluster name is ${JSON.stringify(name)} on ${nodeNames(evidence, sharing)}, but ${JSON.stringify(daemon.clusterName)} on this node. Check that these nodes belong to the same cluster.`,
      [
        "A different cluster name does not prevent a node from joining, and a reload cannot change the cluster name.",
      ],
      ...editFile(evidence, "correct totem.cluster_name, then restart", isOutvoted ? undefined : nodeId),
    ),
  ];
}

function otherVersions(evidence: Evidence, { nodes }: DaemonAnswers): readonly Cause[] {
  const members = nodes.filter(({ isMember, configVersion }) => isMember && configVersion !== null);
  const versions = distinct(members.map(({ configVersion }) => configVersion!)).toSorted((a, b) => b - a);
  if (versions.length < 2) return [];
  const having = (version: number) =>
    members.filter(({ configVersion }) => configVersion === version).map(({ nodeId }) => nodeId);
  return [
    problem(
      "config-version-mismatch",
      `The nodes are running with different versions of corosync.conf: config_version is ${listed(versions.map((one) => `${one} on ${nodeNames(evidence, having(one))}`))}.`,
      ["If a daemon with an older config_version is restarted, it exits instead of joining the cluster."],
      ...editFile(evidence, "give all nodes the newest file, then: corosync-cfgtool -R"),
    ),
  ];
}

/** Names the conflicts of the first node that has any. Nodes that differ from it are a `settings-mismatch`. */
function conflictingTimers(evidence: Evidence, daemon: DaemonAnswers): readonly Cause[] {
  for (const { nodeId, settings, transport } of reportsOf(daemon)) {
    const timersMs = new Map(Object.entries(settings).map(([key, value]) => [key, Number(value)]));
    const causes = timerConflicts(timersMs, transport).map(({ shorter, text, reason }) =>
      problem(
        // The ring's timers explain why it broke, but not why a link is down or a node stays away.
        shorter.endsWith("knet_ping_interval") ? "ping-timer-conflict" : "ring-timer-conflict",
        `Two timer settings conflict with each other. ${text}.`,
        [reason],
        ...editFile(evidence, "correct the timers on all nodes, then: corosync-cfgtool -R", nodeId),
      ),
    );
    if (causes.length > 0) return causes;
  }
  return [];
}

function shortToken(evidence: Evidence, { nodes, tokenMs }: DaemonAnswers): readonly Cause[] {
  if (tokenMs === 0 || tokenMs >= TOKEN_MS_PER_NODE * nodes.length) return [];
  return [
    problem(
      "token-short",
      `The token timeout of ${tokenMs} ms is too short for ${nodes.length} nodes: a busy machine can be mistaken for a failed machine.`,
      [
        `The default token timeout is ${TOTEM_DEFAULTS.token} ms for two nodes, plus ${TOTEM_DEFAULTS.token_coefficient} ms for each additional node.`,
      ],
      ...editFile(evidence, "remove totem.token and consensus on all nodes, then: corosync-cfgtool -R"),
    ),
  ];
}
