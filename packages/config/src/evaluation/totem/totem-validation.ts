import { nodeKey } from "@corosync/icmap";
import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import {
  ConfigError,
  type ConfigErrorCode,
  type ConfigErrorDetails,
  invalidChoice,
} from "../../config-error.ts";
import { type ReadonlyConfigMap, valueText } from "../../config-map.ts";
import { valueFlaw } from "../../hidden-character.ts";
import { localNodeCandidates } from "../addresses/local-node.ts";
import { nodePositions, ringKeys } from "../node-keys.ts";
import { isMulticastAddress } from "./interface-links.ts";
import { timerError } from "./timer-limits.ts";
import { LINK_MODES, type Link, NO_NODE_ID, type TotemDraft, UNSET } from "./totem-draft.ts";
import { validationError } from "./totem-errors.ts";
import type { TotemTimers } from "./totem-timers.ts";

const MAX_PORT = 0xffff;

/**
 * Checks totem's configuration in the order of the C daemon (spec config 3.8), except that udp and
 * udpu may be encrypted, and that the number of links comes first.
 * @throws ConfigError of step "validation": the first check that fails
 */
export function validateTotem(draft: TotemDraft, totem: TotemTimers): void {
  const { map, configuredLinks, withoutNodelist } = draft;
  validateLinkCount(draft);
  const [firstLink] = configuredLinks;
  if (firstLink === undefined)
    throw validationError("no-links", "No link is configured. Give each node a ring0_addr");
  if (!withoutNodelist && map.number("nodelist.local_node_pos", "u32") === undefined) {
    throw localNodeNotFound(map);
  }
  for (const link of configuredLinks) validateLink(draft, link);
  if (map.number("totem.version", "u32") !== 2) {
    throw validationError(
      "unsupported-version",
      `totem.version must be 2, but is ${valueText(map, "totem.version") ?? "not set"}`,
      about(map, "totem.version"),
    );
  }
  const error = timerError(map, totem);
  if (error !== null) throw error;
  if (configuredLinks.length > 1) validateNodesOnLinks(map, configuredLinks, firstLink.members.length);
  for (const link of configuredLinks) validateFamilies(map, link);
  validateNodeIds(map);
  validateLinkMode(map);
}

function localNodeNotFound(map: ReadonlyConfigMap): ConfigError {
  const candidates = localNodeCandidates(map);
  const flawed = candidates.find(({ text }) => valueFlaw(text) !== null);
  const cause = flawed === undefined ? "" : `. The value of ${flawed.key} ${valueFlaw(flawed.text)}`;
  const relatedKeys = candidates.map(({ key }) => key);
  return validationError("local-node-not-found", `This host is not in the nodelist${cause}`, { relatedKeys });
}

function validateLinkMode(map: ReadonlyConfigMap): void {
  const mode = map.string("totem.link_mode") ?? TOTEM_DEFAULTS.link_mode;
  if (!LINK_MODES.includes(mode)) {
    const message = invalidChoice("link_mode", mode, LINK_MODES);
    throw validationError("invalid-choice", message, {
      key: "totem.link_mode",
      value: mode,
      allowed: LINK_MODES,
    });
  }
}

/** C checks this last, and so first asks for changes, such as node names, that cannot make the file work. */
function validateLinkCount({ map, configuredLinks, transport }: TotemDraft): void {
  const [, second] = configuredLinks;
  if (transport === "knet" || second === undefined) return;
  const { length } = configuredLinks;
  const message = `Transport ${transport} supports one link, but the file has ${length}. Several links need transport knet`;
  throw validationError("too-many-links", message, {
    relatedKeys: ringKeys(map, second.linkNumber),
    value: String(length),
    max: 1,
  });
}

/** The details for a key with its value, if it has one. */
function about(map: ReadonlyConfigMap, key: string): ConfigErrorDetails {
  const value = valueText(map, key);
  return value === undefined ? { key } : { key, value };
}

function validateLink({ map, transport, nodeId, broadcast }: TotemDraft, link: Link): void {
  const { linkNumber, multicastAddress, bindAddress } = link;
  const key = (name: string) => `totem.interface.${linkNumber}.${name}`;
  const error = (code: ConfigErrorCode, text: string, name: string, more: ConfigErrorDetails = {}) =>
    validationError(code, `Link ${linkNumber}: ${text}`, { ...about(map, key(name)), ...more });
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
    throw validationError(
      "missing-node-id",
      `This node has no nodeid, which IPv6 needs on link ${linkNumber}`,
    );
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

/** With several links, every node needs a name, and an address on each link. */
function validateNodesOnLinks(map: ReadonlyConfigMap, links: readonly Link[], nodeCount: number): void {
  const positions = Array.from({ length: nodeCount }, (_, position) => position);
  const nameless = positions.filter((position) => map.string(nodeKey(position, "name")) === undefined);
  if (nameless[0] !== undefined) {
    const message = "A node has no name, which it needs in a cluster with several links";
    const relatedKeys = nameless.map((position) => nodeKey(position, "ring0_addr"));
    throw validationError("missing-node-name", message, { key: nodeKey(nameless[0], "name"), relatedKeys });
  }
  if (links.some(({ members }) => members.length !== nodeCount)) {
    throw validationError("missing-link-address", "A node lacks an address on one of the links", {
      key: oddLinkKey(map, links),
      relatedKeys: ringKeys(map),
    });
  }
}

function validateFamilies(map: ReadonlyConfigMap, { linkNumber, members }: Link): void {
  const resolved = members.flatMap(({ position, address }) =>
    address === null ? [] : { position, address },
  );
  const first = resolved[0]?.address;
  const other = resolved.find(({ address }) => address.family !== first?.family);
  if (first === undefined || other === undefined) return;
  const message = `Link ${linkNumber} mixes IPv4 and IPv6: ${other.address.text} and ${first.text}. Use one family on a link`;
  throw validationError("mixed-address-families", message, {
    key: nodeKey(other.position, `ring${linkNumber}_addr`),
    value: other.address.text,
    relatedKeys: ringKeys(map, linkNumber),
  });
}

/** Returns a key of a node that lacks a link. If most nodes lack it, returns a key that adds the link instead. */
function oddLinkKey(map: ReadonlyConfigMap, links: readonly Link[]): string {
  const smallest = links.reduce((a, b) => (b.members.length < a.members.length ? b : a));
  const { linkNumber, members } = smallest;
  const onLink = new Set(members.map(({ position }) => position));
  const lacking = nodePositions(map).filter((position) => !onLink.has(position));
  const adding = [...ringKeys(map, linkNumber), ...map.keysUnder(`totem.interface.${linkNumber}.`)];
  const mostLackIt = lacking.length > members.length;
  const keys = mostLackIt ? adding : map.keysUnder(`nodelist.node.${lacking[0]}.`);
  return keys[0] ?? "";
}

/**
 * Rejects duplicate node ids. C reports the last duplicate that it finds, and misses some where the string order of
 * the nodes differs from their numeric order. We miss none.
 */
function validateNodeIds(map: ReadonlyConfigMap): void {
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
    `Two nodes have nodeid ${duplicate.value}. Give each node a unique nodeid`,
    duplicate,
  );
}
