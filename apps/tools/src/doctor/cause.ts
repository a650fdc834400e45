/** The causes that a diagnosis names, the most likely first: earlier causes explain later ones. */
export const CAUSES = [
  // Causes on this node.
  "access-refused",
  "daemon-stopped",
  "file-error",
  "state-directory",
  "interface-down",
  "address-missing",
  "loopback-address",
  "daemon-absent",
  "daemon-silent",
  "local-firewall",
  // Causes between the nodes.
  "transport-mismatch",
  "crypto-mismatch",
  "key-mismatch",
  "port-mismatch",
  "address-mismatch",
  "unlisted-node",
  "node-id-mismatch",
  "duplicate-address",
  "partition",
  "local-packet-drop",
  "one-way-link",
  "packet-loss",
  "large-packets",
  "latency",
  // Causes in the votes.
  "two-node-with-more",
  "too-many-expected-votes",
  "wait-for-all",
  "quorum-device",
  // Causes on other nodes.
  "peer-daemon-absent",
  "peer-silent",
  "host-unreachable",
  "rejoining",
  "not-quorate",
  // Nothing is broken yet.
  "cluster-name-mismatch",
  "config-version-mismatch",
  "file-refused",
  "two-node-missing",
  "file-setting",
  "not-loaded",
  "key-file",
  "token-short",
  "clock",
  "clean-shutdown",
  "scheduling",
] as const;

export type CauseName = (typeof CAUSES)[number];

/** One thing to fix. */
export interface Cause {
  readonly name: CauseName;
  /** `advice` means that the cluster still works. */
  readonly severity: "problem" | "advice";
  /** The cause, for the administrator. */
  readonly text: string;
  /** The observations that support the cause. */
  readonly evidence: readonly string[];
  /** The suggested commands, to be run as root. */
  readonly commands: readonly Command[];
}

export interface Command {
  /** The id of the node on which to run the command, or null for this node. */
  readonly node: number | null;
  readonly line: string;
}

export function here(line: string): Command {
  return { node: null, line };
}

export function there(node: number, line: string): Command {
  return { node, line };
}
