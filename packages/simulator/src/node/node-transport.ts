import { ByteSpan } from "@corosync/codec";
import type { Member, PacketBatch, Transport, TransportReceiver } from "@corosync/totem";
import type { RingLog } from "../checkers/ring-log.ts";
import { SequenceWatch } from "../checkers/sequence-watch.ts";
import type { Network } from "../network/network.ts";
import type { Packet } from "../network/packet.ts";
import type { SendQueue } from "../network/send-queue.ts";
import { NodeReceiver, type TransportOwner } from "./node-receiver.ts";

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

  constructor(
    owner: TransportOwner,
    members: readonly Member[],
    readonly packetBytes: number,
    readonly network: Network,
    readonly sends: SendQueue,
    readonly ringLog: Pick<RingLog, "mcastSent" | "tokenSent">,
    /** Our udpu sends a visit's packets host by host, as `PeerSocket.multicast` does. C's sends packet by packet. */
    readonly order: "byHost" | "byPacket" = "byHost",
  ) {
    this.nodeReceiver = new NodeReceiver(
      owner,
      network,
      (packet, from) => {
        const name = this.#names[from];
        if (name !== undefined) this.#receiver?.receive(packet.span, name);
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
    if (this.order === "byHost") this.#sendToOthers(packets);
    else for (const packet of packets) this.#sendToOthers([packet]);
  }

  multicastControl(bytes: Uint8Array): void {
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
    if (this.sends.accepts()) this.sends.send(target, packet);
    this.network.pool.release(packet);
    return true;
  }

  discardPending(): void {
    this.nodeReceiver.clear();
  }

  async close(): Promise<void> {
    this.#receiver = null;
    this.nodeReceiver.clear();
    this.sends.discard();
    this.network.detach(this.nodeReceiver);
  }

  /** Sends the packets host by host, and releases them. */
  #sendToOthers(packets: readonly Packet[]): void {
    const { sends } = this;
    const accepted = packets.filter(({ span }) => {
      const isAccepted = sends.accepts();
      this.#sequences.sent(span);
      this.#receiver?.multicastSent(isAccepted);
      return isAccepted;
    });
    for (const nodeId of this.#others) for (const packet of accepted) sends.send(nodeId, packet);
    for (const packet of packets) this.network.pool.release(packet);
  }
}
