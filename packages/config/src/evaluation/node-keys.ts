import { nodeKey } from "@corosync/icmap";
import { NODE_PREFIX, parseNodeKey } from "@corosync/icmap/internal";
import { QUORUM_DEFAULTS } from "@corosync/support/defaults";
import type { ReadonlyConfigMap } from "../config-map.ts";

/** A key of a node in the nodelist. */
export interface NodeKey {
  readonly key: string;
  readonly position: number;
  /** The part after the node's number, such as `ring0_addr`. */
  readonly name: string;
}

/** A `ringX_addr` key with its value. */
export interface RingAddress {
  readonly key: string;
  readonly linkNumber: number;
  readonly address: string;
}

const RING_ADDRESS = /^ring(?<link>[0-9]+)_addr$/;

/** The keys of all nodes in the order of cmap, in which node 10 comes before node 2 (spec config 1.5). */
export function* nodeKeys(map: ReadonlyConfigMap): Generator<NodeKey> {
  for (const key of map.keysUnder(NODE_PREFIX)) {
    const parsed = parseNodeKey(key);
    if (parsed !== null) yield { key, ...parsed };
  }
}

/** The positions of all nodes in the order of cmap. */
export function nodePositions(map: ReadonlyConfigMap): readonly number[] {
  const positions = Array.from(nodeKeys(map), ({ position }) => position);
  return [...new Set(positions)];
}

/** Returns the votes of the node at a position. */
export function votesOfNode(map: ReadonlyConfigMap, position: number): number {
  return map.number(nodeKey(position, "quorum_votes")) ?? QUORUM_DEFAULTS.votes;
}

/** Returns the sum of the votes of all nodes. */
export function votesOfAllNodes(map: ReadonlyConfigMap): number {
  return nodePositions(map).reduce((sum, position) => sum + votesOfNode(map, position), 0);
}

/** Whether the name of a node's key is `ringX_addr`. */
export function isRingAddress(name: string): boolean {
  return RING_ADDRESS.test(name);
}

/** The addresses of one node: `ringX_addr` with X in decimal, in the order of cmap. */
export function* ringAddresses(map: ReadonlyConfigMap, position: number): Generator<RingAddress> {
  const prefix = nodeKey(position, "");
  for (const key of map.keysUnder(prefix)) {
    const { link } = RING_ADDRESS.exec(key.slice(prefix.length))?.groups ?? {};
    const address = map.string(key);
    if (link !== undefined && address !== undefined) yield { key, linkNumber: Number(link), address };
  }
}

/** Returns the `ringX_addr` keys of all nodes, for one link or for all. */
export function ringKeys(map: ReadonlyConfigMap, link?: number): readonly string[] {
  const addresses = nodePositions(map).flatMap((position) => [...ringAddresses(map, position)]);
  return addresses
    .filter(({ linkNumber }) => link === undefined || linkNumber === link)
    .map(({ key }) => key);
}
