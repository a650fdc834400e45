import { randomInt } from "node:crypto";
import { ByteSpan } from "@corosync/codec";
import {
  type LogLevel,
  LogLimiter,
  type PeerError,
  STAMP_BYTES,
  unreadableFormat,
  withStamp,
} from "@corosync/codec/internal";
import type { QuarantineEvent } from "@corosync/virtual-synchrony";
import { OutOfBandChannel } from "@corosync/virtual-synchrony/internal";
import type { TransitionPolicy } from "./group/totem-groups.ts";
import { memberList, withSender } from "./member-list.ts";
import type { PacketBatch, RingEnvironment } from "./ring/environment.ts";
import type { Evidence } from "./ring/failure-detector.ts";
import type { TotemConfig } from "./ring/totem-config.ts";
import { Totem } from "./totem.ts";
import type { TotemBehaviour } from "./totem-behaviour.ts";
import type { Member, OpenTransport, Transport, TransportReceiver } from "./transport/transport.ts";
import { senderInEarlierRing } from "./wire/earlier-ring.ts";
import { introduces, NO_NODE, PacketType, TYPE_AT } from "./wire/header.ts";
import { decodeOutOfBand, encodeOutOfBand, OUT_OF_BAND_BYTES } from "./wire/out-of-band.ts";

/** The most tokens that are queued. Any more would be duplicates. */
const WAITING_TOKENS_MAX = 8;
/** The most packets that wait for the ring id store, in each direction. Further ones are dropped, as by a socket. */
const HELD_PACKETS_MAX = 256;
/** How long `close` waits for a write of the ring id, in milliseconds. */
const STORE_AT_CLOSE_MS = 1000;
/** The interval at which a congested transport is checked, in milliseconds. */
const CONGESTION_POLL_MS = 1;
/**
 * The pause before a visit that has room for more messages. A token that returns at once finds only a message or two,
 * yet costs every node as much as one that finds thirty, and takes CPU time from the programs that multicast.
 */
const BATCHING_PAUSE_MS = 0.05;

/** The clock, timers and random numbers, either real or simulated. */
export interface EventLoop {
  /** Milliseconds of a monotonic clock. */
  now(): number;
  /** Runs `task` in a later turn, after the tasks that are already scheduled. */
  schedule(task: () => void): void;
  /** Runs `task` after `delayMs`, or a little later. Returns a function that cancels it. */
  setTimer(delayMs: number, task: () => void): () => void;
  /** Returns a random integer in 0..limit-1. */
  random(limit: number): number;
}

/** The real clock, timers and random numbers. */
export const SYSTEM_LOOP: EventLoop = {
  now: () => performance.now(),
  schedule: (task) => void setImmediate(task),
  setTimer: (delayMs, task) => {
    const timer = setTimeout(task, Math.max(1, Math.ceil(delayMs)));
    return () => clearTimeout(timer);
  },
  random: (limit) => randomInt(limit),
};

/** Stores the last ring sequence, so that none is used twice. Usually a `RingIdFile`. */
export interface RingIdStore {
  /** The stored sequence, 0 when there is none. */
  load(): number;
  /**
   * Stores the sequence, and returns or resolves once it would survive the process. The ring pauses until then.
   * @throws when it cannot be stored
   */
  store(sequence: number): void | Promise<void>;
}

/** A packet that waits for its turn. */
interface WaitingPacket {
  readonly packet: ByteSpan;
  readonly from: string;
}

/** What waits for a write of the ring sequence. */
interface Held {
  readonly incoming: WaitingPacket[];
  readonly outgoing: { readonly nodeId: number; readonly token: Uint8Array }[];
}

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
  const { nodeId, config, log } = options;
  const members = memberList(nodeId, options.members);
  const transport = await options.transport({ nodeId, members, config, log });
  return new TotemDriver({ ...options, members }, transport);
}

/**
 * Runs a `Totem`: provides its clock, timers, transport and ring id store, and passes it packets one at a time. A
 * packet that the node sends to itself arrives in a later turn of the event loop, never within the call that sent it
 * (spec totem 6.2).
 *
 * At most one ORF token is handled per turn, and the packets that follow it are handled before the next token.
 * Otherwise a saturated ring would visit a node up to 32 times in one turn, starving timers and clients. Tokens also
 * wait until the kernel has accepted the packets of the last visit. This applies the network's back-pressure. While other
 * programs multicast a stream of small messages, the driver pauses briefly before each token.
 *
 * While the ring sequence is being written, the ring is paused: it gets no packets and no timers, and its commit token
 * is held back. To the protocol this is a pause of the process, but the event loop goes on serving everything else.
 */
