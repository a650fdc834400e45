import { nodeKey } from "@corosync/icmap";
import type { ConfigError } from "../../config-error.ts";
import type { ReadonlyConfigMap } from "../../config-map.ts";
import { automaticNodeId } from "../addresses/automatic-node-id.ts";
import { isHostName, resolveAddress } from "../addresses/name-resolution.ts";
import { nodePositions, type RingAddress, ringAddresses } from "../node-keys.ts";
import { type Link, type LinkMember, MAX_MEMBERS, NO_NODE_ID, type TotemDraft } from "./totem-draft.ts";
import { totemError } from "./totem-errors.ts";

/** Node ids that knet can carry are below this (KNET_MAX_HOST). */
const KNET_NODE_ID_END = 65536;

/**
 * Takes the nodes of the nodelist: this node's id, the members of every link, and node ids that udp
 * and udpu derive (spec config 3.4 "nodes", 3.5).
 * @param localPosition this node's position in the list, or null when it is not in it
 * @throws ConfigError of step "totem"
 */
export function readNodelist(draft: TotemDraft, localPosition: number | null): void {
  if (localPosition !== null) readLocalNodeId(draft, localPosition);
  // The nodelist replaces what member sections have listed.
  for (const link of draft.links) link.members = [];
  // The addresses are listed first. Reading a node can add its id to the map, which then has to sort its keys again.
  const nodes = nodePositions(draft.map).map((position) => ({
    position,
    addresses: [...ringAddresses(draft.map, position)],
  }));
  for (const { position, addresses } of nodes)
    readNode(draft, position, addresses, position === localPosition);
  if (localPosition !== null) readLocalAddresses(draft, localPosition);
}

function configuredNodeId(map: ReadonlyConfigMap, position: number): number {
  return map.number(nodeKey(position, "nodeid"), "u32") ?? NO_NODE_ID;
}

function readLocalNodeId(draft: TotemDraft, position: number): void {
  const { map, environment, transport } = draft;
  draft.nodeId = configuredNodeId(map, position);
  if (draft.nodeId !== NO_NODE_ID) return;
  if (transport === "knet")
    throw missingNodeId(position, "This node has no nodeid, which knet needs. Add one in the nodelist");
  // If bindnetaddr is set and the node has no address, C uses the node's name as its address.
  let address = map.string(nodeKey(position, "ring0_addr"));
  if (map.string("totem.interface.0.bindnetaddr") !== undefined)
    address ??= map.string(nodeKey(position, "name"));
  const nodeId = automaticNodeId(address, map, environment);
  if (nodeId === null) throw missingNodeId(position, "This node has no nodeid, which IPv6 needs. Add one");
  draft.nodeId = nodeId;
}

function readNode(
  draft: TotemDraft,
  position: number,
  addresses: readonly RingAddress[],
  isLocal: boolean,
): void {
  const { map, transport, ipVersion, environment } = draft;
  // Only a node with a configured id may change its address: an id derived from the address would change with it.
  const hasOwnId = configuredNodeId(map, position) !== NO_NODE_ID;
  const mayMove = hasOwnId && !isLocal && transport !== "udp";
  for (const { key, linkNumber, address } of addresses) {
    const link = draft.link(linkNumber);
    const nodeId = memberNodeId(draft, position, address);
    const isNamed = mayMove && isHostName(address);
    const resolved =
      isNamed && draft.allowUnresolved
        ? resolveAddress(address, ipVersion, environment)
        : draft.resolve(key, "node");
    addMember(link, { nodeId, position, address: resolved, ...(isNamed && { hostName: address }) });
  }
}

/** Returns the id of a node. One that is derived from the node's address is also written into the map, as in C. */
function memberNodeId(
  { map, environment, transport }: TotemDraft,
  position: number,
  address: string,
): number {
  const key = nodeKey(position, "nodeid");
  const configured = configuredNodeId(map, position);
  if (transport === "knet") {
    if (configured === NO_NODE_ID) {
      throw missingNodeId(
        position,
        `The node with address ${address} has no nodeid, which knet needs. Add one in the nodelist`,
      );
    }
    if (configured >= KNET_NODE_ID_END) {
      throw totemError(
        "node-id-too-large",
        `With knet, the nodeid of ${address} must be below ${KNET_NODE_ID_END}, but is ${configured}`,
        { key, value: String(configured), min: 1, max: KNET_NODE_ID_END - 1 },
      );
    }
    return configured;
  }
  const first = map.string(nodeKey(position, "ring0_addr"));
  if (configured !== NO_NODE_ID || first === undefined) return configured;
  const nodeId = automaticNodeId(first, map, environment);
  if (nodeId === null) {
    throw missingNodeId(
      position,
      `The node with address ${address} has no nodeid, which IPv6 needs. Add one in the nodelist`,
    );
  }
  map.setNumber(key, "u32", nodeId);
  return nodeId;
}

function missingNodeId(position: number, message: string): ConfigError {
  return totemError("missing-node-id", message, {
    key: nodeKey(position, "nodeid"),
    relatedKeys: [nodeKey(position, "ring0_addr"), nodeKey(position, "name")],
  });
}

function addMember(link: Link, member: LinkMember): void {
  if (link.members.length === MAX_MEMBERS) {
    throw totemError("too-many-nodes", `Link ${link.linkNumber} has more than ${MAX_MEMBERS} nodes`, {
      max: MAX_MEMBERS,
    });
  }
  link.members.push(member);
  link.configured = true;
}

function readLocalAddresses(
  { map, configuredLinks, ipVersion, environment }: TotemDraft,
  position: number,
): void {
  for (const link of configuredLinks) {
    const text = map.string(nodeKey(position, `ring${link.linkNumber}_addr`));
    const address = text === undefined ? null : resolveAddress(text, ipVersion, environment);
    if (address === null) continue;
    link.localAddress = address;
    link.fillDefaults();
  }
}
