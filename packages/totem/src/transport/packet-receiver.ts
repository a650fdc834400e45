import { ByteSpan } from "@corosync/codec";
import { isOpenFailure, openFailureReason, ReceivedLabel } from "@corosync/crypto/internal";
import { HEADER_BYTES, introduces, NODE_ID_AT } from "../wire/header.ts";
import { LEAVE_NODE_ID } from "../wire/join.ts";
import { FRAME_BYTES_MAX } from "../wire/mcast.ts";
import { decodeOutOfBand } from "../wire/out-of-band.ts";
import type { ReplayFilter } from "./replay-filter.ts";
import type { TransportReceiver } from "./transport.ts";
import type { Peer, UdpOptions } from "./udp-options.ts";

/** The most former members, and addresses of them, that are remembered. */
const REMOVED_MAX = 1024;

/**
 * Takes packets from the sockets of a transport, and opens those that are sealed. Packets of blocked nodes and of
 * nodes that were removed from the member list are dropped. They are recognized by their address, or, where another
 * member has the same address, by the node id in their header: senders do not send from the port that they listen on.
 */
export class PacketReceiver {
  readonly #span = new ByteSpan(new Uint8Array(0));
  readonly #opened: ByteSpan | null;
  readonly #label = new ReceivedLabel();
  #blocked: readonly number[] = [];
  readonly #removed = new Set<string>();
  /** The last address of each former member. */
  readonly #removedNodes = new Map<number, string>();
  /** All packets from these addresses are dropped. */
  #unheard: ReadonlySet<string> = new Set();
  /** Blocked and removed nodes that share their address with an accepted member, and so are recognized by node id. */
  #unheardNodes: ReadonlyMap<number, string> = new Map();
  #closed = false;
  /** The receiver of the packets. Packets that arrive before it is set are lost. */
  receiver: TransportReceiver | null = null;
  #peers: readonly Peer[];
  readonly #filter: ReplayFilter | null;
  readonly #blocksRemoved;
  readonly #onRefused: ((from: string, reason: string) => void) | undefined;
  readonly #unlistedSender: UdpOptions["unlistedSender"];

  /** @param filter null if packets are not sealed */
  constructor(
    peers: readonly Peer[],
    filter: ReplayFilter | null,
    blocksRemoved = true,
    { onRefused, unlistedSender }: Partial<Pick<UdpOptions, "onRefused" | "unlistedSender">> = {},
  ) {
    this.#peers = peers;
    this.#filter = filter;
    this.#blocksRemoved = blocksRemoved;
    this.#onRefused = onRefused;
    this.#unlistedSender = unlistedSender;
    this.#opened = filter ? new ByteSpan(new Uint8Array(FRAME_BYTES_MAX)) : null;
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
        this.#removed.add(address);
        this.#removedNodes.set(nodeId, address);
      }
    }
    for (const { nodeId, address } of peers) {
      this.#removed.delete(address);
      this.#removedNodes.delete(nodeId);
    }
    forgetOldest(this.#removed);
    forgetOldest(this.#removedNodes);
    this.#peers = peers;
    this.#refilter();
  }

  #refilter(): void {
    const addresses = new Set(this.#removed);
    const nodes = new Map(this.#removedNodes);
    const heard = new Set<string>();
    for (const { nodeId, address } of this.#peers) {
      if (this.#blocked.includes(nodeId)) {
        addresses.add(address);
        nodes.set(nodeId, address);
      } else {
        heard.add(address);
      }
    }
    for (const address of heard) addresses.delete(address);
    for (const [nodeId, address] of nodes) {
      if (!heard.has(address)) nodes.delete(nodeId);
    }
    this.#unheard = addresses;
    this.#unheardNodes = nodes;
  }

  close(): void {
    this.#closed = true;
  }

  /**
   * Handles a received packet of `length` bytes at `offset`. The bytes are valid only during the call.
   * @param reachesRing false if only an out-of-band datagram is passed on
   */
  take(bytes: Uint8Array, offset: number, length: number, from: string, reachesRing = true): void {
    // An empty datagram only tests whether the port is open.
    if (length === 0) return;
    const { receiver } = this;
    if (receiver === null || this.#closed) return;
    if (this.#unheard.size > 0 && this.#unheard.has(from)) {
      if (this.#removed.has(from)) this.#unlistedSender?.(from);
      return;
    }
    if (this.#filter === null || this.#opened === null) {
      const isSameBuffer = bytes === this.#span.bytes;
      const view = isSameBuffer
        ? this.#span.view
        : new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
      this.#span.pointAt(bytes, view, offset, length);
      this.#pass(receiver, this.#span, from, reachesRing);
      return;
    }
    const openedLength = this.#filter.guard.open(bytes, offset, length, this.#opened.bytes, 0, this.#label);
    if (isOpenFailure(openedLength)) {
      const reason = openFailureReason(openedLength, bytes, offset, length);
      this.#onRefused?.(from, reason);
      if (reachesRing) receiver.refused(from, reason);
      return;
    }
    this.#opened.length = openedLength;
    this.#pass(receiver, this.#opened, from, reachesRing);
  }

  #pass(receiver: TransportReceiver, packet: ByteSpan, from: string, reachesRing: boolean): void {
    this.#reportIfUnlisted(packet);
    const mayBeUnheard = this.#unheardNodes.size > 0 && packet.length >= HEADER_BYTES;
    if (mayBeUnheard && this.#unheardNodes.get(packet.u32(NODE_ID_AT)) === from) return;
    if (this.#filter?.judge(packet, this.#label, from) === "drop") return;
    if (reachesRing || decodeOutOfBand(packet) !== null) receiver.receive(packet, from);
  }

  /** Only its id gives away an unlisted node that shares a member's address, or sends to the multicast group. */
  #reportIfUnlisted(packet: ByteSpan): void {
    if (this.#unlistedSender === undefined || packet.length < HEADER_BYTES) return;
    const sender = packet.u32(NODE_ID_AT);
    if (!introduces(packet, sender) || sender === LEAVE_NODE_ID) return;
    if (!this.#peers.some(({ nodeId }) => nodeId === sender)) this.#unlistedSender(`node ${sender}`);
  }
}

function forgetOldest<Key>(entries: Set<Key> | Map<Key, unknown>): void {
  for (const key of entries.keys()) {
    if (entries.size <= REMOVED_MAX) return;
    entries.delete(key);
  }
}

/** After this many turns of the event loop without a packet, the sockets count as empty. */
const QUIET_TURNS = 2;
/** The most turns to discard for when packets keep arriving. Each turn reads about 32 packets. */
const TURNS_MAX = 256;

/**
 * Discards the packets that are queued on the sockets (spec totem 13.3). Sockets cannot be drained synchronously, so
 * the packets are dropped as they are read over the next turns of the event loop.
 */
export class PendingDiscard {
  #turnsLeft = 0;
  #quiet = 0;

  start(): void {
    if (this.#turnsLeft === 0) setImmediate(() => this.#nextTurn());
    this.#turnsLeft = TURNS_MAX;
    this.#quiet = 0;
  }

  /** Whether a packet that comes in now is to be thrown away. */
  get isActive(): boolean {
    return this.#turnsLeft > 0;
  }

  packetArrived(): void {
    this.#quiet = 0;
  }

  #nextTurn(): void {
    this.#turnsLeft = this.#quiet === QUIET_TURNS ? 0 : this.#turnsLeft - 1;
    this.#quiet++;
    if (this.#turnsLeft > 0) setImmediate(() => this.#nextTurn());
  }
}
