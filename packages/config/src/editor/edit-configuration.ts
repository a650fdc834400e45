import { NODE_SECTION } from "@corosync/icmap/internal";
import { checkArgument, checkOptions, STRING, STRINGS } from "@corosync/support";
import { ConfigEditError } from "./config-edit-error.ts";
import { Outline, type Section } from "./outline.ts";

// Edits of the text of corosync.conf. They keep comments, order and indentation, and change only the lines concerned.

/** A node to add. */
export interface NewNode {
  readonly name: string;
  /** The node's address on each link of the cluster, in the order of the link numbers. */
  readonly addresses: readonly string[];
}

/** A `node` section of the nodelist. */
export interface ListedNode {
  readonly name: string | null;
  /** Null if the section has none, which udp and udpu allow. */
  readonly nodeId: number | null;
  /** The addresses in the order of their link numbers. */
  readonly addresses: readonly string[];
  readonly votes: number;
}

/** Names and addresses may come from another host, and must not be able to add lines or sections. */
const PLAIN_VALUE = /^[\w.:%-]{1,253}$/;
const RING_ADDRESS = /^ring(\d+)_addr$/;

/** Returns the nodes of the nodelist, in the order of the file. */
export function listNodes(text: string): readonly ListedNode[] {
  return new Outline(text).sections(NODE_SECTION).map(nodeOf);
}

/** Returns the names of the nodes, for a message. */
export function nodeNames(text: string): string {
  return listNodes(text)
    .map((node) => node.name ?? node.addresses[0])
    .join(", ");
}

/** Whether the nodelist has a node with this name, address or id. */
export function hasNode(text: string, name: string): boolean {
  return nodeSection(new Outline(text), name) !== undefined;
}

/**
 * Appends a node with the next id to the nodelist, raises `config_version`, and adapts `two_node` and `expected_votes`.
 * @throws ConfigEditError if the name or an address is taken or malformed, or the number of links differs
 */
export function addNode(text: string, node: NewNode): string {
  checkOptions(node, { name: STRING, addresses: STRINGS }, ["name", "addresses"]);
  const file = new Outline(text);
  const sections = file.sections(NODE_SECTION);
  const last = sections.at(-1);
  if (last === undefined) throw new ConfigEditError("invalid", "corosync.conf has no nodelist.");
  const nodes = sections.map(nodeOf);
  const nodeId = Math.max(0, ...nodes.map((one) => one.nodeId ?? 0)) + 1;
  const links = linkNumbers(last);
  checkNewNode(node, nodes, links.length);
  const outer = file.indentOf(last.start);
  const inner = file.indentWithin(last);
  const isSpaced = sections.length > 1 && file.lines[last.start - 1]?.trim() === "";
  const added = [
    ...(isSpaced ? [""] : []),
    `${outer}node {`,
    `${inner}name: ${node.name}`,
    `${inner}nodeid: ${nodeId}`,
    ...links.map((link, index) => `${inner}ring${link}_addr: ${node.addresses[index]}`),
    `${outer}}`,
  ];
  return afterNodelistChange(file.spliced(last.end + 1, 0, added), 1);
}

/**
 * Removes a node from the nodelist, raises `config_version`, and adapts `two_node` and `expected_votes`.
 * @param name the node's name, one of its addresses, or its id
 * @throws ConfigEditError if there is no such node, or it is the last one
 */
export function removeNode(text: string, name: string): string {
  checkArgument("name", name, STRING);
  const file = new Outline(text);
  const section = nodeSection(file, name);
  if (section === undefined)
    throw new ConfigEditError(
      "invalid",
      `The cluster has no node ${name}. Its nodes are: ${nodeNames(text)}.`,
    );
  if (file.sections(NODE_SECTION).length === 1)
    throw new ConfigEditError("invalid", `${name} is the last node of the cluster. Stop its daemon instead.`);
  const start = file.lines[section.start - 1]?.trim() === "" ? section.start - 1 : section.start;
  return afterNodelistChange(file.spliced(start, section.end + 1 - start, []), -nodeOf(section).votes);
}

/** Returns `totem.config_version`, or 0 if the file has none or it is not a number. */
export function configVersion(text: string): bigint {
  const value = new Outline(text).entry("totem", "config_version")?.value ?? "";
  return /^\d+$/.test(value) ? BigInt(value) : 0n;
}

/** Sets `totem.config_version`. The value 0 removes it. */
export function withConfigVersion(text: string, version: bigint): string {
  return new Outline(text).with("totem", "config_version", version === 0n ? null : String(version));
}

function checkNewNode(node: NewNode, nodes: readonly ListedNode[], linkCount: number): void {
  const refuse = (reason: string) => new ConfigEditError("invalid", reason);
  const malformed = [node.name, ...node.addresses].find((value) => !PLAIN_VALUE.test(value));
  if (malformed !== undefined) throw refuse(`${JSON.stringify(malformed)} is not a valid name or address.`);
  if (node.addresses.length !== linkCount) {
    const given = node.addresses.length;
    throw refuse(
      `A node needs one address for each link: the cluster has ${linkCount}, ${node.name} has ${given}.`,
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
    if (address !== undefined) throw refuse(`The address ${address} belongs to ${owner}.`);
  }
}

/** @param addedVotes the votes that the nodelist has gained; negative if it has lost some */
function afterNodelistChange(text: string, addedVotes: number): string {
  let edited = withConfigVersion(text, configVersion(text) + 1n);
  const file = new Outline(edited);
  if (file.entry("quorum", "provider")?.value !== "corosync_votequorum") return edited;
  const expected = Number(file.entry("quorum", "expected_votes")?.value ?? 0);
  if (expected > 0)
    edited = file.with("quorum", "expected_votes", String(Math.max(1, expected + addedVotes)));
  return new Outline(edited).with("quorum", "two_node", needsTwoNode(file) ? "1" : null);
}

/** Two equal nodes need `two_node` to survive a failure, unless the file breaks the tie in another way. */
function needsTwoNode(file: Outline): boolean {
  const [first, second, ...more] = file.sections(NODE_SECTION).map(nodeOf);
  const hasTieBreaker = Number(file.entry("quorum", "auto_tie_breaker")?.value ?? 0) !== 0;
  const hasDevice = file.entry("quorum.device", "model") !== undefined;
  return more.length === 0 && first?.votes === second?.votes && !hasTieBreaker && !hasDevice;
}

function nodeSection(file: Outline, name: string): Section | undefined {
  const sections = file.sections(NODE_SECTION);
  const nodes = sections.map(nodeOf);
  const named = nodes.findIndex((node) => node.name === name);
  const other = nodes.findIndex((node) => node.addresses.includes(name) || String(node.nodeId) === name);
  return sections[named === -1 ? other : named];
}

function nodeOf(section: Section): ListedNode {
  const value = (key: string) => section.entries.get(key)?.value;
  return {
    name: value("name") ?? null,
    nodeId: value("nodeid") === undefined ? null : Number(value("nodeid")),
    addresses: linkNumbers(section).map((link) => value(`ring${link}_addr`)!),
    votes: Number(value("quorum_votes") ?? 1),
  };
}

function linkNumbers({ entries }: Section): readonly string[] {
  return [...entries.keys()].flatMap((key) => RING_ADDRESS.exec(key)?.[1] ?? []).sort();
}
