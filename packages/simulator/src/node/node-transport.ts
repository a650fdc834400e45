import { ByteSpan } from "@corosync/codec";
import type { PacketEnvelope } from "@corosync/crypto";
import { ALL_RECEIVERS } from "@corosync/crypto/internal";
import type { LogLevel, Member, PacketBatch, Transport, TransportReceiver } from "@corosync/totem";
import { PacketReceiver, ReplayFilter } from "@corosync/totem/internal";
import type { RingLog } from "../checkers/ring-log.ts";
import { SequenceWatch } from "../checkers/sequence-watch.ts";
import type { Network } from "../network/network.ts";
import type { Packet } from "../network/packet.ts";
import type { SendQueue } from "../network/send-queue.ts";
import { replayRandom } from "./node-random.ts";
import { NodeReceiver, type TransportOwner } from "./node-receiver.ts";

/** What a transport needs in order to encrypt. */
interface Encryption {
  readonly envelope: PacketEnvelope;
  now(): number;
  log(level: LogLevel, text: string): void;
}

/** Connects one incarnation of a node directly to the simulated network, without knet. */
export class NodeTransport implements Transport {
  readonly nodeReceiver: NodeReceiver;
  /** The nodes that packets are sent to: all configured nodes except this one and the blocked ones. */
  #others: readonly number[] = [];
  /** The names of the other nodes in the log, by id; nodes without a name are not heard. */
  #names: readonly (string | undefined)[] = [];
  #members: readonly Member[];
  #blocked: readonly number[] = [];
  #receiver: TransportReceiver | null = null;
  readonly #sequences: SequenceWatch;
  /** The target of the last token, which is usually also the target of the next. */
  #successor = 0;
  #token = new ByteSpan(new Uint8Array(0));
  /** Both are null without encryption. */
  readonly #filter: ReplayFilter | null;
  readonly #opener: PacketReceiver | null;

