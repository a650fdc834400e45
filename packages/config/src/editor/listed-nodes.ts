import { nodeKey } from "@corosync/icmap";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { nodePositions, ringAddresses, votesOfNode } from "../evaluation/node-keys.ts";
import { parseConfig } from "../parser/parse-config.ts";

// The nodelist as it is written, without resolved names or derived ids.

/** A `node` section of the nodelist. */
export interface ListedNode {
  readonly name: string | null;
  /** The node's id, or null if its section has no `nodeid`. The transports udp and udpu allow that. */
  readonly nodeId: number | null;
  /** The node's addresses or host names (`ring0_addr`, `ring1_addr` and so on), in the order of their link numbers. */
  readonly addresses: readonly string[];
  readonly votes: number;
}

/** The host of a node, as the history and the record of exits store it. A name or address that is not set is "". */
interface ListedHost {
  readonly nodeId: number;
  readonly name: string;
  readonly address: string;
}

/**
 * Parses the text of a corosync.conf, and returns the nodes of its nodelist in file order. Host names are not resolved.
 * @throws ConfigError if `parseConfig` rejects the text
 */
export function listNodes(text: string): readonly ListedNode[] {
  return nodesOf(parseConfig(text));
}

/** Like `listNodes`, for a file that has been parsed. */
export function nodesOf(keys: ReadonlyConfigMap): readonly ListedNode[] {
  return positionsOf(keys).map((position) => ({
    name: keys.string(nodeKey(position, "name")) ?? null,
    nodeId: keys.number(nodeKey(position, "nodeid")) ?? null,
    addresses: Array.from(ringAddresses(keys, position), ({ address }) => address),
    votes: votesOfNode(keys, position),
  }));
}

/** Returns the cluster's name, and the name and first address of each node that has an id. A missing name is "". */
export function nodelistOf(keys: ReadonlyConfigMap): { clusterName: string; nodes: ListedHost[] } {
  return {
    clusterName: keys.string("totem.cluster_name") ?? "",
    nodes: nodesOf(keys).flatMap(({ nodeId, name, addresses }) =>
      nodeId === null ? [] : { nodeId, name: name ?? "", address: addresses[0] ?? "" },
    ),
  };
}

/** Returns a node's entry in `nodelistOf`, or one with only its id if it is not listed. */
export function listedHost(keys: ReadonlyConfigMap, nodeId: number): ListedHost {
  return nodelistOf(keys).nodes.find((node) => node.nodeId === nodeId) ?? { nodeId, name: "", address: "" };
}

/** Returns the names of the nodes, for a message. */
export function nodeNames(text: string): string {
  return listNodes(text)
    .map((node) => node.name ?? node.addresses[0])
    .join(", ");
}

/** Whether the nodelist has a node with this name, address or id. */
export function hasNode(text: string, name: string): boolean {
  return findNode(listNodes(text), name) !== undefined;
}

/** Finds a node by its name, or else by one of its addresses or its id. */
export function findNode(nodes: readonly ListedNode[], name: string): ListedNode | undefined {
  const named = nodes.find((node) => node.name === name);
  return named ?? nodes.find((node) => node.addresses.includes(name) || node.nodeId?.toString() === name);
}

/** Returns the positions of the nodes in the order of the file, which is that of `nodesOf`. */
export function positionsOf(keys: ReadonlyConfigMap): readonly number[] {
  return nodePositions(keys).toSorted((a, b) => a - b);
}
