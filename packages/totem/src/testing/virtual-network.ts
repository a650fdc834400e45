import { ByteSpan } from "@corosync/codec";
import type { LogLevel } from "@corosync/support";
import type { ConfigurationChange, MembershipReason } from "@corosync/virtual-synchrony";
import type { PacketBatch, RingEnvironment } from "../ring/environment.ts";
import { type TotemConfig, type TotemSettings, totemConfig } from "../ring/totem-config.ts";
import { Totem } from "../totem.ts";
import { C_TOTEM_BEHAVIOUR, TOTEM_BEHAVIOUR } from "../totem-behaviour.ts";

/**
 * Returns a pseudorandom generator (mulberry32) of numbers from 0 up to, but not including, 1. The same seed always
 * produces the same numbers.
 */
export function seededRandom(seed: number): () => number {
  let state = seed >>> 0;
  return () => {
    state = (state + 0x6d2b79f5) >>> 0;
    let t = state;
    t = Math.imul(t ^ (t >>> 15), t | 1);
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61);
    return ((t ^ (t >>> 14)) >>> 0) / 0x1_0000_0000;
  };
}

/** An event that was delivered to the application of a `VirtualNode`: a message or a configuration change. */
export type Seen =
  | { readonly kind: "message"; readonly from: number; readonly text: string }
  | { readonly kind: "change"; readonly change: ConfigurationChange };

interface Event {
  readonly atMs: number;
  run(): void;
}

export interface SentPacket {
  readonly from: number;
  readonly to: number;
  readonly bytes: Uint8Array;
}

/** The sender name (`from`) with which a `VirtualNode` receives the packets that it has sent to itself. */
export const OWN = "this node";

/** More events than this count as a packet storm. A ring of a few nodes causes far fewer, even under load. */
const EVENTS_A_SECOND_MAX = 400_000;

/**
 * A simulated cluster of `Totem` state machines for tests. The cluster runs in virtual time, over a network with
 * configurable delay and packet loss. Runs are deterministic: the same seed always produces the same run.
 *
 * @example
 * ```ts
 * import { VirtualNetwork } from "@corosync/totem/testing";
 *
 * const network = new VirtualNetwork();
 * const ids = [1, 2, 3];
 * for (const id of ids) network.add(id, ids).start();
 * network.runUntil(() => network.isRing(ids));
 *
 * network.split([1, 2], [3]);
 * network.runUntil(() => network.isRing([1, 2]) && network.isRing([3]));
 * ```
 */
export class VirtualNetwork {
  nowMs = 1000;
  /** The probability that a packet between two different nodes is lost. */
  loss = 0;
  delayMs = 0.1;
  jitterMs = 0;
  /** The delay of a packet that a node sends to itself, in milliseconds. */
  ownDelayMs = 0.001;
  readonly nodes = new Map<number, VirtualNode>();
  /** The ids of the nodes that imitate the behaviour of C Corosync. Set this property before you add those nodes. */
  cNodes: readonly number[] = [];
  /**
   * Called for each packet from one node to another, unless a partition separates the two. Return false to drop the
   * packet.
   */
  filter: (packet: SentPacket) => boolean = () => true;
  /** The number of simulation events that have run so far, such as packet arrivals and timer expiries. */
  events = 0;
  readonly #queue: Event[] = [];
  #second = 0;
  #eventsInSecond = 0;
  #partition: readonly (readonly number[])[] | null = null;
  readonly random: () => number;

  constructor(seed = 1) {
    this.random = seededRandom(seed);
  }

  /** Adds a node whose member list is `memberIds`. Call `start` on the returned node to start it. */
  add(
    nodeId: number,
    memberIds: readonly number[],
    settings: TotemSettings = {},
    storedSequence = 0,
  ): VirtualNode {
    return new VirtualNode(this, nodeId, memberIds, settings, storedSequence);
  }

  /**
   * Partitions the network. Each argument lists the node ids of one side, and packets pass only between nodes of the
   * same side. Call `heal` to end the partition.
   */
  split(...sides: readonly (readonly number[])[]): void {
    this.#partition = sides;
  }

