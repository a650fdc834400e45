import { NODE_SECTION } from "@corosync/icmap/internal";
import { checkArgument, checkOptions, expecting, STRING, STRINGS } from "@corosync/support";
import { QUORUM_DEFAULTS } from "@corosync/support/defaults";
import { INTEGER_RANGES } from "../catalogue/catalogue-key.ts";
import { ringAddresses } from "../evaluation/node-keys.ts";
import { type ParsedText, parseConfig, parseText } from "../parser/parse-config.ts";
import { adaptQuorum } from "./adapt-quorum.ts";
import { ConfigEditError } from "./config-edit-error.ts";
import { HIGHEST_NODE_ID, highestNodeId, withHighestNodeId } from "./highest-node-id.ts";
import { indentOf, indentWithin, lineAt, spliced } from "./lines.ts";
import { findNode, type ListedNode, nodeNames, nodesOf, positionsOf } from "./listed-nodes.ts";
import { setValue, withKey } from "./set-value.ts";

// Edits of the text of corosync.conf. They keep comments, order and indentation, and change only the lines concerned.
// All of them throw the ConfigError of `parseConfig` for malformed text.

/** The name and addresses of a node that `addNode` adds to the nodelist. */
export interface NewNode {
  readonly name: string;
  /** The node's address on each link of the cluster, in the order of the link numbers. */
  readonly addresses: readonly string[];
  /** The node's id. The default is an id that the cluster has never used. */
  readonly nodeId?: number | undefined;
}

const NODE_ID = expecting("an integer", Number.isInteger);

/** Names and addresses may come from another host, and must not be able to add lines or sections. */
const PLAIN_VALUE = /^[\w.:%-]{1,253}$/;

/**
 * Returns the text of a corosync.conf with a node appended to the nodelist. By default, the new node's id is 1 more
 * than the highest id that has been used. `nodelist.highest_nodeid` records that id, so a removed node's id is not reused.
 *
 * The edit also increments `config_version`, and adapts `two_node`, `expected_votes` and the votes of a quorum device
 * that uses the `lms` algorithm.
 * @throws ConfigEditError if the name, the id or an address is malformed or already in use, or if the node does not
 *   have exactly one address for each link
 */
export function addNode(text: string, node: NewNode): string {
  checkOptions(node, { name: STRING, addresses: STRINGS, nodeId: NODE_ID }, ["name", "addresses"]);
  const { keys, sections } = parseText(text);
  const nodes = nodesOf(keys);
  const last = sections.findLast(({ path }) => path === NODE_SECTION);
  if (last === undefined) throw new ConfigEditError("invalid", "corosync.conf has no nodelist.");
  const highest = highestNodeId(keys);
  const nodeId = node.nodeId ?? highest + 1;
  const links = Array.from(ringAddresses(keys, positionsOf(keys).at(-1) ?? 0), (one) => one.linkNumber);
  checkNewNode(node, nodes, links.length);
  checkNodeId(nodeId, nodes);
  const outer = indentOf(lineAt(text, last.start));
  const inner = indentWithin(text, last);
  const isSpaced = nodes.length > 1 && lineAt(text, last.start - 1).trim() === "";
  const added = [
    ...(isSpaced ? [""] : []),
    `${outer}node {`,
    `${inner}name: ${node.name}`,
    `${inner}nodeid: ${nodeId}`,
    ...links.map((link, index) => `${inner}ring${link}_addr: ${node.addresses[index]}`),
    `${outer}}`,
  ];
  const { votes } = QUORUM_DEFAULTS;
  const wanted = [...nodes, { name: node.name, nodeId, addresses: node.addresses, votes }];
  const edited = afterNodelistChange(spliced(text, last.end + 1, 0, added), wanted, votes);
  // The id is recorded at once, so that it is known even if the node is later removed by hand.
  return withKey(edited, HIGHEST_NODE_ID, Math.max(highest, nodeId)).text;
}

/**
 * Returns the text of a corosync.conf with a node removed from the nodelist.
 *
 * The edit also increments `config_version` and adapts the same quorum keys as `addNode`. It removes the node's id from
 * `auto_tie_breaker_node` and from the quorum device's `tie_breaker`. If such a key then names no node, the key is
 * removed, so that the lowest node id breaks ties. If the node has the highest id, `nodelist.highest_nodeid` keeps that id.
 * @param name the node's name, one of its addresses, or its id
 * @throws ConfigEditError if there is no such node, or if it is the only node of the cluster
 */
