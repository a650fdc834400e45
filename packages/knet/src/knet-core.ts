import type { PacketEnvelope } from "@corosync/crypto";
import { ReplayGuard } from "@corosync/crypto/internal";
import type { PeerError } from "@corosync/support";
import { FrameReceiver } from "./frame-receiver.ts";
import { FrameSender } from "./frame-sender.ts";
import type { Host } from "./host.ts";
import { HostTable } from "./host-table.ts";
import { KnetCounters } from "./knet-counters.ts";
import type { KnetEnvironment, KnetTopology } from "./knet-environment.ts";
import type { Link } from "./link.ts";
import { LinkMonitor } from "./link-monitor.ts";
import type { MessageCompression } from "./message-compression.ts";
import { ReplayReport } from "./replay-report.ts";

/**
 * Carries messages of up to 64 KiB between known hosts, over up to eight links each, as libknet 1.25 does (spec knet).
 * It has no socket and no clock: it takes datagrams and the time, and produces datagrams, messages and log lines.
 * Messages may be lost but are never duplicated. A user that needs reliability, such as the ring, has to retransmit.
 */
export class KnetCore {
  readonly counters = new KnetCounters();
  /** Counts the packets that replay protection has refused. */
  readonly replays: ReplayReport;
  readonly #guard: ReplayGuard;
  readonly #environment: KnetEnvironment;
  readonly #table: HostTable;
  readonly #sender: FrameSender;
  readonly #monitor: LinkMonitor;
  readonly #receiver: FrameReceiver;

  /** @param envelope an envelope in the format "knet"; a `ChangingEnvelope` may be changed while in use */
  constructor(
    topology: KnetTopology,
    envelope: PacketEnvelope,
    compression: MessageCompression,
    environment: KnetEnvironment,
  ) {
    this.#environment = environment;
    this.#table = new HostTable(topology, envelope, environment);
    this.replays = new ReplayReport((level, text) => environment.log(level, text));
    this.#guard = new ReplayGuard({
      nodeId: topology.hostId,
      envelope,
      fillRandom: environment.fillRandom,
      isPeer: (hostId) => this.hosts.has(hostId),
    });
    const { counters, replays } = this;
    const parts = { environment, envelope, guard: this.#guard, table: this.#table, counters, replays };
    this.#sender = new FrameSender(parts, compression, () => this.#monitor.forcePings());
    this.#monitor = new LinkMonitor(parts, this.#sender);
    this.#receiver = new FrameReceiver(parts, compression, this.#monitor);
  }

  /** The other hosts, by id. */
  get hosts(): ReadonlyMap<number, Host> {
    return this.#table.hosts;
  }

  /** The senders whose datagrams were refused most recently, and why. */
  get refusals(): readonly PeerError[] {
    return this.#receiver.refusals;
  }

  /** Whether we currently hear a host that does not hear us on any link. */
  isOneWay(hostId: number): boolean {
    const host = this.#table.hosts.get(hostId);
    const nowMs = this.#environment.now();
    return host?.reachable === false && host.links.some((link) => link?.isOneWay(nowMs));
  }

  /** Whether several hosts reach this one on a link, and none hears it there. */
  isUnheard(number: number): boolean {
    const nowMs = this.#environment.now();
    const links = [...this.#table.hosts.values()].flatMap((host) => host.links[number] ?? []);
    const live = links.filter((link) => link.answers || link.seemsOneWay(nowMs));
    return live.length > 1 && live.every((link) => link.seemsOneWay(nowMs));
  }

  /** The number of message bytes that currently fit in one datagram. */
  get dataMtuBytes(): number {
    return this.#table.dataMtuBytes;
  }

  /** The number of message bytes that fit in one datagram on this link. */
  linkMtuBytes(link: Link): number {
    return this.#table.linkMtuBytes(link);
  }

  /** Replaces the hosts, links and timing settings. Unchanged links are not interrupted. */
  setTopology(topology: KnetTopology): void {
    this.#table.setTopology(topology);
  }

  /** Changes how messages are compressed. */
  setCompression(compression: MessageCompression): void {
    this.#sender.compression = compression;
    this.#receiver.compression = compression;
  }

  /**
   * Sends a message of 1 to 65536 bytes to every host that can be reached.
   * @throws RangeError for another length
   */
  multicast(message: Uint8Array, offset = 0, length = message.length - offset): void {
    this.#sender.multicast(message, offset, length);
  }

  /**
   * Sends a message to one host, and returns whether the host is reachable.
   * @param fragmentCopies how often to send each datagram if the message needs several, all of which must arrive. Use
   *   more than 1 for a message that keeps getting lost; that also suspends segmentation offload for ten minutes.
   * @throws RangeError as `multicast` does
   */
  send(
    hostId: number,
    message: Uint8Array,
    offset = 0,
    length = message.length - offset,
    fragmentCopies = 1,
  ): boolean {
    return this.#sender.send(hostId, message, offset, length, fragmentCopies);
  }

  /** Handles a datagram from the numeric address `from`. The bytes need to stay valid only during the call. */
  receive(bytes: Uint8Array, offset: number, length: number, from: string): void {
    this.#receiver.receive(bytes, offset, length, from);
  }

  /**
   * Refuses from now on the encrypted messages that have not arrived although a later packet of their sender has. Call
   * it when those can only do harm.
   */
  dropOvertaken(): void {
    this.#guard.dropOvertaken();
  }

  /** Whether replay protection knows the process of a host, so that `suspect` reports its restart for certain. */
  isProven(hostId: number): boolean {
    return this.#guard.isProven(hostId);
  }

  /** Handles an ICMP "port unreachable" for a datagram that was sent to this numeric address on a link. */
  portUnreachable(number: number, address: string): void {
    this.#monitor.portUnreachable(number, address);
  }

  /** Pings the hosts and detects links that no longer answer. Call it every `TICK_MS`. */
  tick(): void {
    this.#monitor.tick();
  }

  /**
   * Pings a host on all links whose window is open, at most every 10 ms. Call it while messages to the host seem to be
   * lost: a few such calls show which link loses them, and messages then take another.
   */
  checkLinks(hostId: number): void {
    this.#monitor.checkLinks(hostId);
  }

  /** Asks for a ping on each link to a host. Returns whether one of these was answered since the last call. */
  ping(hostId: number): boolean {
    return this.#monitor.ping(hostId);
  }
}