  heal(): void {
    this.#partition = null;
  }

  schedule(atMs: number, run: () => void): void {
    let low = 0;
    let high = this.#queue.length;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.#queue[middle]!.atMs <= atMs) low = middle + 1;
      else high = middle;
    }
    this.#queue.splice(low, 0, { atMs, run });
  }

  send(from: number, to: number, bytes: Uint8Array): void {
    if (from !== to) {
      const areConnected = this.#partition?.some((side) => side.includes(from) && side.includes(to)) ?? true;
      if (!areConnected) return;
      if (!this.filter({ from, to, bytes })) return;
      if (this.random() < this.loss) return;
    }
    const delay = from === to ? this.ownDelayMs : this.delayMs + this.random() * this.jitterMs;
    this.schedule(this.nowMs + delay, () => {
      const node = this.nodes.get(to);
      if (node?.alive && node.memberIds.includes(from))
        node.receive(bytes, from === to ? OWN : `node ${from}`);
    });
  }

  /**
   * Runs the next simulation event if it is due at or before the virtual time `untilMs`. Returns true if an event ran.
   */
  step(untilMs = Number.POSITIVE_INFINITY): boolean {
    const [event] = this.#queue;
    if (event === undefined || event.atMs > untilMs) return false;
    this.#queue.shift();
    this.#countEvent(event.atMs);
    this.nowMs = Math.max(this.nowMs, event.atMs);
    event.run();
    return true;
  }

  /** Runs the simulation for `ms` milliseconds of virtual time. */
  run(ms: number): void {
    const end = this.nowMs + ms;
    let hasRun = true;
    while (hasRun) hasRun = this.step(end);
    this.nowMs = end;
  }

  /** A packet storm fails a test instead of making it last forever. */
  #countEvent(atMs: number): void {
    this.events++;
    const second = Math.floor(atMs / 1000);
    if (second !== this.#second) {
      this.#second = second;
      this.#eventsInSecond = 0;
    }
    this.#eventsInSecond++;
    if (this.#eventsInSecond > EVENTS_A_SECOND_MAX)
      throw new Error(`packet storm at ${atMs} ms: more than ${EVENTS_A_SECOND_MAX} events in one second`);
  }

  /**
   * Runs the simulation until `condition` returns true.
   * @param what a description of the condition, for the error message
   * @throws if the condition is still false after `limitMs` milliseconds of virtual time
   */
  runUntil(condition: () => boolean, limitMs = 60_000, what = "the condition"): void {
    const end = this.nowMs + limitMs;
    while (!condition()) {
      const hasRun = this.step(end);
      if (!hasRun) throw new Error(`timed out after ${limitMs} ms waiting for ${what}`);
    }
  }

  /** Returns true if the given nodes are all operational in the same ring, and that ring has no other members. */
  isRing(nodeIds: readonly number[]): boolean {
    const members = nodeIds.toSorted((a, b) => a - b).join();
    const totems = nodeIds.map((id) => this.nodes.get(id)?.totem);
    const sequence = totems[0]?.ringId.sequence;
    return totems.every(
      (totem) =>
        totem?.state === "operational" &&
        totem.ringId.sequence === sequence &&
        totem.members.join() === members,
    );
  }
}

/** A node of a `VirtualNetwork`. The node has joined one process group, in which it sends and records text messages. */
export class VirtualNode implements RingEnvironment {
  readonly totem: Totem;
  readonly config: TotemConfig;
  readonly seen: Seen[] = [];
  /**
   * This node's explanation for each new ring that it has installed. Different nodes may give different reasons for the
   * same ring.
   */
  readonly reasons: MembershipReason[] = [];
  readonly logs: string[] = [];
  readonly refused: string[] = [];
  /**
   * If true, the node ends the synchronization after each membership change immediately, as an executive without
   * services would.
   */
  acknowledge = true;
  alive = true;
  /** The delay that is added to each timer of this node, in milliseconds. */
  timerDelayMs = 0;
  #wakeAtMs = Number.POSITIVE_INFINITY;
  readonly #group;