  constructor(
    owner: TransportOwner,
    members: readonly Member[],
    readonly packetBytes: number,
    readonly network: Network,
    readonly sends: SendQueue,
    readonly ringLog: Pick<RingLog, "mcastSent" | "tokenSent">,
    /** Our udpu sends a visit's packets host by host, as `PeerSocket.multicast` does. C's sends packet by packet. */
    readonly order: "byHost" | "byPacket" = "byHost",
    encryption: Encryption | null = null,
  ) {
    this.#filter =
      encryption &&
      new ReplayFilter({
        ...encryption,
        nodeId: owner.nodeId,
        fillRandom: replayRandom(owner.nodeId, network.queue.nowMs),
        peers: () => this.#members.map(({ nodeId }) => ({ nodeId, address: `node ${nodeId}`, port: 5405 })),
        send: (nodeId, sealed) => {
          if (this.#others.includes(nodeId)) this.#send(nodeId, network.pool.copy(sealed, 0, sealed.length));
        },
        sendsToAll: false,
        restarted: (nodeId) => this.#receiver?.suspect(nodeId, "restarted"),
        restored: () => this.#receiver?.restored?.(),
      });
    this.#opener = this.#filter && new PacketReceiver([], this.#filter);
    this.nodeReceiver = new NodeReceiver(
      owner,
      network,
      (packet, from) => {
        const name = this.#names[from];
        if (name === undefined) return;
        if (this.#opener === null) this.#receiver?.receive(packet.span, name);
        else this.#opener.take(packet.buffer, 0, packet.span.length, name);
      },
      (from) => this.#receiver?.suspect(from, "refused"),
    );
    this.#members = members;
    this.#sequences = new SequenceWatch(network.counts);
    this.#list();
  }

  get congested(): boolean {
    return this.sends.congested;
  }

  start(receiver: TransportReceiver): void {
    this.#receiver = receiver;
    if (this.#opener !== null) this.#opener.receiver = receiver;
    this.network.attach(this.nodeReceiver);
  }

  async setMemberList(members: readonly Member[]): Promise<void> {
    this.#members = members;
    this.#list();
  }

  block(nodeIds: readonly number[]): void {
    this.#blocked = nodeIds;
    this.#list();
  }

  #list(): void {
    const names: string[] = [];
    for (const { nodeId } of this.#members)
      if (nodeId !== this.nodeReceiver.nodeId && !this.#blocked.includes(nodeId))
        names[nodeId] = `node ${nodeId}`;
    this.#names = names;
    this.#others = Object.keys(names).map(Number);
    this.#successor = 0;
  }

  multicast(batch: PacketBatch): void {
    const { pool } = this.network;
    const packets: Packet[] = [];
    for (let i = 0; i < batch.count; i++) {
      const packet = pool.copy(batch.bytes, batch.offsets[i]!, batch.lengths[i]!);
      this.ringLog.mcastSent(packet.span);
      packets.push(packet);
    }
    const { repairTarget } = batch;
    const receivers =
      repairTarget === null ? this.#others : this.#others.filter((id) => repairTarget.nodeIds.includes(id));
    if (this.order === "byHost") this.#sendToOthers(packets, receivers);
    else for (const packet of packets) this.#sendToOthers([packet], receivers);
  }

  multicastControl(bytes: Uint8Array): void {
    this.#filter?.multicasts(bytes);
    this.#sendToOthers([this.network.pool.copy(bytes, 0, bytes.length)]);
  }

  sendToken(target: number, token: Uint8Array, length: number): boolean {
    if (target !== this.#successor && !this.#others.includes(target))
      return this.#members.some((member) => member.nodeId === target);
    this.#successor = target;
    // The ring reuses its token buffer, so the span can be reused too.
    if (this.#token.bytes !== token) this.#token = new ByteSpan(token);
    const packet = this.network.pool.copyShort(this.#token, length);
    this.ringLog.tokenSent(target, packet.span);
    this.#sequences.sent(packet.span);
    this.#send(target, this.#sealed(packet, target));
    return true;
  }

  /** Sends the packet to one node and releases it. */
  #send(target: number, packet: Packet): void {
    if (this.sends.accepts()) this.sends.send(target, packet);
    this.network.pool.release(packet);
  }

  /** Returns the packet as it is on the wire. If that is another, it releases the first. */
  #sealed(packet: Packet, receiver: number): Packet {
    if (this.#filter === null) return packet;
    const { guard } = this.#filter;
    const bytes = new Uint8Array(guard.sealedLength(packet.span.length));
    guard.seal(packet.buffer, 0, packet.span.length, bytes, 0, receiver);
    this.network.pool.release(packet);
    return this.network.pool.copy(bytes, 0, bytes.length);
  }

  get replays(): Transport["replays"] {
    return this.#filter?.report;
  }

  isOneWay(nodeId: number): boolean {
    return this.#filter?.isOneWay(nodeId) ?? false;
  }

  isProven(nodeId: number): boolean {
    return this.#filter?.guard.isProven(nodeId) ?? false;
  }

  doubtOthers(members: readonly number[]): void {
    this.#filter?.guard.doubtOthers(members);
  }

  dropOvertaken(): void {
    this.#filter?.guard.dropOvertaken();
  }

  discardPending(): void {
    this.nodeReceiver.clear();
  }

  async close(): Promise<void> {
    this.#receiver = null;
    this.#opener?.close();
    this.nodeReceiver.clear();
    this.sends.discard();
    this.network.detach(this.nodeReceiver);
  }

  /** Sends the packets host by host, and releases them. */
  #sendToOthers(plain: readonly Packet[], receivers = this.#others): void {
    const { sends } = this;
    for (const { span } of plain) this.#sequences.sent(span);
    const packets = plain.map((packet) => this.#sealed(packet, ALL_RECEIVERS));
    const accepted = packets.filter(() => {
      const isAccepted = sends.accepts();
      this.#receiver?.multicastSent(isAccepted);
      return isAccepted;
    });
    for (const nodeId of receivers) for (const packet of accepted) sends.send(nodeId, packet);
    for (const packet of packets) this.network.pool.release(packet);
  }
}
