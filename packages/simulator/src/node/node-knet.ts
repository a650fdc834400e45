import { ByteSpan } from "@corosync/codec";
import type { Configuration } from "@corosync/config";
import { knetLinks, ringMembers } from "@corosync/config/internal";
import type { PacketEnvelope } from "@corosync/crypto";
import { type KnetControl, knetCompression } from "@corosync/executive/internal";
import { KnetCore, type KnetTopology } from "@corosync/knet";
import { createCompression, type Datagrams, TICK_MS } from "@corosync/knet/internal";
import type { LogLevel, Member, PacketBatch, Transport, TransportReceiver } from "@corosync/totem";
import type { EventLoop } from "@corosync/totem/internal";
import { KnetChecks } from "../checkers/knet-checker.ts";
import type { RingLog } from "../checkers/ring-log.ts";
import { SequenceWatch } from "../checkers/sequence-watch.ts";
import type { Network } from "../network/network.ts";
import type { KnetMessage, Packet } from "../network/packet.ts";
import type { SendQueue } from "../network/send-queue.ts";
import { addressOf } from "./configuration-text.ts";
import { replayRandom } from "./node-random.ts";
import { NodeReceiver, type TransportOwner } from "./node-receiver.ts";

/** The length of an unencrypted ping. Ring messages are longer, which identifies a ping sent along with one. */
const PING_BYTES = 26;

type KnetLinks = ReturnType<typeof knetLinks>;

/** One incarnation of a node on the simulated network, with the daemon's knet between the ring and its links. */
export class NodeKnet implements Transport, KnetControl {
  readonly packetBytes: number;
  readonly nodeReceiver: NodeReceiver;
  readonly core: KnetCore;
  readonly checks: KnetChecks;
  readonly knet: KnetControl["knet"];
  changed: () => void = () => undefined;
  #links: KnetLinks;
  #members: readonly Member[];
  #blocked: readonly number[] = [];
  #receiver: TransportReceiver | null = null;
  readonly #sequences: SequenceWatch;
  /** The message that is being sent, or null for knet's own traffic. */
  #sending: KnetMessage | null = null;
  /** The number of waiting datagrams whose messages are to be discarded. */
  #discarded = 0;
  #tickedMs: number;

