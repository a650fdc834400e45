import { shellPath } from "@corosync/support";
import { MAX_LINKS, TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { catalogueKey, filePath, keyName } from "../catalogue/key-catalogue.ts";
import type { ConfigErrorCode, ConfigErrorDetails } from "../config-error.ts";
import { type ConfigMap, MAX_KEY_CHARACTERS, type ReadonlyConfigMap } from "../config-map.ts";
import { parseIpAddress } from "../evaluation/addresses/ip-address.ts";
import { isHostName } from "../evaluation/addresses/name-resolution.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";
import { MAX_SUBSYSTEM_BYTES, MAX_SUBSYSTEMS } from "../evaluation/logging.ts";
import { MIN_HOLD_MS, MIN_TIMEOUT_MS } from "../evaluation/totem/timer-limits.ts";
import { MAX_LINE_BYTES } from "../parser/grammar.ts";
import { beforeComment } from "./line-hints.ts";
import type { Mark } from "./marked-part.ts";
import { meantChoice, meantInteger } from "./meant-value.ts";
import { nearest } from "./nearest.ts";

/** An error with what is known about its context. */
export interface ErrorContext extends ConfigErrorDetails {
  readonly code: ConfigErrorCode;
  readonly summary: string;
  readonly map: ReadonlyConfigMap;
  readonly environment: ConfigEnvironment;
  /** The last part of `key`, or "". */
  readonly name: string;
  /** The key whose line is shown: the first of `key` and `relatedKeys` that the file contains. */
  readonly shownKey: string | undefined;
  /** The text of the line that is shown, or "". */
  readonly source: string;
}

/** How `--explain` presents one kind of error, and how it continues to the next error. */
export interface Explanation {
  /** The part of the line to underline. The default is the value. */
  readonly mark?: Mark;
  readonly reason: string | ((context: ErrorContext) => string);
  readonly suggestion?: (context: ErrorContext) => string | null;
  /** The error is not reported if a line with an earlier error contains one of these, as fixing that may cure it. */
  readonly dependsOn?: readonly string[];
  /** Changes the map so that evaluation can find the next error. Without it, the search ends here. */
  readonly recover?: (map: ConfigMap, context: ErrorContext) => void;
}

/** The maximum number of keys that an explanation lists. */
const MAX_LISTED_KEYS = 16;
/** Matches `name value` and `name = value`. */
const SETTING_WITHOUT_COLON = /^\s*(?<name>[A-Za-z][\w.-]*)\s*(?:=\s*|\s)(?<value>\S.*)$/;
const NODELIST = ["nodelist."];

/**
 * The ranges accepted at startup, where they are narrower than those of the parser. They assume that other keys have
 * their defaults. A token of 126 ms is the shortest that leaves 30 ms between retransmits.
 */
const ACCEPTED_RANGES: Readonly<Record<string, { readonly min: number; readonly max?: number }>> = {
  "totem.token": { min: 126 },
  "totem.token_retransmit": { min: MIN_TIMEOUT_MS },
  "totem.join": { min: MIN_TIMEOUT_MS },
  "totem.consensus": { min: TOTEM_DEFAULTS.join },
  "totem.merge": { min: MIN_TIMEOUT_MS },
  "totem.downcheck": { min: MIN_TIMEOUT_MS },
  "totem.max_network_delay": { min: MIN_TIMEOUT_MS },
  "totem.hold": { min: MIN_HOLD_MS },
  "totem.token_warning": { min: 0, max: 100 },
  "totem.version": { min: 2, max: 2 },
  "totem.interface.mcastport": { min: 1 },
  "totem.interface.linknumber": { min: 0, max: MAX_LINKS - 1 },
};

/** The explanation for a configuration file that cannot be read. */
export const UNREADABLE_FILE = "The file must exist and be readable by the user that runs the daemon.";

/** The explanation for each error code. */
export const EXPLANATIONS: Readonly<Record<ConfigErrorCode, Explanation>> = {
  "unreadable-file": { reason: UNREADABLE_FILE },
  "line-too-long": {
    mark: "end",
    reason: `A line must be at most ${MAX_LINE_BYTES} bytes long, even if it is a comment.`,
  },
  "nul-byte": {
    mark: "line",
    reason:
      "Windows PowerShell writes UTF-16 by default. A file that is not in UTF-16 may have been damaged, for example by a crash.",
  },
  "invalid-line": {
    mark: "line",
    reason: 'Expected "key: value", "section {", "}" or a comment that begins with #.',
    suggestion: ({ source }) => {
      const { name, value } = SETTING_WITHOUT_COLON.exec(source)?.groups ?? {};
      return name === undefined ? null : `${name}: ${value}`;
    },
  },
  "missing-section-name": { mark: "line", reason: 'Expected a name before the brace, as in "totem {".' },
  "text-after-opening-brace": {
    mark: "afterBrace",
    reason:
      "An opening brace must end its line. Move keys, comments and the closing brace to their own lines.",
  },
  "text-around-closing-brace": {
    mark: "line",
    reason: "A closing brace must be alone on its line, without a comment.",
    suggestion: () => "}",
  },
  "unexpected-closing-brace": {
    mark: "line",
    reason: "No section is open here. Remove the brace, or add the line that opens the section.",
  },
  "missing-closing-brace": {
    mark: "line",
    reason: ({ key, sectionLine }) => `The section ${key}, opened on line ${sectionLine}, is never closed.`,
  },
  "path-too-long": {
    mark: "line",
    reason: `A key, including its sections, must be at most ${MAX_KEY_CHARACTERS} characters long.`,
  },
  "empty-key-name": { mark: "line", reason: 'Expected a key before the colon, as in "token: 3000".' },
  "invalid-key-name": {
    mark: "key",
    reason: `A key, including its sections, must have 3 to ${MAX_KEY_CHARACTERS} characters from a-z A-Z 0-9 . _ - / :`,
    suggestion: ({ name }) => {
      const fixed = name.trim().replaceAll(/[^\w./:-]+/g, "_");
      return fixed === name || !/[A-Za-z]/.test(fixed) ? null : fixed;
    },
  },
  "unexpected-section": {
    mark: "line",
    reason: ({ allowed }) =>
      allowed
        ? `This file may contain only ${allowed} sections.`
        : "The enclosing section may contain only keys.",
    suggestion: ({ allowed }) => (allowed ? `${allowed[0]} {` : null),
  },
  "unexpected-key": {
    mark: "key",
    reason: ({ name, allowed = [] }) =>
      `Expected ${allowed.join(" or ")} in this section, but found "${name}".`,
    suggestion: ({ name, allowed = [] }) => (allowed.length === 1 ? allowed[0]! : nearest(name, allowed)),
  },
  "missing-key": {
    mark: "line",
    reason: ({ name, key = "" }) =>
      `The section that ends here must have the key ${name}. ${meaning({ key })}`.trimEnd(),
  },

  "invalid-integer": {
    reason: meaning,
    suggestion: suggestedInteger,
  },
  "invalid-dscp": {
    reason: "ip_dscp must be a number between 0 and 63, or one of cs0 to cs7, af11 to af43 and ef.",
  },
  "invalid-choice": {
    reason: meaning,
    suggestion: ({ value = "", allowed = [] }) => meantChoice(value, allowed),
    recover: removeKey,
  },
  "invalid-port": { reason: meaning, recover: removeKey },
  "invalid-percentage": {
    reason: meaning,
    recover: removeKey,
  },
  "invalid-priority": {
    reason: meaning,
    recover: removeKey,
  },
  "invalid-subsystem": {
    reason: `There can be at most ${MAX_SUBSYSTEMS} subsystems, and a name must be at most ${MAX_SUBSYSTEM_BYTES} characters long.`,
    recover: removeKey,
  },
  "unsupported-version": {
    reason: meaning,
    suggestion: () => "version: 2",
    dependsOn: ["totem.version"],
    recover: (map) => map.setNumber("totem.version", "u32", 2),
  },
  "unknown-account": {
    reason: ({ name, value }) =>
      `This host cannot resolve the ${name === "uid" ? "user" : "group"} "${value}". Check the name with getent, or use a numeric id.`,
  },
  "inaccessible-log-file": {
    reason: "The directory of the log file must exist, and the daemon must be allowed to append to the file.",
    recover: removeKey,
  },
  "inaccessible-state-directory": {
    reason: ({ value }) =>
      `The state directory must exist and be accessible. Run "mkdir -p ${shellPath(`${value}`)}", or set system.state_dir.`,
    recover: removeKey,
  },

  "cipher-without-hash": {
    reason: ({ value }) =>
      `Packets that are encrypted with ${value} must also be authenticated. Set crypto_hash.`,
    suggestion: () => "crypto_hash: sha256",
    dependsOn: ["crypto_hash"],
    recover: disableCrypto,
  },
  "invalid-inline-key": {
    reason: meaning,
    recover: disableCrypto,
  },
  "unusable-key-file": {
    reason: ({ value, min }) =>
      `All nodes need the same key, of at least ${min} bytes, in a file that the daemon can read. ` +
      `Copy it to ${value} from a node that has it. Run "corosync-keygen -k ${shellPath(`${value}`)}" only on the first node of a ` +
      "new cluster: a newly generated key does not match that of any other node.",
    recover: disableCrypto,
  },

  "unresolved-address": {
    reason: ({ name, value, map }) => {
      const version = map.string("totem.ip_version");
      if (version === undefined && parseIpAddress(value ?? "")?.family === "ipv6")
        return `${name} is an IPv6 address, but transport udp uses IPv4 by default. Set ip_version: ipv6.`;
      const condition = version === undefined ? "" : ` with ip_version ${version}`;
      const reason = `${name} must be an IP address or a name that this host can resolve${condition}, but is "${value}".`;
      if (!name.startsWith("ring") || !isHostName(value ?? "")) return reason;
      return `${reason} With knet and udpu, this daemon still starts if the unresolved name belongs to another node that has a nodeid.`;
    },
    recover: removeKey,
  },
  "no-matching-interface": {
    reason: ({ environment }) => `bindnetaddr must match an address of this host: ${addresses(environment)}.`,
  },
  "no-links": {
    reason: "No node has an address, and there is no interface section. Add ring0_addr to each node.",
    dependsOn: NODELIST,
  },
  "local-node-not-found": {
    reason: (context) =>
      `No name or ring0_addr in the nodelist matches this host, which is called ${context.environment.hostName} ` +
      `and has the addresses ${addresses(context.environment)}. The nodes have ${relatedLines(context)}.`,
    dependsOn: NODELIST,
  },
  "missing-node-id": {
    mark: "line",
    reason: "This node needs a nodeid. Only udp and udpu can derive one, and only from an IPv4 address.",
    suggestion: ({ map }) => `nodeid: ${freeNodeId(map)}`,
    dependsOn: NODELIST,
    recover: assignNodeId,
  },
  "node-id-too-large": {
    reason: meaning,
    suggestion: ({ map }) => String(freeNodeId(map)),
    recover: assignNodeId,
  },
  "duplicate-node-id": {
    reason: (context) => `nodeid must be unique, but another node has ${relatedLines(context)}.`,
    suggestion: ({ map }) => String(freeNodeId(map)),
    recover: assignNodeId,
  },
  "missing-node-name": {
    mark: "line",
    reason: (context) =>
      `With several links, every node needs a name. Add one to the nodes with ${relatedLines(context)}.`,
    dependsOn: NODELIST,
  },
  "too-many-nodes": { reason: ({ max }) => `A cluster can have at most ${max} nodes.` },
  "too-many-links": {
    reason:
      "knet replaces the redundant rings of Corosync 2. Set transport: knet, and give each node a name, a nodeid and its addresses in the nodelist. Nodes with different transports cannot form a ring, so stop the cluster for this change.",
  },
  "link-number-too-large": {
    mark: "line",
    reason:
      "The link number is the N of ringN_addr in a node section, or the value of linknumber in an interface section.",
    recover: (map, { relatedKeys = [] }) => {
      for (const key of relatedKeys) map.delete(key);
    },
  },
  "missing-link-address": {
    mark: "line",
    reason: (context) =>
      "Every node needs an address on every link, including a link that only an interface section names. " +
      `The nodes have ${relatedLines(context)}.`,
    dependsOn: NODELIST,
  },
  "mixed-address-families": {
    reason: (context) =>
      `The addresses of a link must be all IPv4 or all IPv6. The link has ${relatedLines(context)}.`,
  },
  "missing-multicast-address": {
    reason:
      "Transport udp needs mcastaddr in the interface section, or totem.cluster_name to derive it from.",
    dependsOn: ["mcastaddr", "cluster_name"],
  },
  "invalid-multicast-address": {
    reason: ({ value }) =>
      `mcastaddr must be between 224.0.0.0 and 239.255.255.255, but is ${value}. Within a site, use 239.192.0.0/14.`,
    recover: removeKey,
  },
  "unsupported-by-transport": {
    mark: "line",
    reason: ({ name, allowed }) => `${name} can be set only with transport ${allowed}. Remove the line.`,
    recover: removeKey,
  },

  "timeout-too-short": {
    reason: (context) =>
      context.shownKey === context.key
        ? meaning(context)
        : `${context.name} is derived from ${context.shownKey}.`,
    recover: removeKey,
  },
  "consensus-below-join": {
    reason: meaning,
    recover: removeKey,
  },
  "retransmit-interval-too-short": {
    reason: ({ value, min }) =>
      `token / (token_retransmits_before_loss_const + 0.2) must be at least ${min} ms, but is ${value} ms.`,
    recover: removeKey,
  },
};

/** The reason for an error whose message already has the value and its limits: the catalogue's description, or "". */
function meaning({ key = "" }: ConfigErrorDetails): string {
  const entry = catalogueKey(filePath(key));
  if (entry === undefined) return "";
  const fallback = entry.fallback === null ? "" : ` Default: ${entry.fallback}.`;
  return `Meaning: ${entry.meaning}.${fallback}`;
}

/** Suggests the number that was meant, if it is accepted. The nearest limit would be valid, but can break a cluster. */
function suggestedInteger({ key = "", value = "", min = 0, max = 0 }: ErrorContext): string | null {
  const unit = /(milli)?seconds/.exec(catalogueKey(filePath(key))?.meaning ?? "")?.[0];
  const number = meantInteger(beforeComment(value) ?? value, unit);
  const accepted = { min, max, ...ACCEPTED_RANGES[filePath(key)] };
  return number !== null && number >= accepted.min && number <= accepted.max ? String(number) : null;
}

function addresses({ interfaces }: ConfigEnvironment): string {
  return interfaces.map(({ address }) => address.text).join(", ") || "none";
}

/** Lists the names, values and line numbers of the related keys, in file order. A long list is truncated. */
function relatedLines({ map, environment, relatedKeys = [] }: ErrorContext): string {
  const keys = relatedKeys.flatMap((key) => {
    const position = map.position(key);
    return position === undefined ? [] : [{ key, line: position.line }];
  });
  keys.sort((a, b) => a.line - b.line);
  const resolution = (key: string) => {
    const text = map.string(key) ?? "";
    if (!key.endsWith("_addr") || !isHostName(text)) return "";
    const found = environment.resolve(text).map((one) => one.text);
    return found.length === 0 ? "" : `, resolves to ${found.join(" and ")}`;
  };
  const listed = keys.slice(0, MAX_LISTED_KEYS).map(({ key, line }) => {
    const value = map.string(key) ?? map.number(key, "u32");
    return `${keyName(key)} ${value} (line ${line}${resolution(key)})`;
  });
  if (keys.length > listed.length) listed.push(`${keys.length - listed.length} more`);
  return listed.join(", ") || "none";
}

/** Returns a low node id that is not in the nodelist. It also skips numbers of votes, which does no harm. */
function freeNodeId(map: ReadonlyConfigMap): number {
  const taken = new Set(map.keysUnder("nodelist.node.").map((key) => map.number(key, "u32")));
  let nodeId = 1;
  while (taken.has(nodeId)) nodeId++;
  return nodeId;
}

function removeKey(map: ConfigMap, { shownKey }: ErrorContext): void {
  if (shownKey !== undefined) map.delete(shownKey);
}

/** A node id is replaced rather than removed, because a missing one would be a new error. */
function assignNodeId(map: ConfigMap, { key }: ErrorContext): void {
  if (key !== undefined) map.setNumber(key, "u32", freeNodeId(map));
}

function disableCrypto(map: ConfigMap): void {
  map.setString("totem.crypto_cipher", "none");
  map.setString("totem.crypto_hash", "none");
}
