import { stringBytes, textOf } from "@corosync/icmap/internal";
import { invalidChoice } from "../../config-error.ts";
import type { ConfigMap } from "../../config-map.ts";
import { findLocalNode, findLocalNodeOnAnyLink } from "../addresses/local-node.ts";
import type { ConfigEnvironment } from "../environment.ts";
import { nodePositions } from "../node-keys.ts";
import { type CryptoSettings, readCrypto } from "./crypto-settings.ts";
import { bindLinksFromNodelist, readInterfaceLinks } from "./interface-links.ts";
import { readNodelist } from "./nodelist.ts";
import { LINK_MODES, TotemDraft, type TransportName } from "./totem-draft.ts";
import { totemError } from "./totem-errors.ts";
import { readPingTimers, readTotemTimers, type TotemTimers } from "./totem-timers.ts";
import { isWithoutNodelist, readNodeWithoutNodelist, transportOf } from "./without-nodelist.ts";

const MAX_LINK_MODE_BYTES = 63;

/** What has been read about totem, before it is validated. */
export interface TotemReading {
  readonly draft: TotemDraft;
  readonly crypto: CryptoSettings;
  readonly totem: TotemTimers;
}

/**
 * Reads everything that concerns totem, in the order of the C daemon (spec config 3.2 to 3.6), and writes the derived
 * values into the map.
 * @param allowUnresolved whether another node's host name may have no address
 * @throws ConfigError of step "totem"
 */
export function readTotem(
  map: ConfigMap,
  environment: ConfigEnvironment,
  stateDirectory: string,
  allowUnresolved = false,
): TotemReading {
  const draft = newDraft(map, environment, allowUnresolved);
  const crypto = readCrypto(draft, stateDirectory);
  // C refuses a value that overflows its buffer here, and any other invalid one only during validation.
  const linkMode = map.get("totem.link_mode");
  if (linkMode !== undefined && stringBytes(linkMode).length > MAX_LINK_MODE_BYTES) {
    throw totemError("invalid-choice", invalidChoice("link_mode", textOf(linkMode), LINK_MODES), {
      key: "totem.link_mode",
      value: textOf(linkMode),
      allowed: LINK_MODES,
    });
  }
  return { draft, crypto, totem: readRing(draft) };
}

/**
 * Reads the links and the timers again, for a reload (spec config 8, steps 7 to 9). Host names of other nodes need not
 * resolve.
 * @param pingTokenTimeoutMs the token timeout from which knet's ping times are derived; by default the new one
 * @throws ConfigError of step "totem"
 */
export function rereadRing(
  map: ConfigMap,
  environment: ConfigEnvironment,
  pingTokenTimeoutMs?: number,
): Omit<TotemReading, "crypto"> {
  const allowUnresolved = true;
  const draft = newDraft(map, environment, allowUnresolved);
  return { draft, totem: readRing(draft, pingTokenTimeoutMs) };
}

/** Completes the links of the draft, and returns the timers. */
function readRing(draft: TotemDraft, pingTokenTimeoutMs?: number): TotemTimers {
  readNodes(draft);
  const totem = readTotemTimers(draft.map, draft.link(0).members.length, draft.transport === "knet");
  readPingTimers(draft.map, draft.configuredLinks, pingTokenTimeoutMs ?? totem.tokenTimeoutMs);
  if (draft.transport === "knet") publishPorts(draft);
  return totem;
}

/** Shows the port of each link, including a default one, as C does since 3.1.10. */
function publishPorts({ map, configuredLinks }: TotemDraft): void {
  for (const { linkNumber, port } of configuredLinks)
    map.setNumber(`runtime.config.totem.interface.${linkNumber}.mcastport`, "u16", port);
}

function newDraft(map: ConfigMap, environment: ConfigEnvironment, allowUnresolved: boolean): TotemDraft {
  const withoutNodelist = isWithoutNodelist(map);
  const draft = new TotemDraft(map, environment, readTransport(map), withoutNodelist, allowUnresolved);
  if (withoutNodelist) draft.warnings.add("withoutNodelist");
  return draft;
}

function readNodes(draft: TotemDraft): void {
  if (draft.withoutNodelist) {
    readInterfaceLinks(draft);
    readNodeWithoutNodelist(draft);
  } else readListedNodes(draft);
}

function readListedNodes(draft: TotemDraft): void {
  const { map } = draft;
  if (map.number("totem.nodeid", "u32") !== undefined) draft.warnings.add("nodeIdSet");
  const hasListedAddress = map.string("nodelist.node.0.ring0_addr") !== undefined;
  const bindIsConfigured = map.string("totem.interface.0.bindnetaddr") !== undefined;
  // C does not search for this node when only an interface section says what to bind.
  const localPosition = hasListedAddress || !bindIsConfigured ? publishLocalNode(draft) : null;
  if (bindIsConfigured && hasListedAddress) draft.warnings.add("bindnetaddrIgnored");
  if (localPosition !== null) bindLinksFromNodelist(map, localPosition);
  readInterfaceLinks(draft);
  if (hasListedAddress || map.string("nodelist.node.0.name") !== undefined) {
    // If the search was skipped above, it is made now, when it can no longer override bindnetaddr.
    readNodelist(draft, localPosition ?? publishLocalNode(draft));
  }
}

function readTransport(map: ConfigMap): TransportName {
  const word = transportOf(map);
  if (word === "udpu" || word === "udp" || word === "knet") return word;
  const allowed = ["knet", "udpu", "udp"];
  throw totemError("invalid-choice", invalidChoice("transport", word, allowed), {
    key: "totem.transport",
    value: word,
    allowed,
  });
}

/**
 * Finds this node and writes its position into the map. If it is not listed, we continue with the last node, as C does,
 * so errors in that node are reported before validation notices that this one is missing.
 */
function publishLocalNode({ map, environment, allowUnresolved }: TotemDraft): number | null {
  const position = environment.isFirstNode
    ? (nodePositions(map)[0] ?? null)
    : (findLocalNode(map, environment) ??
      (allowUnresolved ? findLocalNodeOnAnyLink(map, environment) : null));
  if (position === null) return nodePositions(map).at(-1) ?? null;
  map.setNumber("nodelist.local_node_pos", "u32", position);
  return position;
}
