import { nodeKey } from "@corosync/icmap";
import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import {
  ConfigError,
  type ConfigErrorCode,
  type ConfigErrorDetails,
  invalidChoice,
  PARSE_ERROR_PREFIX,
} from "../../config-error.ts";
import { ConfigMap, type ReadonlyConfigMap, valueText } from "../../config-map.ts";
import { nodeKeys, nodePositions, ringKeys } from "../node-keys.ts";
import { isMulticastAddress } from "./interface-links.ts";
import { LINK_MODES, type Link, NO_NODE_ID, type TotemDraft, UNSET } from "./totem-draft.ts";
import { NO_FAILURE_TIMEOUT, readTotemTimers, type TotemTimers } from "./totem-timers.ts";

const MAX_PORT = 0xffff;
const MIN_TIMEOUT_MS = 30;
const MIN_HOLD_MS = 14;
const MIN_FAILURE_TIMEOUT_MS = 200;

/**
 * Checks totem's configuration in the order of the C daemon (spec config 3.8), except that udp and
 * udpu may be encrypted, and that the number of links comes first.
 * @throws ConfigError of step "validation": the first check that fails
 */
export function validateTotem(draft: TotemDraft, totem: TotemTimers): void {
  const { map, configuredLinks, withoutNodelist } = draft;
  validateLinkCount(draft);
  if (configuredLinks.length === 0)
    throw invalid("no-links", "No link is configured. Give each node a ring0_addr");
  if (!withoutNodelist && map.number("nodelist.local_node_pos", "u32") === undefined) {
    const relatedKeys = [...nodeKeys(map)]
      .filter(({ name }) => name === "name" || name === "ring0_addr")
      .map(({ key }) => key);
    throw invalid("local-node-not-found", "This host is not in the nodelist", { relatedKeys });
  }
  for (const link of configuredLinks) validateLink(draft, link);
  if (map.number("totem.version", "u32") !== 2) {
    throw invalid(
      "unsupported-version",
      `totem.version must be 2, but is ${valueText(map, "totem.version") ?? "not set"}`,
      about(map, "totem.version"),
    );
  }
  const error = timerError(map, totem);
  if (error !== null) throw error;
  validateMembers(map, configuredLinks);
  validateNodeIds(map);
  const mode = map.string("totem.link_mode") ?? TOTEM_DEFAULTS.link_mode;
  if (!LINK_MODES.includes(mode)) {
    const message = invalidChoice("link_mode", mode, LINK_MODES);
    throw invalid("invalid-choice", message, { key: "totem.link_mode", value: mode, allowed: LINK_MODES });
  }
}

/** C checks this last, and so first asks for changes, such as node names, that cannot make the file work. */
function validateLinkCount({ map, configuredLinks, transport }: TotemDraft): void {
  const [, second] = configuredLinks;
  if (transport === "knet" || second === undefined) return;
  const { length } = configuredLinks;
  const message = `Transport ${transport} supports one link, but the file has ${length}. Several links need transport knet`;
  throw invalid("too-many-links", message, {
    relatedKeys: ringKeys(map, second.linkNumber),
    value: String(length),
    max: 1,
  });
}

function invalid(code: ConfigErrorCode, summary: string, details: ConfigErrorDetails = {}): ConfigError {
  return new ConfigError("validation", code, summary, details, PARSE_ERROR_PREFIX);
}

/** The details for a key with its value, if it has one. */
function about(map: ConfigMap, key: string): ConfigErrorDetails {
  const value = valueText(map, key);
  return value === undefined ? { key } : { key, value };
}