export class TotemDriver implements RingEnvironment, TransportReceiver {
  /** The protocol: groups to join, the state of the ring, its counters. */
  readonly totem: Totem;
  /** Carries messages to other configured nodes, in whichever ring they are. */
  readonly channel: OutOfBandChannel;
  readonly #loop: EventLoop;
  readonly #errorLimiter = new LogLimiter();
  #listed: readonly Member[];
  #wakeAtMs = Number.POSITIVE_INFINITY;
  #cancelWake: () => void = () => undefined;
  #toSelf: Uint8Array[] = [];
  /** A token was let through in this turn, or the transport is congested. */
  #tokensWait = false;
  /** Whether the waiting token has had its batching pause. */
  #hasPaused = false;
  readonly #tokens: WaitingPacket[] = [];
  /** Null unless the ring sequence is being written. */
  #held: Held | null = null;
  /** Settles when the latest write of the ring sequence has ended. */
  #storing: Promise<void> | undefined;
  /** The packets that arrived during the last such write, while they are handed to the ring. */
  #backlog: WaitingPacket[] = [];
  /** The nodes that have restarted since this node last installed a ring. */
  readonly #restarted = new Set<number>();
  /** Whether this node has committed to a ring and not installed one since. */
  #isInstalling = false;
  #closed = false;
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
    const { packetBytes } = transport;
    this.totem = new Totem(nodeId, config, this, { packetBytes, transitions, behaviour });
    this.channel = new OutOfBandChannel({
      datagramBytes: packetBytes - OUT_OF_BAND_BYTES - STAMP_BYTES,
      now: () => loop.now(),
      setTimer: (delayMs, task) => loop.setTimer(delayMs, task),
      random: (limit) => loop.random(limit),
      isPeer: (id) => id !== nodeId && this.#listed.some((member) => member.nodeId === id),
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
   * in the ring, the ring re-forms without it at once. New nodes can join. Over udp a removed
   * node still receives what this node sends; it should stop, or remove this node too. Timeouts that depend on the
   * number of members change by `totem.reconfigure`.
   *
   * Resolves when the new members can be sent to.
   * @throws RangeError for an invalid list; the system's error when a socket cannot be opened
   */
  async setMemberList(members: readonly Member[]): Promise<void> {
    const before = this.#listed;
    this.#listed = memberList(this.#options.nodeId, members);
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
    this.#closed = true;
    this.totem.stop();
    this.channel.close();
    this.#cancelWake();
    await this.transport.close();
    if (this.#held === null) return;
    // Wait for the write of the ring id, because the caller may use its directory next. Give up if the disk stalls.
    await new Promise<void>((resolve) => {
      const cancel = this.#loop.setTimer(STORE_AT_CLOSE_MS, resolve);
      void this.#storing?.then(cancel).then(resolve);
    });
  }

  // Calls from the transport

  receive(packet: ByteSpan, from: string): void {
    const { nodeId } = this.#options;
    if (introduces(packet, nodeId)) {
      // Two nodes with the same id ignore each other. Without this warning each would silently run alone.
      this.refused(
        from,
        `the sender has the same node id as this node (${nodeId}), or replays its packets; node ids must be unique`,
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
    if (this.#isOutdated(packet)) return;
    if (this.#options.discoverMembers) this.#discover(packet, from);
    this.#take(packet, from);
  }

  /**
   * Whether a member has sent the packet before it joined this ring. The ring would take it for a sign of a restart,
   * and end. With replay protection a restart is proven, so this one is merely late (spec replay 2).
   */
  #isOutdated(packet: ByteSpan): boolean {
    const { totem } = this;
    const sender = senderInEarlierRing(packet, totem.ringId);
    if (sender === NO_NODE || totem.state !== "operational" || !totem.members.includes(sender)) return false;
    return this.transport.isProven?.(sender) === true && !this.#restarted.has(sender);
  }

  refused(from: string, reason: string): void {
    this.totem.malformed(from, reason);
  }

  multicastSent(ok: boolean): void {
    this.totem.multicastSent(ok);
  }

  suspect(nodeId: number, evidence: Evidence): void {
    if (evidence === "restarted") this.#restarted.add(nodeId);
    this.totem.suspect(nodeId, evidence);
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
    return this.#options.discoverMembers === true || this.#listed.some((member) => member.nodeId === nodeId);
  }

  peers(): readonly number[] {
    return this.#listed.map(({ nodeId }) => nodeId).filter((id) => id !== this.#options.nodeId);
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

  sendToken(nodeId: number, token: Uint8Array, length: number): boolean {
    if (this.#held !== null) {
      const { outgoing } = this.#held;
      if (outgoing.length < HELD_PACKETS_MAX) outgoing.push({ nodeId, token: token.slice(0, length) });
      return this.isListed(nodeId);
    }
    if (nodeId !== this.#options.nodeId) return this.transport.sendToken(nodeId, token, length);
    this.#sendToSelf(token.slice(0, length));
    return true;
  }

  wakeAt(deadlineMs: number): void {
    if (this.#wakeAtMs <= deadlineMs) return;
    this.#cancelWake();
    this.#wakeAtMs = deadlineMs;
    this.#cancelWake = this.#loop.setTimer(deadlineMs - this.#loop.now(), this.wake);
  }

  persistRingSequence(sequence: number): void {
    // A packet that this node has missed could end the new ring, if someone delivered it later.
    this.transport.dropOvertaken?.();
    this.#isInstalling = true;
    try {
      const write = this.#options.ringIds.store(sequence);
      if (write instanceof Promise) this.#storing = this.#pauseFor(write, sequence);
    } catch (error) {
      this.#storeFailed(error);
    }
  }

  discardPending(): void {
    this.#backlog.length = 0;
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
    if (this.#held === null) this.totem.wake();
  };

  async #pauseFor(write: Promise<void>, sequence: number): Promise<void> {
    const held: Held = { incoming: [], outgoing: [] };
    this.#held = held;
    try {
      let isInTime = await this.#awaitWrite(write);
      // A node whose every write is too slow would stop the others each time it rejoins. It waits for a fast one.
      while (!isInTime && !this.#closed && this.#listed.length > 1)
        isInTime = await this.#awaitWrite(this.#options.ringIds.store(sequence));
    } catch (error) {
      if (!this.#closed) this.#storeFailed(error);
      return;
    }
    // An error of the ring must be an uncaught exception, as with any other packet, not a rejection.
    this.#loop.schedule(() => this.#resume(held));
  }

  /** @returns whether the write ended before the other nodes could exclude this one */
  async #awaitWrite(write: void | Promise<void>): Promise<boolean> {
    let isInTime = true;
    const cancel = this.#loop.setTimer(this.totem.silenceLimitMs, () => {
      isInTime = false;
      if (!this.#closed) this.#options.onStalled?.();
    });
    try {
      await write;
    } finally {
      cancel();
    }
    return isInTime;
  }

  #resume({ incoming, outgoing }: Held): void {
    if (this.#closed) return;
    this.#held = null;
    for (const { nodeId, token } of outgoing) this.sendToken(nodeId, token, token.length);
    // Timers come first, as after a pause of the process: they decide whether the packets are too old.
    this.#backlog = incoming;
    this.wake();
    // `discardPending` may empty the list while a packet is handled.
    for (;;) {
      const next = incoming.shift();
      if (next === undefined) return;
      this.#take(next.packet, next.from);
    }
  }

  #storeFailed(error: unknown): void {
    this.totem.stop();
    this.#options.onFatal(error as Error);
  }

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
    if (this.#held !== null) {
      const { incoming } = this.#held;
      if (incoming.length < HELD_PACKETS_MAX) incoming.push({ packet: new ByteSpan(packet.copy()), from });
      return;
    }
    const isToken =
      packet.length > TYPE_AT && packet.view.getInt8(packet.offset + TYPE_AT) === PacketType.orfToken;
    if (!isToken) {
      this.handOver(packet, from);
      return;
    }
    const isAdmitted = this.#letThrough();
    if (isAdmitted) {
      this.handOver(packet, from);
    } else if (this.#tokens.length < WAITING_TOKENS_MAX) {
      this.#tokens.push({ packet: new ByteSpan(packet.copy()), from });
    }
  }

  /** Whether a token may be handled now. If not, `nextToken` tries again later. */
  #letThrough(): boolean {
    if (this.#tokensWait) return false;
    this.#tokensWait = true;
    if (this.transport.congested) {
      this.#loop.setTimer(CONGESTION_POLL_MS, this.#nextToken);
      return false;
    }
    const { sleep } = this.#options;
    if (sleep !== undefined && !this.#hasPaused && this.totem.couldSendMore) {
      this.#hasPaused = true;
      sleep(BATCHING_PAUSE_MS);
      // Wait two turns: the first reads the messages that programs sent during the pause.
      this.#loop.schedule(() => this.#loop.schedule(this.#nextToken));
      return false;
    }
    this.#hasPaused = false;
    this.#loop.schedule(this.#nextToken);
    return true;
  }

  readonly #nextToken = (): void => {
    this.#tokensWait = false;
    // These tokens belong to the ring that the node has left for COMMIT.
    if (this.#held !== null) this.#tokens.length = 0;
    const token = this.#tokens[0];
    if (token === undefined) return;
    const isAdmitted = this.#letThrough();
    if (!isAdmitted) return;
    this.#tokens.shift();
    this.handOver(token.packet, token.from);
  };

  /** Passes a packet to the ring. Simulations override this to observe the packet's effects. */
  protected handOver(packet: ByteSpan, from: string): void {
    this.totem.receive(packet, from);
    if (!this.#isInstalling || this.totem.state !== "operational") return;
    this.#isInstalling = false;
    this.#restarted.clear();
    this.transport.doubtOthers?.(this.totem.members);
  }

  #discover(packet: ByteSpan, from: string): void {
    const found = withSender(this.#listed, this.#options.nodeId, packet, from);
    if (found === null) return;
    this.setMemberList(found).catch((error: Error) =>
      this.log("error", `Could not add the discovered member: ${error.message}`),
    );
  }
}
