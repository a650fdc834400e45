import { fillSystemRandom } from "@corosync/crypto/internal";
import type { AddressBinding } from "@corosync/knet/internal";
import { PacketReceiver } from "./packet-receiver.ts";
import { PendingDiscard } from "./pending-discard.ts";
import { ReplayFilter } from "./replay-filter.ts";
import { type PacketSeal, packetSeal } from "./sealed-sender.ts";
import type { Transport, TransportReceiver } from "./transport.ts";
import type { Peer, UdpOptions } from "./udp-options.ts";

/** What udp and udpu share: the peers, encryption, replay protection, and sockets that may be bound late. */
export abstract class DatagramTransport<Sockets extends { close(): Promise<void> }> {
  readonly port: number;
  readonly packetBytes: number;
  readonly replays: Transport["replays"];
  /** Null without encryption. */
  protected readonly filter: ReplayFilter | null;
  protected readonly packets: PacketReceiver;
  protected readonly seal: PacketSeal;
  protected readonly discard = new PendingDiscard();
  /**
   * Null while the transport is being opened, and after `close`. The subclass's `open` sets it before anyone else sees
   * the transport. The constructor cannot take it, because the sockets are opened with the transport's callbacks.
   */
  protected binding: AddressBinding<Sockets> | null = null;
  protected peers: readonly Peer[];
  protected blocked: readonly number[] = [];

  constructor(
    options: UdpOptions,
    { sendsToAll, blocksRemoved }: { sendsToAll: boolean; blocksRemoved: boolean },
  ) {
    const { nodeId, envelope, log } = options;
    this.port = options.defaultPort;
    this.packetBytes = options.packetBytes;
    this.peers = options.peers;
    this.filter =
      envelope &&
      new ReplayFilter({
        nodeId,
        envelope,
        log,
        sendsToAll,
        fillRandom: fillSystemRandom,
        now: () => performance.now(),
        peers: () => this.peers,
        send: (peerId, sealed) => this.sendForFilter(peerId, sealed),
        sendError: (peerId) => this.sendError(peerId),
        isOverloaded: () => this.packets.receiver?.isOverloaded?.(),
        restarted: (peerId) => this.packets.receiver?.suspect(peerId, "restarted"),
        restored: () => this.packets.receiver?.restored?.(),
      });
    this.replays = this.filter?.report;
    this.packets = new PacketReceiver(this.peers, this.filter, blocksRemoved, options);
    this.seal = packetSeal(this.filter?.guard ?? null);
  }

  /** Sends a packet that the replay filter has sealed, such as a challenge. */
  protected abstract sendForFilter(nodeId: number, sealed: Uint8Array): void;

  abstract sendError(nodeId: number): string | null;

  /** Null while the address cannot be bound, and after `close`. */
  protected get sockets(): Sockets | null {
    return this.binding?.sockets ?? null;
  }

  start(receiver: TransportReceiver): void {
    this.packets.receiver = receiver;
  }

  block(nodeIds: readonly number[]): void {
    this.blocked = nodeIds;
    this.packets.block(nodeIds);
  }

  setDowncheckMs(intervalMs: number): void {
    if (this.binding !== null) this.binding.intervalMs = intervalMs;
  }

  discardPending(): void {
    this.discard.start();
  }

  isOneWay(nodeId: number): boolean {
    return this.filter?.isOneWay(nodeId) ?? false;
  }

  isProven(nodeId: number): boolean {
    return this.filter?.guard.isProven(nodeId) ?? false;
  }

  doubtOthers(members: readonly number[]): void {
    this.filter?.guard.doubtOthers(members);
  }

  dropOvertaken(): void {
    this.filter?.guard.dropOvertaken();
  }

  async close(): Promise<void> {
    const { binding } = this;
    this.binding = null;
    this.packets.close();
    await binding?.close();
  }
}
