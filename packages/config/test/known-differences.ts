import { EXIT_CODES } from "../src/config-error.ts";

/** A deliberate difference from the C daemon, with our behaviour. */
export interface KnownDifference {
  /** The first column of its row in docs/administrators/compatibility-appendix.md, which describes C's behaviour. */
  readonly documented: string;
  /** The output and exit code of `-t`, if they differ from C's. */
  readonly outcome?: { readonly exit: number; readonly stderr: string };
  /** Keys that we have and C has not, or the reverse, as `corosync-cmapctl -b` prints them. */
  readonly cmap?: { readonly added: readonly string[]; readonly missing: readonly string[] };
}

const ACCEPTED = { exit: 0, stderr: "notice  [MAIN  ] Corosync Cluster Engine exiting normally\n" };

const WITHOUT_NODELIST = "The file has no nodelist and is read as Corosync 2 reads it.";

/** The outcome for a file with neither a nodelist nor `secauth`, which then defaults to encryption. */
const NO_KEY = {
  exit: EXIT_CODES.totem,
  stderr: `error   [MAIN  ] Cannot open the key file /etc/corosync/authkey: No such file or directory
error   [MAIN  ] Corosync Cluster Engine exiting with status 8 at FILE:LINE.
`,
};

function refused(line: number, reason: string): { exit: number; stderr: string } {
  return { exit: EXIT_CODES.file, stderr: `parser error: /etc/corosync/corosync.conf:${line}: ${reason}\n` };
}

/** Exactly these cases differ: the test fails for any other, and for one of these that does not. */
export const knownDifferences: Readonly<Record<string, KnownDifference>> = {
  "gram-empty-key": {
    documented: "A line that begins with a colon gets the colon as its key",
    outcome: refused(3, "The key needs a name"),
  },
  "gram-bom": {
    documented: "A file that begins with a byte order mark is refused",
    outcome: {
      exit: 0,
      stderr: `warning [MAIN  ] /etc/corosync/corosync.conf begins with a byte order mark, which C Corosync refuses. This daemon ignores the mark. Save the file as UTF-8 without a byte order mark.
${ACCEPTED.stderr}`,
    },
  },
  "gram-node-subsection": {
    documented: "A section within a `node` loses its name",
    cmap: {
      added: [
        "nodelist.node.0.extra.foo (str) = bar",
        "nodelist.node.1.name (str) = g2",
        "nodelist.node.1.nodeid (u32) = 2",
        "nodelist.node.1.ring0_addr (str) = 10.66.0.2",
      ],
      missing: [
        "nodelist.node.0.foo (str) = bar",
        "nodelist.node.2.name (str) = g2",
        "nodelist.node.2.nodeid (u32) = 2",
        "nodelist.node.2.ring0_addr (str) = 10.66.0.2",
      ],
    },
  },
  "type-u64-neg": {
    documented: "A negative `config_version` or `poll_period` becomes a large number",
    outcome: refused(3, 'totem.config_version must be an unsigned 64-bit integer, but is "-1"'),
  },
  "sec-interface-bigint": {
    documented: "`knet_ping_interval` and similar keys are dropped in silence",
    outcome: refused(
      5,
      'totem.interface.knet_ping_interval must be an integer between 0 and 2147483647, but is "2147483648"',
    ),
  },
  "enum-knet_compression_model-none": {
    documented: "`knet_compression_model: none`, the default of the manual page",
    outcome: ACCEPTED,
  },
  "sem-crypto-udpu": {
    documented: "Encryption with `udp` or `udpu` is refused",
    outcome: ACCEPTED,
  },
  "sem-legacy-2x": {
    documented: "A file of Corosync 2 without a nodelist is refused",
    outcome: {
      exit: 0,
      stderr: `warning [MAIN  ] ${WITHOUT_NODELIST}
warning [MAIN  ] Redundant rings are no longer supported: only the interface section of ring 0 is used.
warning [MAIN  ] Describe the nodes in a nodelist only; see corosync.conf(5).
${ACCEPTED.stderr}`,
    },
  },
  "sem-members": { documented: "A file of Corosync 2 without a nodelist is refused", outcome: NO_KEY },
  "sem-bindnet-only": { documented: "A file of Corosync 2 without a nodelist is refused", outcome: NO_KEY },
};
