import { escapeControls, shellPath, shellWord } from "@corosync/support";
import { PROXMOX_FILE } from "../proxmox.ts";
import type { Evidence } from "./evidence.ts";

/**
 * The causes that a diagnosis names, in the order in which it lists them: earlier causes explain later ones. Each has
 * the symptoms that it can explain: all (`present`), only those of the past, only those of the votes, or none.
 */
export const CAUSES = {
  // Causes on this node.
  "access-refused": "present",
  "node-removed": "present",
  "daemon-stopped": "present",
  "file-error": "present",
  "state-directory": "present",
  "wrong-host-name": "present",
  "interface-down": "present",
  "no-carrier": "present",
  "interface-stalled": "present",
  "address-missing": "present",
  "loopback-address": "present",
  "outdated-file": "present",
  "daemon-absent": "present",
  "daemon-silent": "present",
  "route-missing": "present",
  "wrong-route": "present",
  "interface-mismatch": "present",
  "wrong-option": "present",
  "name-unresolved": "present",
  // Causes between the nodes.
  "corosync-2": "present",
  "transport-mismatch": "present",
  "crypto-mismatch": "present",
  "key-mismatch": "present",
  "link-mismatch": "present",
  "port-mismatch": "present",
  "address-rewritten": "present",
  "duplicate-node-id": "present",
  "address-mismatch": "present",
  "unlisted-node": "present",
  "node-id-mismatch": "present",
  "nodelist-mismatch": "present",
  "duplicate-address": "present",
  "shared-mac-address": "present",
  "checksum-mismatch": "present",
  "damaged-packets": "present",
  "several-paths": "present",
  "local-packet-drop": "present",
  "one-way-link": "present",
  "packets-refused": "present",
  "path-broken": "present",
  // Causes in the votes.
  "two-node-with-more": "votes",
  "tracked-expected-votes": "votes",
  "too-many-expected-votes": "votes",
  "too-few-expected-votes": "votes",
  "wait-for-all": "votes",
  "quorum-not-lowered": "votes",
  // Causes on other nodes.
  "peer-daemon-absent": "present",
  "clean-shutdown": "present",
  "quorum-device": "votes",
  "quorum-device-silent": "votes",
  "quorum-device-no-vote": "votes",
  // Causes of a ring that works badly.
  "settings-mismatch": "present",
  "ping-timer-conflict": "present",
  "ring-timer-conflict": "past",
  "token-short": "past",
  scheduling: "present",
  "link-delay": "present",
  latency: "present",
  "interface-errors": "present",
  "packet-loss": "present",
  "large-packets": "present",
  // What follows from the faults above, and outlasts them.
  quarantine: "present",
  // What follows from missing nodes.
  "tie-breaker": "votes",
  "tied-votes": "votes",
  "too-few-votes": "votes",
  // Causes that are over.
  "daemon-restarted": "past",
  "daemon-paused": "past",
  // Faults that have not disturbed the ring.
  "key-change-blocked": "none",
  "locks-waiting": "none",
  "service-stopped": "none",
  "service-waiting": "none",
  "service-problem": "none",
  "slow-client": "none",
  "disk-full": "none",
  "cluster-name-mismatch": "none",
  "file-conflict": "none",
  "config-version-mismatch": "none",
  "file-refused": "none",
  "key-not-loaded": "none",
  "not-loaded": "none",
  "qnetd-mismatch": "none",
  "votes-changed": "none",
  "mtu-mismatch": "none",
  "foreign-packets": "none",
  "loopback-only": "none",
  "no-quorum-provider": "none",
  "two-node-missing": "none",
  "needs-fencing": "none",
  "no-cluster-uuid": "none",
  "file-setting": "none",
  "key-file": "none",
  /** There are symptoms, and none of the above explains them. It is listed first, or after a rule that withholds quorum. */
  unknown: "none",
} as const;

export type CauseName = keyof typeof CAUSES;

/** One thing to fix. */
export interface Cause {
  readonly name: CauseName;
  /** `advice` means that the cluster still works. */
  readonly severity: "problem" | "advice";
  /** The cause, for the administrator. */
  readonly text: string;
  /** The observations that support the cause. */
  readonly evidence: readonly string[];
  /** For a fault of some paths, the nodes at their ends. It explains no symptom of other nodes. */
  readonly nodeIds?: readonly number[];
  /** The suggested commands, to be run as root. */
  readonly commands: readonly Command[];
}

export interface Command {
  /** The id of the node on which to run the command, or null for this node. */
  readonly node: number | null;
  /** A line for a POSIX shell. Paths, names and addresses in it are quoted with `shellWord` or `shellPath`. */
  readonly line: string;
}

export function here(line: string): Command {
  return { node: null, line };
}

export function there(node: number, line: string): Command {
  return { node, line };
}

const withSeverity =
  (severity: Cause["severity"]) =>
  (name: CauseName, text: string, evidence: readonly string[], ...commands: readonly Command[]): Cause => {
    return { name, severity, text, evidence, commands };
  };

export const problem = withSeverity("problem");
export const advice = withSeverity("advice");

/** Returns a command for any node, this one included. */
export function onNode({ settings }: Evidence, node: number, line: string): Command {
  return node === settings?.nodeId ? here(line) : there(node, line);
}

/** Returns the program that edits a file. Only Debian and its derivatives have the command `editor`. */
export function editor({ host }: Evidence): string {
  return host.lacksEditorCommand ? "vi" : "editor";
}

/**
 * Returns the command that copies files from another node.
 * @param options the options of scp, each followed by a blank
 * @param paths the files on the other node
 */
export function copyFromOtherNode(options: string, paths: readonly string[], target: string): string {
  const sources = paths.map((path) => `OTHER_NODE:${path}`);
  // Before OpenSSH 9.0, scp passes a path to the remote shell, which would parse it again. -s selects SFTP instead.
  const sftp = sources.every((source) => shellWord(source) === source) ? "" : "-s ";
  return `scp ${sftp}${options}${sources.map(shellWord).join(" ")} ${shellPath(target)}`;
}

/** Returns the command that opens a node's corosync.conf, or none for nodes inside a program, which have no file. */
export function editFile(
  evidence: Evidence,
  change: string,
  node?: number,
  path = evidence.file?.path,
): readonly Command[] {
  const { file, daemon } = evidence;
  if (path === undefined) return [];
  // Proxmox's original can be written only with quorum.
  if (file?.isProxmox && daemon.state === "answers" && daemon.quorate)
    return [here(`editor ${PROXMOX_FILE}   # raise config_version, and ${change}`)];
  const later = file?.isProxmox ? `; repeat the edit in ${PROXMOX_FILE} once there is quorum` : "";
  const line = `${editor(evidence)} ${shellPath(path)}   # ${escapeControls(change)}${later}`;
  return [node === undefined ? here(line) : onNode(evidence, node, line)];
}