function validateLink({ map, transport, nodeId, broadcast }: TotemDraft, link: Link): void {
  const { linkNumber, multicastAddress, bindAddress } = link;
  const key = (name: string) => `totem.interface.${linkNumber}.${name}`;
  const error = (code: ConfigErrorCode, text: string, name: string, more: ConfigErrorDetails = {}) =>
    invalid(code, `Link ${linkNumber}: ${text}`, { ...about(map, key(name)), ...more });
  if (transport === "udp" && multicastAddress === null) {
    throw error("missing-multicast-address", "transport udp needs mcastaddr or cluster_name", "mcastaddr");
  }
  if (link.port === UNSET) {
    throw error("invalid-port", `mcastport must be between 1 and ${MAX_PORT}, but is 0`, "mcastport", {
      value: "0",
      min: 1,
      max: MAX_PORT,
    });
  }
  if (transport !== "udp" && link.ttl !== 1) {
    throw error("unsupported-by-transport", `ttl must be 1 with ${transport}, but is ${link.ttl}`, "ttl", {
      allowed: ["udp"],
    });
  }
  if (transport !== "knet" && link.priority !== 1) {
    const text = `knet_link_priority must be 1 with ${transport}, but is ${link.priority}`;
    throw error("unsupported-by-transport", text, "knet_link_priority", { allowed: ["knet"] });
  }
  if (multicastAddress?.family === "ipv6" && nodeId === NO_NODE_ID) {
    throw invalid("missing-node-id", `This node has no nodeid, which IPv6 needs on link ${linkNumber}`);
  }
  if (transport !== "udp" || broadcast || multicastAddress === null) return;
  if (multicastAddress.family !== bindAddress?.family) {
    const text = `mcastaddr ${multicastAddress.text} and this node's address must both be IPv4, or both IPv6`;
    throw error("mixed-address-families", text, "mcastaddr", {
      relatedKeys: [key("bindnetaddr"), ...ringKeys(map, linkNumber)],
    });
  }
  if (!isMulticastAddress(multicastAddress)) {
    throw error(
      "invalid-multicast-address",
      `mcastaddr must be a multicast group, but is ${multicastAddress.text}`,
      "mcastaddr",
    );
  }
}

/** Checks the limits of the values that may change at run time (spec config 4.2). Returns null if all are valid. */
function timerError(map: ConfigMap, totem: TotemTimers): ConfigError | null {
  const tooShort = (name: string, valueMs: number, min = MIN_TIMEOUT_MS): ConfigError | null => {
    if (valueMs >= min) return null;
    const message = `${name} must be at least ${min} ms, but is ${valueMs} ms`;
    // A timeout that is not configured can be too short only because it is derived from one of these.
    const relatedKeys = ["totem.token_retransmit", "totem.token"];
    return invalid("timeout-too-short", message, {
      key: `totem.${name}`,
      value: String(valueMs),
      relatedKeys,
      min,
    });
  };
  const failureTimeoutError = (valueMs: number): ConfigError | null => {
    if (valueMs === NO_FAILURE_TIMEOUT) return null;
    return tooShort("failure_timeout", valueMs, MIN_FAILURE_TIMEOUT_MS);
  };
  return (
    tooShort("max_network_delay", totem.maxNetworkDelayMs) ??
    tooShort("token", totem.tokenTimeoutMs) ??
    tokenWarningError(totem.tokenWarningPercent) ??
    derivedRetransmitError(map, totem.tokenRetransmitMs) ??
    tooShort("token_retransmit", totem.tokenRetransmitMs) ??
    tooShort("hold", totem.holdMs, MIN_HOLD_MS) ??
    tooShort("join", totem.joinMs) ??
    tooShort("consensus", totem.consensusMs) ??
    consensusError(totem) ??
    tooShort("merge", totem.mergeMs) ??
    tooShort("downcheck", totem.downcheckMs) ??
    failureTimeoutError(totem.failureTimeoutMs)
  );
}

function tokenWarningError(percent: number): ConfigError | null {
  if (percent <= 100) return null;
  const message = `token_warning must be between 0 and 100, but is ${percent}`;
  return invalid("invalid-percentage", message, {
    key: "totem.token_warning",
    value: String(percent),
    min: 0,
    max: 100,
  });
}

function derivedRetransmitError(map: ConfigMap, valueMs: number): ConfigError | null {
  const key = "totem.token_retransmit";
  if (valueMs >= MIN_TIMEOUT_MS || map.number(key, "u32") !== undefined) return null;
  const message = `token and token_retransmits_before_loss_const leave ${valueMs} ms between retransmits, but ${MIN_TIMEOUT_MS} ms are needed`;
  const relatedKeys = ["totem.token_retransmits_before_loss_const", "totem.token"];
  return invalid("retransmit-interval-too-short", message, {
    key,
    value: String(valueMs),
    relatedKeys,
    min: MIN_TIMEOUT_MS,
  });
}

