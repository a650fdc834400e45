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

/** The parts and settings of a ring member, besides its transport. */
export interface TotemDriverOptions {
  /** The id of this node: 1 to 2^32 - 1, unique in the cluster. */
  readonly nodeId: number;
  /** All configured nodes, this one included. */
  readonly members: readonly Member[];
  /**
   * Whether to discover members, for clusters without a node list. A node becomes a member when its join is heard, and
   * a member's id is corrected if its joins carry a different one. Default false.
   */
  readonly discoverMembers?: boolean;
  readonly config: TotemConfig;
  /** The longest packet to send, in bytes. Default, and at most: the transport's `packetBytes`. */
  readonly packetBytes?: number;
  /** How a transition ends. Default "synchronized". */
  readonly transitions?: TransitionPolicy;
  /** The switches for behaviour that differs from C Corosync. */
  readonly behaviour?: TotemBehaviour;
  readonly ringIds: RingIdStore;
  /** Receives the ring's log lines, which are worded as in the C daemon. */
  readonly log: (level: LogLevel, text: string) => void;
  /** Called when the ring has stopped because its sequence could not be stored. */
  readonly onFatal: (error: Error) => void;
  /** Called for each packet from a numeric address that no member has. It must be cheap, since anyone can send one. */
  readonly onUnlisted?: (address: string) => void;
  /**
   * Called with the source address of each packet that cannot be decrypted. It must be cheap, too. The driver does not
   * see such packets, so whoever opens the transport passes this to it, as `openTotem` does.
   */
  readonly onUndecryptable?: (address: string) => void;
  /** Called when a listed node's host answers "port unreachable", whether or not the ring trusts that. */
  readonly onPortClosed?: (nodeId: number) => void;
  /**
   * Called when the ring has waited for `ringIds` so long that the other nodes may go on without this one. Its members
   * are out of date until the next configuration change.
   */
  readonly onStalled?: () => void;
  /** Called when a quarantine begins or ends, on either side of it. */
  readonly onQuarantine?: (event: QuarantineEvent) => void;
  /** Whether a ring of these nodes would have quorum. No node is quarantined if it is needed. Default: a majority. */
  readonly wouldBeQuorate?: (nodeIds: readonly number[]) => boolean | undefined;
  /** Defaults to the real clock and event loop. */
  readonly loop?: EventLoop;
  /**
   * Sleeps for `ms` milliseconds, so that other programs can queue more messages. Omit it when the programs that
   * multicast run in this process.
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
 * Runs a `Totem`: provides its clock, timers, transport and ring id store, and passes it packets one at a time. A
 * packet that the node sends to itself arrives in a later turn of the event loop, never within the call that sent it
 * (spec totem 6.2).
 */
export class TotemDriver implements RingEnvironment, TransportReceiver {
  /** The protocol: groups to join, the state of the ring, its counters. */
  readonly totem: Totem;
  /** Carries messages to other configured nodes, in whichever ring they are. */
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

  /** @param transport opened for the same members */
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

  /** Loads the ring id and starts looking for other nodes. @throws the error of the ring id store */
  start(): void {
    const storedSequence = this.#options.ringIds.load();
    this.transport.start(this);
    this.totem.start(storedSequence);
  }

  /** The present member list. */
  get members(): readonly Member[] {
    return this.#listed;
  }

  /**
   * Replaces the member list of the live ring. A node that is no longer listed is neither sent to nor heard: if it is
   * in the ring, the ring re-forms without it. New nodes can join. Over udp a removed
   * node still receives what this node sends; it should stop, or remove this node too. Timeouts that depend on the
   * number of members change by `totem.reconfigure`.
   *
   * Resolves when the new members can be sent to. If the transport fails, the ring keeps the new list all the same.
   * @throws RangeError for an invalid list; the system's error when a socket cannot be opened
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

  /** The senders whose packets were dropped as malformed most recently, and why. */
  get refusals(): readonly PeerError[] {
    return this.#errorLimiter.latest;
  }

  /** Sends a leave message, so that the others need not wait for a timeout, and closes the transport. */
  async leave(): Promise<void> {
    this.totem.leave();
    await this.close();
  }

  /** Stops without notifying the others, as if the process had died, and closes the transport. */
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

  /** Deferred, because the transport is still handling the packet that proves it. */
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

  /** Deferred, because a reload changes the links during a delivery. */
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

  /** Runs the timers that are due. Called at a deadline, or after the clock has been changed. */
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
