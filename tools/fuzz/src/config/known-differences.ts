import type { Verdict } from "./verdict.ts";

/** An intentional difference from C. */
export interface KnownDifference {
  /** The beginning of its line in docs/administrators/compatibility-appendix.md. */
  readonly name: string;
  applies(ours: Verdict, c: Verdict, text: string): boolean;
}

export const KNOWN_DIFFERENCES: readonly KnownDifference[] = [
  {
    name: "A line that begins with a colon gets the colon as its key",
    applies: (ours) => ours.kind === "empty-key-name",
  },
  {
    name: "A negative `config_version` or `poll_period` becomes a large number",
    applies: (ours) => ours.stderr.includes("must be an unsigned 64-bit integer"),
  },
  {
    name: "`knet_ping_interval` and similar keys are dropped in silence",
    applies: (ours) => ours.stderr.includes("between 0 and 2147483647"),
  },
  {
    name: "`knet_compression_model: none`, the default of the manual page",
    applies: (_ours, c) => c.stderr.includes("Invalid compression model."),
  },
  {
    name: "Encryption with `udp` or `udpu` is refused",
    applies: (ours, c, text) =>
      c.stderr.includes("crypto_cipher & crypto_hash are only valid for the Knet transport.") ||
      (isSilent(ours, c) && /transport[ :]+udp/.test(text)),
  },
  {
    name: "The cipher 3des of Corosync 2 is refused",
    applies: (_ours, c, text) => c.stderr.includes("Invalid cipher type") && text.includes("3des"),
  },
  {
    name: "`uid` or `gid` 4294967295 is refused",
    applies: (ours) => ours.kind === "unknown-account" && ours.stderr.includes("'4294967295'"),
  },
  {
    name: "Nodes that have only a `ring0_addr` are counted twice",
    applies: (_ours, c, text) =>
      /transport[ :]+udp/.test(text) && (c.exit === 0 || /timeout/.test(c.stderr)) && LONE_ADDRESS.test(text),
  },
  {
    // C misses it only where the positions of the nodes sort differently as strings and as numbers.
    name: "A node id that appears twice is not always noticed",
    applies: (ours, _c, text) => ours.kind === "duplicate-node-id" && text.split(/\bnode\s*\{/).length > 11,
  },
  {
    name: "A file of Corosync 2 without a nodelist is refused",
    // C refuses it for one reason or another; before that, both read the file alike.
    applies: (_ours, c, text) =>
      !text.includes("nodelist") &&
      text.includes("bindnetaddr") &&
      c.exit === 8 &&
      !c.stderr.startsWith("parser error"),
  },
  {
    name: "Several links with `udp` or `udpu` are reported last",
    applies: (ours, c) => ours.kind === "too-many-links" && ours.exit === c.exit,
  },
  {
    name: "`-t` creates the log files",
    applies: (ours, c, text) => ours.exit === c.exit && c.stderr === "" && text.includes("to_stderr"),
  },
  {
    name: "A section within a `node` loses its name",
    applies: (_ours, _c, text) => hasNestedSection(text),
  },
];

/** C prints nothing (`to_stderr: no`), so that only the exit codes tell them apart. */
function isSilent(ours: Verdict, c: Verdict): boolean {
  return ours.exit === 0 && c.exit === 8 && c.stderr === "";
}

const LONE_ADDRESS = /\{\s*ring0_addr[^\n]*\n\s*\}/;
const CLOSED = /^(node|interface|logger_subsys|logging_daemon|uidgid|member)$/;

/** Whether a section is nested in one that 3.1.7 cannot distinguish from its subsections. */
function hasNestedSection(text: string): boolean {
  const open: string[] = [];
  for (const line of text.split("\n").map((one) => one.trim())) {
    if (line.startsWith("#")) continue;
    const brace = line.indexOf("{");
    if (brace !== -1) {
      const name = line.slice(0, brace).replace(/[\s:]+$/, "");
      if (CLOSED.test(open.at(-1) ?? "") && !(open.at(-1) === "interface" && name === "member")) return true;
      open.push(name);
    } else if (line === "}") open.pop();
  }
  return false;
}