function consensusError({ consensusMs, joinMs }: TotemTimers): ConfigError | null {
  if (consensusMs >= joinMs) return null;
  const message = `consensus must be at least as long as join (${joinMs} ms), but is ${consensusMs} ms`;
  return invalid("consensus-below-join", message, {
    key: "totem.consensus",
    value: String(consensusMs),
    relatedKeys: ["totem.join"],
    min: joinMs,
  });
}

function validateMembers(map: ConfigMap, links: readonly Link[]): void {
  const memberCount = links[0]!.members.length;
  if (links.length > 1) {
    const nodes = Array.from({ length: memberCount }, (_, position) => `nodelist.node.${position}.`);
    const nameless = nodes.filter((node) => map.string(`${node}name`) === undefined);
    if (nameless.length > 0) {
      const message = "A node has no name, which it needs in a cluster with several links";
      const relatedKeys = nameless.map((node) => `${node}ring0_addr`);
      throw invalid("missing-node-name", message, { key: `${nameless[0]}name`, relatedKeys });
    }
    if (links.some(({ members }) => members.length !== memberCount)) {
      throw invalid("missing-link-address", "A node lacks an address on one of the links", {
        key: oddLinkKey(map, links),
        relatedKeys: ringKeys(map),
      });
    }
  }
  for (const { linkNumber, members } of links) {
    const resolved = members.flatMap(({ position, address }) =>
      address === null ? [] : { position, address },
    );
    const first = resolved[0]?.address;
    const other = resolved.find(({ address }) => address.family !== first?.family);
    if (first === undefined || other === undefined) continue;
    const message = `Link ${linkNumber} mixes IPv4 and IPv6: ${other.address.text} and ${first.text}. Use one family on a link`;
    const key = nodeKey(other.position, `ring${linkNumber}_addr`);
    throw invalid("mixed-address-families", message, {
      key,
      value: other.address.text,
      relatedKeys: ringKeys(map, linkNumber),
    });
  }
}

/** Returns a key of a node that lacks a link. If most nodes lack it, returns a key that adds the link instead. */
function oddLinkKey(map: ConfigMap, links: readonly Link[]): string {
  const { linkNumber, members } = links.reduce((a, b) => (b.members.length < a.members.length ? b : a));
  const lacking = nodePositions(map).filter((at) => !members.some(({ position }) => position === at));
  const adding = [...ringKeys(map, linkNumber), ...map.keysUnder(`totem.interface.${linkNumber}.`)];
  return (lacking.length > members.length ? adding : map.keysUnder(`nodelist.node.${lacking[0]}.`))[0] ?? "";
}

/**
 * Rejects duplicate node ids. C reports the last duplicate that it finds, and misses some where the string order of
 * the nodes differs from their numeric order. We miss none.
 */
function validateNodeIds(map: ConfigMap): void {
  const firstKeys = new Map<number, string>();
  let duplicate: ConfigErrorDetails | null = null;
  for (const position of nodePositions(map)) {
    const key = nodeKey(position, "nodeid");
    const nodeId = map.number(key, "u32");
    if (nodeId === undefined) continue;
    const first = firstKeys.get(nodeId);
    if (first === undefined) firstKeys.set(nodeId, key);
    else duplicate = { key, value: String(nodeId), relatedKeys: [first] };
  }
  if (duplicate === null) return;
  throw new ConfigError(
    "validation",
    "duplicate-node-id",
    `Two nodes have nodeid ${duplicate.value}. Give each its own`,
    duplicate,
  );
}

const SECTION = "totem.";

/** The settings of a ring after a key of `totem` has changed while it runs. */
export interface VolatileTotem {
  readonly totem: TotemTimers;
  /** The effective values as keys under `runtime.config.totem.`. */
  readonly published: ReadonlyConfigMap;
  /** The error message if the settings are invalid, or null. */
  readonly fault: string | null;
}

/**
 * Recomputes the values that may change at run time (spec config 7.2). Ping times of knet stay as they are.
 * @param map the keys of `totem` as they are now; others are ignored
 * @param memberCount nodes that have an address on link 0
 */
export function volatileTotem(map: ReadonlyConfigMap, memberCount: number, knet: boolean): VolatileTotem {
  const published = new ConfigMap();
  for (const [key, value] of map) if (key.startsWith(SECTION)) published.set(key, value);
  const totem = readTotemTimers(published, memberCount, knet);
  const error = timerError(published, totem);
  for (const key of published.keysUnder(SECTION)) published.delete(key);
  return { totem, published, fault: error?.message ?? null };
}
