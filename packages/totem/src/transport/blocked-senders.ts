import type { ByteSpan } from "@corosync/codec";
import { HEADER_BYTES, NODE_ID_AT } from "../wire/header.ts";
import type { Peer } from "./udp-options.ts";

/** The most former members, and addresses of them, that are remembered. */
const REMOVED_MAX = 1024;

/**
 * The senders whose packets are dropped: blocked nodes, and nodes that were removed from the member list. They are
 * recognized by their address, or, where another member has the same address, by the node id in their header. The port
 * is no help, because senders do not send from the port that they listen on.
 */
export class BlockedSenders {
  readonly #blocksRemoved: boolean;
  #peers: readonly Peer[];
  #blocked: readonly number[] = [];
  /** The addresses of former members. */
  readonly #removedAddresses = new Set<string>();
  /** The last address of each former member. */
  readonly #removedNodes = new Map<number, string>();
  /** All packets from these addresses are dropped. */
  #droppedAddresses: ReadonlySet<string> = new Set();
  /** Blocked and removed nodes that share their address with an accepted member, and so are recognized by node id. */
  #droppedNodes: ReadonlyMap<number, string> = new Map();

  /** @param blocksRemoved whether former members are blocked */
  constructor(peers: readonly Peer[], blocksRemoved: boolean) {
    this.#peers = peers;
    this.#blocksRemoved = blocksRemoved;
  }

  hasAddress(address: string): boolean {
    return this.#droppedAddresses.size > 0 && this.#droppedAddresses.has(address);
  }

  /** Whether the address is that of a former member. */
  wasRemoved(address: string): boolean {
    return this.#removedAddresses.has(address);
  }

  /** Whether the header of an opened packet names a blocked node that shares the address `from` with a member. */
  hasSenderOf(packet: ByteSpan, from: string): boolean {
    if (this.#droppedNodes.size === 0 || packet.length < HEADER_BYTES) return false;
    return this.#droppedNodes.get(packet.u32(NODE_ID_AT)) === from;
  }

  /** Drops packets from these nodes. Each call replaces the previous list. */
  block(nodeIds: readonly number[]): void {
    this.#blocked = nodeIds;
    this.#refilter();
  }

  /** Replaces the peers. Packets from former members are dropped until they are listed again. */
  setPeers(peers: readonly Peer[]): void {
    if (this.#blocksRemoved) {
      for (const { nodeId, address } of this.#peers) {
        this.#removedAddresses.add(address);
        this.#removedNodes.set(nodeId, address);
      }
    }
    for (const { nodeId, address } of peers) {
      this.#removedAddresses.delete(address);
      this.#removedNodes.delete(nodeId);
    }
    forgetOldest(this.#removedAddresses);
    forgetOldest(this.#removedNodes);
    this.#peers = peers;
    this.#refilter();
  }

  #refilter(): void {
    const addresses = new Set(this.#removedAddresses);
    const nodes = new Map(this.#removedNodes);
    const accepted = new Set<string>();
    for (const { nodeId, address } of this.#peers) {
      if (this.#blocked.includes(nodeId)) {
        addresses.add(address);
        nodes.set(nodeId, address);
      } else {
        accepted.add(address);
      }
    }
    for (const address of accepted) addresses.delete(address);
    for (const [nodeId, address] of nodes) {
      if (!accepted.has(address)) nodes.delete(nodeId);
    }
    this.#droppedAddresses = addresses;
    this.#droppedNodes = nodes;
  }
}

function forgetOldest<Key>(entries: Set<Key> | Map<Key, unknown>): void {
  for (const key of entries.keys()) {
    if (entries.size <= REMOVED_MAX) return;
    entries.delete(key);
  }
}
