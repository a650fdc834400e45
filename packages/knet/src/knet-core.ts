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
import type { DatagramBatch } from "./sockets/peer-socket.ts";

/**
 * The kronosnet (knet) protocol as a state machine. The protocol carries messages of up to 64 KiB between known hosts,
 * over up to eight links to each host, as libknet 1.25 does (spec knet).
 *
 * This class has no sockets and no clock. It takes datagrams and the time as input, and produces datagrams, messages
 * and log lines. Use `openKnet` to get an instance with real sockets.
 *
 * Messages may be lost, but are never duplicated. An application that needs reliable delivery, such as the Totem ring,
 * must retransmit lost messages itself.
 */
export class KnetCore {
  readonly counters = new KnetCounters();
  /** Counts and logs the packets that replay protection has rejected. */
  readonly replays: ReplayReport;
  readonly #guard: ReplayGuard;
  readonly #environment: KnetEnvironment;
  readonly #table: HostTable;
  readonly #sender: FrameSender;
  readonly #monitor: LinkMonitor;
  readonly #receiver: FrameReceiver;

  /**
   * @param envelope the envelope that encrypts and authenticates datagrams, in the format "knet". A `ChangingEnvelope`
   *   may be changed while it is in use.
   */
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

  /** The state of each remote host, by host id. The local host is not included. */
  get hosts(): ReadonlyMap<number, Host> {
    return this.#table.hosts;
  }

  /** The most recent senders of rejected datagrams, each with the reason for the rejection. */
  get refusals(): readonly PeerError[] {
    return this.#receiver.refusals;
  }

  /**
   * Returns true if the path to a host is one-way: the host is unreachable on all links, although its pings are still
   * arriving on at least one link.
   */
  isOneWay(hostId: number): boolean {
    const host = this.#table.hosts.get(hostId);
    const nowMs = this.#environment.now();
    return host?.reachable === false && host.links.some((link) => link?.isOneWay(nowMs));
  }

  /**
   * Returns true if, on the link with the given number, pings are arriving from at least two hosts but no host seems to
   * be receiving this host's packets. That suggests a fault on this host.
   */
  isUnheard(number: number): boolean {
    const nowMs = this.#environment.now();
    const links = [...this.#table.hosts.values()].flatMap((host) => host.links[number] ?? []);
    const live = links.filter((link) => link.answers || link.seemsOneWay(nowMs));
    return live.length > 1 && live.every((link) => link.seemsOneWay(nowMs));
  }

  /** The number of message bytes that currently fit into one datagram. Longer messages are fragmented. */
  get dataMtuBytes(): number {
    return this.#table.dataMtuBytes;
  }

  /** Returns the number of message bytes that fit into one datagram on the given link. */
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
   * Sends a message to every reachable host. The message must be 1 to 65536 bytes long.
   * @throws RangeError if the message is empty or too long
   */
  multicast(message: Uint8Array, offset = 0, length = message.length - offset): void {
    this.#sender.multicast(message, offset, length);
  }

  /**
   * Sends several messages to every reachable host, as `multicast` does.
   * @throws RangeError if a message is empty or too long; nothing is sent then
   */
  multicastBatch(messages: DatagramBatch): void {
    this.#sender.multicastBatch(messages);
  }

  /**
   * Sends a message of 1 to 65536 bytes to one host. Returns true if the host is reachable.
   * @param fragmentCopies the number of copies to send of each datagram if the message needs several datagrams, all of
   *   which must arrive. Use more than 1 for a message that keeps getting lost. Sending such copies also suspends UDP segmentation
   *   offload for ten minutes.
   * @throws RangeError if the message is empty or too long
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

  /**
   * Handles a datagram that was received from the numeric IP address `from`. The bytes have to stay valid only during
   * the call.
   */
  receive(bytes: Uint8Array, offset: number, length: number, from: string): void {
    this.#receiver.receive(bytes, offset, length, from);
  }

  /**
   * Makes replay protection reject every encrypted message that is still in flight although a later packet from the
   * same sender has already arrived. Call this method when such delayed messages could only do harm.
   */
  dropOvertaken(): void {
    this.#guard.dropOvertaken();
  }

  /**
   * Returns true if replay protection has identified the process that currently runs on the host. A restart of that
   * process is then guaranteed to be reported to the `suspect` callback.
   */
  isProven(hostId: number): boolean {
    return this.#guard.isProven(hostId);
  }

  /**
   * Handles an ICMP "port unreachable" error for a datagram that was sent to the IP address `address` on the link with
   * the given number.
   */
  portUnreachable(number: number, address: string): void {
    this.#monitor.portUnreachable(number, address);
  }

  /**
   * Sends the pings that are due, and detects the links that no longer answer. Call this method every `TICK_MS` (200)
   * milliseconds.
   */
  tick(): void {
    this.#monitor.tick();
  }

  /**
   * Tests the links to a host with additional pings. Call this method while messages to the host seem to be getting
   * lost. A few calls reveal which link is losing packets, and messages then take another link.
   *
   * The pings are sent at most every 10 ms, and a link is skipped while it has too many unanswered pings.
   */
  checkLinks(hostId: number): void {
    this.#monitor.checkLinks(hostId);
  }

  /**
   * Gives every link that is not down a full `pongTimeoutMs` from now. Call this method while pings are known to be
   * waiting in a queue behind messages.
   */
  restartLinkTimeouts(): void {
    this.#monitor.restartLinkTimeouts();
  }

  /**
   * Pings a host on each link, except on links that have too many unanswered pings. Returns true if a ping from an
   * earlier call has been answered since the previous call.
   */
  ping(hostId: number): boolean {
    return this.#monitor.ping(hostId);
  }
}
