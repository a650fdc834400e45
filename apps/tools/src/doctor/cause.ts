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
  "firewall-here",
  // Causes between the nodes.
  "other-transport",
  "other-crypto",
  "other-key",
  "other-port",
  "other-address",
  "unlisted-node",
  "other-node-id",
  "duplicate-address",
  "partition",
  "packets-dropped-here",
  "does-not-hear-us",
  "packet-loss",
  "large-packets",
  "latency",
  // Causes in the votes.
  "two-node-with-more",
  "too-many-expected-votes",
  "wait-for-all",
  "quorum-device",
  // Causes on other nodes.
  "daemon-absent-there",
  "silent-there",
  "host-unreachable",
  "coming-back",
  "not-quorate",
  // Nothing is broken yet.
  "other-cluster-name",
  "files-differ",
  "file-refused",
  "two-node-missing",
  "file-setting",
  "not-loaded",
  "key-file",
  "token-short",
  "clock",
  "stopped-in-order",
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