  constructor(
    readonly owner: TransportOwner,
    configuration: Configuration,
    readonly envelope: PacketEnvelope,
    readonly loop: EventLoop,
    readonly network: Network,
    readonly sends: SendQueue,
    readonly ringLog: RingLog,
    log: (level: LogLevel, text: string) => void,
    /** False for a node that stands for C. */
    readonly isOurs: boolean,
  ) {
    const { nodeId } = owner;
    this.packetBytes = configuration.totem.netMtuBytes;
    this.#links = knetLinks(configuration);
    this.#members = ringMembers(configuration);
    this.#sequences = new SequenceWatch(network.counts);
    this.checks = new KnetChecks(nodeId, () => envelope.sealedLength(PING_BYTES) === PING_BYTES);
    this.nodeReceiver = new NodeReceiver(
      owner,
      network,
      (packet, from) => this.#take(packet, from),
      (from, link) => this.core.portUnreachable(link, addressOf(from, link)),
    );
    this.#tickedMs = loop.now();
    const compression = createCompression(knetCompression(configuration));
    this.core = new KnetCore(this.#topology(), envelope, compression, {
      now: () => loop.now(),
      fillRandom: replayRandom(nodeId, network.queue.nowMs),
      send: (link, hostIds, datagrams) => this.#send(link, hostIds, datagrams),
      deliver: (message, from) => this.#deliver(message, from),
      reachable: (hostId, reachable) => {
        if (!reachable) this.checks.unreachable(hostId);
      },
      oneWay: () => undefined,
      suspect: (hostId, evidence) => this.#receiver?.suspect(hostId, evidence),
      restored: () => this.#receiver?.restored?.(),
      heard: (hostId) => this.#receiver?.heard(hostId),
      pathChanged: (hostId) => this.#receiver?.pathChanged(hostId),
      log,
    });
    this.knet = {
      core: this.core,
      prepareCompression: (settings) => {
        const next = createCompression(settings);
        return () => this.core.setCompression(next);
      },
    };
  }

  #topology(): KnetTopology {
    const { links } = this.#links;
    return {
      ...this.#links,
      links: this.isOurs
        ? links
        : links.map((link) => link && { ...link, downPingIntervalMs: link.pingIntervalMs }),
      hostId: this.owner.nodeId,
      measuresLinks: this.isOurs,
      hosts: this.#members.map(({ nodeId, addresses }) => ({ hostId: nodeId, addresses })),
    };
  }

  get fragmentBytes(): number {
    return this.core.dataMtuBytes;
  }

  get congested(): boolean {
    return this.sends.congested;
  }

  start(receiver: TransportReceiver): void {
    this.#receiver = receiver;
    this.network.attach(this.nodeReceiver);
    this.loop.setTimer(this.loop.random(TICK_MS), this.#tick);
  }

  readonly #tick = (): void => {
    if (this.#receiver === null) return;
    const nowMs = this.loop.now();
    this.core.tick();
    this.checks.ticked(this.core, nowMs, Math.max(0, nowMs - this.#tickedMs - TICK_MS));
    this.#tickedMs = nowMs;
    this.loop.setTimer(TICK_MS, this.#tick);
  };

  #take(packet: Packet, from: number): void {
    if (this.#blocked.includes(from)) return;
    const { bytes, length } = packet.span;
    this.checks.arrives(this.core, from, packet, this.loop.now(), () =>
      this.core.receive(bytes, 0, length, addressOf(from, packet.link)),
    );
    if (this.#discarded > 0) this.#discarded--;
  }

  #deliver(message: ByteSpan, from: number): void {
    this.checks.delivers(from, message);
    if (this.#discarded === 0) this.#receiver?.receive(message, `node ${from}`);
  }

  multicast({ bytes, offsets, lengths, count, repairTarget }: PacketBatch): void {
    for (let i = 0; i < count; i++) {
      const packet = new ByteSpan(bytes.subarray(offsets[i]!, offsets[i]! + lengths[i]!));
      this.ringLog.mcastSent(packet);
      this.#multicast(packet.bytes, repairTarget);
    }
  }

  multicastControl(packet: Uint8Array): void {
    this.#multicast(packet);
  }

  #multicast(packet: Uint8Array, repairTarget: PacketBatch["repairTarget"] = null): void {
    this.#sequences.sent(new ByteSpan(packet));
    if (repairTarget === null) {
      this.#sending = this.checks.sent(packet, 0, packet.length);
      this.core.multicast(packet);
    } else {
      for (const id of repairTarget.nodeIds) {
        // Knet gives each unicast its own number, and K2 must count the age of a message as knet does.
        this.#sending = this.checks.sent(packet, 0, packet.length);
        this.core.send(id, packet, 0, packet.length, repairTarget.fragmentCopies);
      }
    }
    this.#sending = null;
  }

  sendToken(target: number, token: Uint8Array, length: number): boolean {
    if (!this.#members.some(({ nodeId }) => nodeId === target)) return false;
    const packet = new ByteSpan(token.subarray(0, length));
    this.ringLog.tokenSent(target, packet);
    this.#sequences.sent(packet);
    this.#sending = this.checks.sent(token, 0, length);
    this.core.send(target, packet.bytes);
    this.#sending = null;
    return true;
  }

  ping(nodeId: number): boolean {
    return this.core.ping(nodeId);
  }

  checkLinks(nodeId: number): void {
    this.core.checkLinks(nodeId);
  }

  get replays(): { packets: number } {
    return this.core.replays;
  }

  isProven(nodeId: number): boolean {
    return this.core.isProven(nodeId);
  }

  dropOvertaken(): void {
    this.core.dropOvertaken();
  }

  /** Puts datagrams on the simulated network, host by host, as `PeerSocket.multicast` does. */
  #send(link: number, hostIds: readonly number[], { bytes, offsets, lengths, count }: Datagrams): boolean {
    const { pool } = this.network;
    const receivers = hostIds.filter((hostId) => !this.#blocked.includes(hostId));
    // libknet begins with the host that was added last.
    if (!this.isOurs) receivers.sort((a, b) => b - a);
    const message = lengths[0]! > this.envelope.sealedLength(PING_BYTES) ? this.#sending : null;
    if (message !== null && this.#links.policy === "passive")
      for (const hostId of hostIds) this.checks.leaves(this.core, hostId, link);
    const packets: Packet[] = [];
    for (let i = 0; i < count; i++) {
      if (!this.sends.accepts()) continue;
      const packet = pool.copy(bytes, offsets[i]!, lengths[i]!);
      packet.link = link;
      packet.message = message;
      packet.part = i;
      packet.parts = count;
      packets.push(packet);
    }
    for (const hostId of receivers) for (const packet of packets) this.sends.send(hostId, packet);
    for (const packet of packets) pool.release(packet);
    return false;
  }

  /** Replaces the links. The change takes effect at the next `setMemberList`. */
  setLinks(links: KnetLinks): void {
    this.#links = links;
  }

  async setMemberList(members: readonly Member[]): Promise<void> {
    this.#members = members;
    this.core.setTopology(this.#topology());
    this.changed();
  }

  block(nodeIds: readonly number[]): void {
    this.#blocked = nodeIds;
  }

  discardPending(): void {
    this.#discarded = this.nodeReceiver.length;
  }

  async close(): Promise<void> {
    this.#receiver = null;
    this.nodeReceiver.clear();
    this.sends.discard();
    this.network.detach(this.nodeReceiver);
  }
}
