import { ByteSpan } from "@corosync/codec";
import { STAMP_BYTES, unreadableFormat, withStamp } from "@corosync/codec/internal";
import { type LogLevel, LogLimiter, type PeerError } from "@corosync/support";
import type { QuarantineEvent } from "@corosync/virtual-synchrony";
import { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import { type EventLoop, SYSTEM_LOOP } from "./driver/event-loop.ts";
import { OutdatedPackets } from "./driver/outdated-packets.ts";
import { RingIdPause, type RingIdStore } from "./driver/ring-id-pause.ts";
import { TokenPacer } from "./driver/token-pacer.ts";
import type { TransitionPolicy } from "./group/totem-groups.ts";
import { memberList, withSender } from "./member-list.ts";
import type { PacketBatch, RingEnvironment } from "./ring/environment.ts";
import type { Evidence } from "./ring/failure-detector.ts";
import type { TotemConfig } from "./ring/totem-config.ts";
import { Totem } from "./totem.ts";
import type { TotemBehaviour } from "./totem-behaviour.ts";
import type { Member, OpenTransport, Transport, TransportReceiver } from "./transport/transport.ts";
import { introduces, PacketType, TYPE_AT } from "./wire/header.ts";
import { FRAME_BYTES_MAX } from "./wire/mcast.ts";
import { decodeOutOfBand, encodeOutOfBand, OUT_OF_BAND_BYTES } from "./wire/out-of-band.ts";

/** The options of a `TotemDriver`: everything that a ring member needs, apart from its transport. */
export interface TotemDriverOptions {
  /** The id of this node. It must be an integer from 1 to 2^32 - 1, and unique in the cluster. */
  readonly nodeId: number;
  /** The member list: all configured nodes, including this node. */
  readonly members: readonly Member[];
  /**
   * Whether to discover members automatically, for clusters without a nodelist. A node is added to the member list when
   * its join message arrives. If the join messages from a listed address carry a different node id, the listed id is
   * corrected. Defaults to false.
   */
  readonly discoverMembers?: boolean;
  readonly config: TotemConfig;
  /**
   * The maximum length of the packets that this node sends, in bytes. Defaults to the transport's `packetBytes`, and
   * cannot exceed that value.
   */
  readonly packetBytes?: number;
  /**
   * Whether queued messages wait after a membership change until the services have synchronized ("synchronized"), or
   * are sent as soon as the new ring is installed ("immediate"). Defaults to "synchronized".
   */
  readonly transitions?: TransitionPolicy;
  /**
   * Switches that select the behaviour of this implementation or that of C Corosync, where the two differ. Defaults to
   * the behaviour of this implementation.
   */
  readonly behaviour?: TotemBehaviour;
  readonly ringIds: RingIdStore;
  /** Called with each log line of the ring. The lines resemble those of C Corosync. */
  readonly log: (level: LogLevel, text: string) => void;
  /** Called when the ring has stopped because `ringIds` could not store the ring sequence number. */
  readonly onFatal: (error: Error) => void;
  /**
   * Called with the source IP address of each packet that comes from an address outside the member list. The callback
   * must be cheap, because anyone can send such packets.
   */
  readonly onUnlisted?: (address: string) => void;
  /**
   * Called with the source address of each packet that cannot be decrypted. The callback must be cheap, because anyone
   * can send such packets. The driver itself never sees these packets, so the code that opens the transport has to pass
   * this callback to the transport, as `openTotem` does.
   */
  readonly onUndecryptable?: (address: string) => void;
  /**
   * Called when the host of a listed node answers with ICMP "port unreachable", regardless of the setting
   * `trustPortUnreachable`.
   */
  readonly onPortClosed?: (nodeId: number) => void;
  /**
   * Called when a write to `ringIds` is taking so long that the other nodes may form a ring without this node. This
   * node's view of the membership is out of date until the next configuration change.
   */
  readonly onStalled?: () => void;
  /**
   * Called when a quarantine (the exclusion of an unstable node) begins or ends. The callback runs both on the
   * quarantined node and on the nodes that exclude it.
   */
  readonly onQuarantine?: (event: QuarantineEvent) => void;
  /**
   * Returns true if a ring of the given nodes would have quorum. A node that is needed for quorum is not quarantined.
   * If the callback is omitted or returns undefined, quorum requires a majority of the member list.
   */
  readonly wouldBeQuorate?: (nodeIds: readonly number[]) => boolean | undefined;
  /** The source of time, timers and random numbers. Defaults to the real clock and Node's event loop. */
  readonly loop?: EventLoop;
  /**
   * Blocks the thread for `ms` milliseconds. The driver uses this to delay the token briefly, so that client processes
   * can queue more messages. Omit it if all code that multicasts runs in this process.
   */
  readonly sleep?: (ms: number) => void;
}

/** Options of `openTotem`. */
export interface OpenTotemOptions extends TotemDriverOptions {
  readonly transport: OpenTransport;
}

/**
 * Opens a transport and creates a ring member on it. Call `start` to make it look for other nodes.
 * @throws RangeError for an invalid member list; the transport's error when it cannot be opened
 */
export async function openTotem(options: OpenTotemOptions): Promise<TotemDriver> {
  const { nodeId, config, log, onUndecryptable: undecryptable } = options;
  const members = memberList(nodeId, options.members);
  const transport = await options.transport({
    nodeId,
    members,
    config,
    log,
    ...(undecryptable && { undecryptable }),
  });
  return new TotemDriver({ ...options, members }, transport);
}

/**
 * Connects a `Totem` state machine to the outside world. The driver provides the clock, the timers, the transport and
 * the ring id store, and passes received packets to the state machine one at a time. A packet that the node sends to
 * itself arrives in a later turn of the event loop, never within the call that sent it (spec totem 6.2).
 */
export class TotemDriver implements RingEnvironment, TransportReceiver {
  /** The protocol state machine, which provides the process groups, the state of the ring and the counters. */
  readonly totem: Totem;
  /**
   * The out-of-band channel, which sends messages directly to other configured nodes, even if they are in a different
   * ring.
   */
  readonly channel: OutOfBandChannel;
  readonly #loop: EventLoop;
  readonly #errorLimiter = new LogLimiter({ backsOff: true });
  #listed: readonly Member[];
  /** The ids of the other listed nodes, which the ring asks for at each join. */
  #peerIds: ReadonlySet<number>;
  /** When the timer expires; infinite while none is set. */
  #wakeAtMs = Number.POSITIVE_INFINITY;
  #cancelWake: () => void = () => undefined;
  #toSelf: Uint8Array[] = [];
  readonly #pacer: TokenPacer;
  readonly #pause: RingIdPause;
  readonly #outdated: OutdatedPackets;
  readonly #options: TotemDriverOptions;

  /**
   * Creates a driver. Call `start` to make the node look for other nodes.
   * @param transport an open transport, with the same member list as `options.members`
   */
  constructor(
    options: TotemDriverOptions,
    readonly transport: Transport,
  ) {
    this.#options = options;
    const { nodeId, config, loop = SYSTEM_LOOP, transitions, behaviour } = options;
    this.#loop = loop;
    this.#listed = options.members;
    this.#peerIds = peerIds(nodeId, this.#listed);
    const packetBytes = Math.min(options.packetBytes ?? Infinity, transport.packetBytes, FRAME_BYTES_MAX);
    this.totem = new Totem(nodeId, config, this, { packetBytes, transitions, behaviour });
    this.#outdated = new OutdatedPackets(this.totem, transport);
    this.#pacer = new TokenPacer({
      loop,
      sleep: options.sleep,
      isCongested: () => transport.congested,
      couldSendMore: () => this.totem.couldSendMore,
      // The ring id is stored only for a new ring, so a pause means that the old one is over.
      hasLeftRing: () => this.#pause.isPaused,
      visit: (token, from) => this.handOver(token, from),
    });
    this.#pause = new RingIdPause({
      loop,
      ringIds: options.ringIds,
      silenceLimitMs: () => this.totem.silenceLimitMs,
      hasPeers: () => this.#listed.length > 1,
      stalled: () => options.onStalled?.(),
      failed: (error) => {
        this.totem.stop();
        options.onFatal(error);
      },
      send: (to, token) => this.sendToken(to, token, token.length),
      wake: this.wake,
      receive: (packet, from) => this.#take(packet, from),
    });
    this.channel = new OutOfBandChannel({
      datagramBytes: packetBytes - OUT_OF_BAND_BYTES - STAMP_BYTES,
      now: () => loop.now(),
      setTimer: (delayMs, task) => loop.setTimer(delayMs, task),
      random: (limit) => loop.random(limit),
      isPeer: (id) => this.#peerIds.has(id),
      send: (to, datagram) => {
        const packet = encodeOutOfBand(nodeId, withStamp(datagram));
        if (to === null) transport.multicastControl(packet);
        else transport.sendToken(to, packet, packet.length);
      },
    });
  }

  /**
   * Loads the stored ring sequence number, and starts looking for other nodes.
   * @throws the error of the ring id store if loading fails
   */
  start(): void {
    const storedSequence = this.#options.ringIds.load();
    this.transport.start(this);
    this.totem.start(storedSequence);
  }

  /** The current member list: all configured nodes, whether or not they are in the ring. */
  get members(): readonly Member[] {
    return this.#listed;
  }

  /**
   * Replaces the member list while the ring is running. The promise resolves when packets can be sent to the new
   * members. If the transport fails, the ring keeps the new list nevertheless.
   *
   * Newly listed nodes can join. Packets to and from a node that is no longer listed are dropped, and if that node is
   * in the ring, a new ring forms without it. With the udp transport, a removed node still receives this node's
   * multicasts, so the removed node should either stop or remove this node from its own list.
   *
   * This method does not change the timeouts that depend on the number of members. Use `totem.reconfigure` for that.
   * @throws RangeError if the list is invalid
   * @throws the system's error if a socket cannot be opened
   */
  async setMemberList(members: readonly Member[]): Promise<void> {
    const before = this.#listed;
    this.#listed = memberList(this.#options.nodeId, members);
    this.#peerIds = peerIds(this.#options.nodeId, this.#listed);
    // Deferred, because a reload changes the list during a delivery.
    if (before.some(({ nodeId }) => !this.isListed(nodeId)))
      this.#loop.schedule(() => this.totem.memberListChanged());
    await this.transport.setMemberList(this.#listed);
  }

  /** The most recent senders of malformed packets, each with the reason why its packet was dropped. */
  get refusals(): readonly PeerError[] {
    return this.#errorLimiter.latest;
  }

  /** Sends a leave message, so that the other members do not have to wait for a timeout, and closes the transport. */
  async leave(): Promise<void> {
    this.totem.leave();
    await this.close();
  }

  /** Stops without notifying the other members, as if the process had crashed, and closes the transport. */
  async close(): Promise<void> {
    this.#pause.close();
    this.totem.stop();
    this.channel.close();
    this.#cancelWake();
    await this.transport.close();
    await this.#pause.writeEnded();
  }

  // Calls from the transport

  receive(packet: ByteSpan, from: string): void {
    const { nodeId } = this.#options;
    if (introduces(packet, nodeId)) {
      // Two nodes with the same id ignore each other. Without this warning each would silently run alone.
      this.refused(
        from,
        `the sender has the same node id as this node (${nodeId}), or is replaying this node's packets; node ids must be unique`,
      );
      return;
    }
    const outOfBand = decodeOutOfBand(packet);
    if (outOfBand !== null) {
      const format = outOfBand.payload[0];
      const unreadable = unreadableFormat(format);
      if (unreadable !== null) this.refused(from, `an out-of-band message ${unreadable}`);
      else this.channel.receive(outOfBand.sender, outOfBand.payload.subarray(STAMP_BYTES), from);
      return;
    }
    if (this.#outdated.includes(packet)) return;
    if (this.#options.discoverMembers) this.#discover(packet, from);
    this.#take(packet, from);
  }

  refused(from: string, reason: string): void {
    this.totem.malformed(from, reason);
  }

  multicastSent(ok: boolean): void {
    this.totem.multicastSent(ok);
  }

  suspect(nodeId: number, evidence: Evidence): void {
    if (evidence === "restarted") this.#outdated.restarted(nodeId);
    else this.#options.onPortClosed?.(nodeId);
    this.totem.suspect(nodeId, evidence);
  }

  /**
   * Tells the ring that this machine was restored from a snapshot. The ring is told in a later turn of the event loop,
   * because the transport is still handling the packet that revealed the restore.
   */
  restored(): void {
    this.#loop.schedule(() => this.totem.restored());
  }

  isOverloaded(): boolean {
    return this.totem.isOverloaded;
  }

  heard(nodeId: number): void {
    this.totem.heard(nodeId);
  }

  unlisted(address: string): void {
    this.#options.onUnlisted?.(address);
  }

  /**
   * Tells the ring that packets to a node now take a different link. The ring is told in a later turn of the event
   * loop, because a configuration reload changes the links while a message is being delivered.
   */
  pathChanged(nodeId: number): void {
    this.#loop.schedule(() => this.totem.pathChanged(nodeId));
  }

  // Calls from the ring

  now(): number {
    return this.#loop.now();
  }

  random(limit: number): number {
    return this.#loop.random(limit);
  }

  sendError(nodeId: number): string | null {
    return this.transport.sendError?.(nodeId) ?? null;
  }

  portOf(nodeId: number): number | undefined {
    return this.#listed.find((member) => member.nodeId === nodeId)?.port ?? this.transport.port;
  }

  isListed(nodeId: number): boolean {
    const { discoverMembers = false, nodeId: ownId } = this.#options;
    return discoverMembers || nodeId === ownId || this.#peerIds.has(nodeId);
  }

  peers(): readonly number[] {
    return [...this.#peerIds];
  }

  wouldBeQuorate(nodeIds: readonly number[]): boolean | undefined {
    return this.#options.wouldBeQuorate?.(nodeIds);
  }

  ping(nodeId: number): boolean | undefined {
    return this.transport.ping?.(nodeId);
  }

  /** Passes the beginning or the end of a quarantine to `onQuarantine`. */
  quarantineChanged(event: QuarantineEvent): void {
    this.#options.onQuarantine?.(event);
  }

  isOneWay(nodeId: number): boolean {
    return this.transport.isOneWay?.(nodeId) ?? false;
  }

  checkLinks(nodeId: number): void {
    this.transport.checkLinks?.(nodeId);
  }

  restartLinkTimeouts(): void {
    this.transport.restartLinkTimeouts?.();
  }

  multicast(batch: PacketBatch): void {
    const { audience } = this.totem;
    if (audience === null) this.transport.multicast(batch);
    else for (const packet of batch.packets()) this.#sendToEach(audience, packet);
  }

  multicastControl(packet: Uint8Array): void {
    const { audience } = this.totem;
    if (audience === null) this.transport.multicastControl(packet);
    else this.#sendToEach(audience, packet);
    this.#sendToSelf(packet);
  }

  multicastProbe(packet: Uint8Array): void {
    this.transport.multicastControl(packet);
  }

  fragmentBytes(): number | undefined {
    return this.transport.fragmentBytes;
  }

  sendToken(nodeId: number, token: Uint8Array, length: number): boolean {
    if (this.#pause.isPaused) {
      this.#pause.holdOutgoing(nodeId, token.slice(0, length));
      return this.isListed(nodeId);
    }
    if (nodeId !== this.#options.nodeId) return this.transport.sendToken(nodeId, token, length);
    this.#sendToSelf(token.slice(0, length));
    return true;
  }

  wakeAt(deadlineMs: number): void {
    // An earlier timer will do, because the ring asks for its next deadline after each wake.
    if (this.#wakeAtMs <= deadlineMs) return;
    this.#cancelWake();
    this.#wakeAtMs = deadlineMs;
    this.#cancelWake = this.#loop.setTimer(deadlineMs - this.#loop.now(), this.wake);
  }

  persistRingSequence(sequence: number): void {
    this.#outdated.committed();
    this.#pause.store(sequence);
  }

  discardPending(): void {
    this.#pause.discardIncoming();
    this.transport.discardPending();
  }

  log(level: LogLevel, text: string): void {
    this.#options.log(level, text);
  }

  malformed(from: string, reason: string): void {
    const line = this.#errorLimiter.admit(from, `${reason} (from ${from})`, this.#loop.now(), reason);
    if (line !== null) this.log("warning", line);
  }

  /** Runs the ring's timers that are due. Called when a deadline is reached, or after the clock has been changed. */
  readonly wake = (): void => {
    this.#cancelWake();
    this.#wakeAtMs = Number.POSITIVE_INFINITY;
    if (!this.#pause.isPaused) this.totem.wake();
  };

  #sendToEach(nodeIds: readonly number[], packet: Uint8Array): void {
    for (const id of nodeIds) this.transport.sendToken(id, packet, packet.length);
  }

  #sendToSelf(packet: Uint8Array): void {
    this.#toSelf.push(packet);
    if (this.#toSelf.length === 1) this.#loop.schedule(this.#takeOwn);
  }

  readonly #takeOwn = (): void => {
    const packets = this.#toSelf;
    this.#toSelf = [];
    for (const packet of packets) this.#take(new ByteSpan(packet), "this node");
  };

  #take(packet: ByteSpan, from: string): void {
    const isToken =
      packet.length > TYPE_AT && packet.view.getInt8(packet.offset + TYPE_AT) === PacketType.orfToken;
    if (this.#pause.isPaused) this.#pause.holdIncoming(packet, from);
    else if (isToken) this.#pacer.take(packet, from);
    else this.handOver(packet, from);
  }

  /** Passes a packet to the ring. Simulations override this to observe the packet's effects. */
  protected handOver(packet: ByteSpan, from: string): void {
    this.totem.receive(packet, from);
    this.#outdated.packetHandled();
  }

  #discover(packet: ByteSpan, from: string): void {
    const found = withSender(this.#listed, this.#options.nodeId, packet, from);
    if (found === null) return;
    this.setMemberList(found).catch((error: Error) =>
      this.log("error", `Could not add the discovered member: ${error.message}`),
    );
  }
}

function peerIds(ownId: number, members: readonly Member[]): ReadonlySet<number> {
  return new Set(members.map(({ nodeId }) => nodeId).filter((id) => id !== ownId));
}