  constructor(
    readonly network: VirtualNetwork,
    readonly nodeId: number,
    /**
     * The member list: the ids of the nodes with which this node exchanges packets. The list may be changed at any
     * time.
     */
    public memberIds: readonly number[],
    settings: TotemSettings = {},
    public storedSequence = 0,
  ) {
    network.nodes.set(nodeId, this);
    this.config = totemConfig(memberIds.length, settings);
    const behaviour = network.cNodes.includes(nodeId) ? C_TOTEM_BEHAVIOUR : TOTEM_BEHAVIOUR;
    this.totem = new Totem(nodeId, this.config, this, { behaviour });
    this.#group = this.totem.groups.join("a", {
      deliver: (from, message) => {
        this.seen.push({ kind: "message", from, text: Buffer.from(message.copy()).toString("latin1") });
      },
      configurationChanged: ({ reason, ...change }) => {
        this.seen.push({ kind: "change", change });
        if (change.kind === "regular" && reason !== undefined) this.reasons.push(reason);
        if (change.kind === "regular" && this.acknowledge) {
          network.schedule(network.nowMs, () => this.totem.groups.acknowledgeTransition());
        }
      },
    });
  }

  start(): void {
    this.totem.start(this.storedSequence);
  }

  receive(packet: Uint8Array, from: string): void {
    this.totem.receive(new ByteSpan(packet), from);
  }

  wake(): void {
    this.#wakeAtMs = Number.POSITIVE_INFINITY;
    this.totem.wake();
  }

  /** Stops without notifying the other nodes. */
  crash(): void {
    this.alive = false;
    this.totem.stop();
  }

  /** Multicasts a text message. Returns false if the send queue is full. */
  send(text: string): boolean {
    return this.#group.multicast(new ByteSpan(Buffer.from(text, "latin1")));
  }

  get messages(): string[] {
    return this.seen.filter((event) => event.kind === "message").map(({ text }) => text);
  }

  get changes(): ConfigurationChange[] {
    return this.seen.flatMap((event) => (event.kind === "change" ? [event.change] : []));
  }

  // Calls from the ring

  now(): number {
    return this.network.nowMs;
  }

  random(limit: number): number {
    return Math.floor(this.network.random() * limit);
  }

  multicast({ bytes, offsets, lengths, count }: PacketBatch): void {
    for (let i = 0; i < count; i++) this.#sendToOthers(bytes.slice(offsets[i]!, offsets[i]! + lengths[i]!));
  }

  multicastControl(packet: Uint8Array): void {
    this.#sendToOthers(packet.slice());
    this.network.send(this.nodeId, this.nodeId, packet.slice());
  }

  multicastProbe(packet: Uint8Array): void {
    this.#sendToOthers(packet);
  }

  sendToken(target: number, token: Uint8Array, length: number): boolean {
    if (!this.memberIds.includes(target)) return false;
    this.network.send(this.nodeId, target, token.slice(0, length));
    return true;
  }

  peers(): readonly number[] {
    return this.memberIds.filter((id) => id !== this.nodeId);
  }

  isListed(nodeId: number): boolean {
    return this.memberIds.includes(nodeId);
  }

  wakeAt(deadlineMs: number): void {
    if (deadlineMs >= this.#wakeAtMs) return;
    this.#wakeAtMs = deadlineMs;
    this.network.schedule(deadlineMs + this.timerDelayMs, () => {
      if (this.alive && this.#wakeAtMs === deadlineMs) this.wake();
    });
  }

  persistRingSequence(sequence: number): void {
    this.storedSequence = sequence;
  }

  discardPending(): void {}

  log(level: LogLevel, text: string): void {
    this.logs.push(`${level} ${text}`);
  }

  malformed(from: string, reason: string): void {
    this.refused.push(`${from}: ${reason}`);
  }

  #sendToOthers(packet: Uint8Array): void {
    for (const id of this.memberIds) if (id !== this.nodeId) this.network.send(this.nodeId, id, packet);
  }
}
