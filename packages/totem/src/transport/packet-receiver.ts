import { ByteSpan } from "@corosync/codec";
import { isOpenFailure, openFailureReason, ReceivedLabel } from "@corosync/crypto/internal";
import { HEADER_BYTES, introduces, NODE_ID_AT } from "../wire/header.ts";
import { LEAVE_NODE_ID } from "../wire/join.ts";
import { FRAME_BYTES_MAX } from "../wire/mcast.ts";
import { decodeOutOfBand } from "../wire/out-of-band.ts";
import { BlockedSenders } from "./blocked-senders.ts";
import type { ReplayFilter } from "./replay-filter.ts";
import type { TransportReceiver } from "./transport.ts";
import type { Peer, UdpOptions } from "./udp-options.ts";

/** Takes packets from the sockets of a transport, opens those that are sealed, and drops those of blocked senders. */
export class PacketReceiver {
  readonly #span = new ByteSpan(new Uint8Array(0));
  /** The replay filter, and the buffer into which it opens packets. Null if packets are not sealed. */
  readonly #sealing: { readonly filter: ReplayFilter; readonly opened: ByteSpan } | null;
  readonly #label = new ReceivedLabel();
  #closed = false;
  /** The receiver of the packets. Packets that arrive before it is set are lost. */
  receiver: TransportReceiver | null = null;
  #peers: readonly Peer[];
  readonly #blocked: BlockedSenders;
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
    this.#blocked = new BlockedSenders(peers, blocksRemoved);
    this.#onRefused = onRefused;
    this.#unlistedSender = unlistedSender;
    this.#sealing = filter && { filter, opened: new ByteSpan(new Uint8Array(FRAME_BYTES_MAX)) };
  }

  /** As `BlockedSenders.block`. */
  block(nodeIds: readonly number[]): void {
    this.#blocked.block(nodeIds);
  }

  /** As `BlockedSenders.setPeers`. */
  setPeers(peers: readonly Peer[]): void {
    this.#peers = peers;
    this.#blocked.setPeers(peers);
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
    if (this.#blocked.hasAddress(from)) {
      if (this.#blocked.wasRemoved(from)) this.#unlistedSender?.(from);
      return;
    }
    if (this.#sealing === null) {
      const isSameBuffer = bytes === this.#span.bytes;
      const view = isSameBuffer
        ? this.#span.view
        : new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
      this.#span.pointAt(bytes, view, offset, length);
      this.#pass(receiver, this.#span, from, reachesRing);
      return;
    }
    const { filter, opened } = this.#sealing;
    const openedLength = filter.guard.open(bytes, offset, length, opened.bytes, 0, this.#label);
    if (isOpenFailure(openedLength)) {
      const reason = openFailureReason(openedLength, bytes, offset, length);
      this.#onRefused?.(from, reason);
      if (reachesRing) receiver.refused(from, reason);
      return;
    }
    opened.length = openedLength;
    this.#pass(receiver, opened, from, reachesRing);
  }

  #pass(receiver: TransportReceiver, packet: ByteSpan, from: string, reachesRing: boolean): void {
    this.#reportIfUnlisted(packet);
    if (this.#blocked.hasSenderOf(packet, from)) return;
    if (this.#sealing?.filter.judge(packet, this.#label, from) === "drop") return;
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