export function removeNode(text: string, name: string): string {
  checkArgument("name", name, STRING);
  const { keys, sections } = parseText(text);
  const nodes = nodesOf(keys);
  const node = findNode(nodes, name);
  if (node === undefined)
    throw new ConfigEditError(
      "invalid",
      `The cluster has no node ${name}. Its nodes are: ${nodeNames(text)}.`,
    );
  if (nodes.length === 1)
    throw new ConfigEditError("invalid", `${name} is the last node of the cluster. Stop its daemon instead.`);
  const position = positionsOf(keys)[nodes.indexOf(node)];
  const section = sections.findLast(({ prefix }) => prefix === `${NODE_SECTION}.${position}`);
  if (section === undefined) throw new ConfigEditError("invalid", `${name} has no node section.`);
  const start = lineAt(text, section.start - 1).trim() === "" ? section.start - 1 : section.start;
  const wanted = nodes.filter((other) => other !== node);
  let edited = afterNodelistChange(spliced(text, start, section.end + 1 - start), wanted, -node.votes);
  for (const key of ["quorum.auto_tie_breaker_node", "quorum.device.net.tie_breaker"]) {
    const tieBreakers = keys.string(key)?.split(/\s+/) ?? [];
    const remaining = tieBreakers.filter((id) => Number.parseInt(id, 10) !== node.nodeId);
    if (remaining.length < tieBreakers.length) edited = withKey(edited, key, remaining.join(" ") || null);
  }
  return withHighestNodeId(edited, highestNodeId(keys)).text;
}

/** Returns `totem.config_version`, or 0 if the file has none. */
export function configVersion(text: string): bigint {
  return parseConfig(text).u64("totem.config_version") ?? 0n;
}

/** Sets `totem.config_version`. The value 0 removes it. */
export function withConfigVersion(text: string, version: bigint): string {
  return setValue(text, "totem.config_version", version === 0n ? null : version);
}

function checkNodeId(nodeId: number, nodes: readonly ListedNode[]): void {
  const { max } = INTEGER_RANGES.u32;
  if (nodeId < 1 || nodeId > max)
    throw new ConfigEditError("invalid", `${nodeId} is not a valid node id. Choose an id from 1 to ${max}.`);
  const owner = nodes.find((one) => one.nodeId === nodeId);
  if (owner === undefined) return;
  const name = owner.name ?? owner.addresses[0];
  throw new ConfigEditError("invalid", `The node id ${nodeId} already belongs to node ${name}.`);
}

function checkNewNode(node: NewNode, nodes: readonly ListedNode[], linkCount: number): void {
  const refuse = (reason: string) => new ConfigEditError("invalid", reason);
  const malformed = [node.name, ...node.addresses].find((value) => !PLAIN_VALUE.test(value));
  if (malformed !== undefined) throw refuse(`${JSON.stringify(malformed)} is not a valid name or address.`);
  if (node.addresses.length !== linkCount) {
    const given = node.addresses.length;
    throw refuse(
      `A node needs one address for each link: expected ${linkCount}, but ${node.name} has ${given}.`,
    );
  }
  for (const other of nodes) {
    const address = node.addresses.find((one) => other.addresses.includes(one));
    const owner = other.name ?? other.addresses[0];
    if (other.name === node.name)
      throw new ConfigEditError(
        "name-taken",
        `The cluster already has a node named ${node.name}, at ${other.addresses.join(", ")}.`,
      );
    if (address !== undefined) throw refuse(`The address ${address} already belongs to node ${owner}.`);
  }
}

/**
 * Checks that an edited text has exactly the wanted nodes, raises its version, and adapts its quorum section.
 * @param addedVotes the votes that the nodelist has gained; negative if it has lost some
 */
function afterNodelistChange(text: string, wanted: readonly ListedNode[], addedVotes: number): ParsedText {
  const file = parseText(text);
  if (JSON.stringify(nodesOf(file.keys)) !== JSON.stringify(wanted))
    throw new ConfigEditError("invalid", "The edit would change other nodes. Put all nodes in one nodelist.");
  const nodeVotes = wanted.map(({ votes }) => votes);
  const version = (file.keys.u64("totem.config_version") ?? 0n) + 1n;
  return adaptQuorum(withKey(file, "totem.config_version", version), nodeVotes, addedVotes);
}
