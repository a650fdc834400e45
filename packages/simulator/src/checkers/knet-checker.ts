import type { ByteSpan } from "@corosync/codec";
import type { KnetCore } from "@corosync/knet";
import type { Link } from "@corosync/knet/internal";
import type { KnetMessage, Packet } from "../network/packet.ts";
import { hashView } from "../runtime/byte-hash.ts";
import { Violation } from "./violation.ts";

/** The number of messages remembered for each sender. It exceeds knet's window of 4096. */
const REMEMBERED_MAX = 5000;
/** A message may be given up when more than this many others overtake its parts (spec knet 6.5). */
const OVERTAKEN_MAX = 30;
/** How late a link may be declared down, given that knet checks it every 200 ms. */
const TICK_SLACK_MS = 2 * 200;
/** The second byte of a frame that answers a ping. */
const PONG = 0x82;

/** The messages that one incarnation has received from another. */
class Inbox {
  newest = 0;
  readonly delivered = new Set<number>();
  /** A new iterator would have to pass over all deleted numbers, for every message. */
  readonly #oldest = this.delivered.values();
  /** The fragments received so far for each incomplete message. */
  readonly parts = new Map<KnetMessage, Set<number>>();

  forget(): void {
    while (this.delivered.size > REMEMBERED_MAX) this.delivered.delete(this.#oldest.next().value!);
    for (const message of this.parts.keys())
      if (message.number < this.newest - OVERTAKEN_MAX) this.parts.delete(message);
  }
}

/** The datagrams that came on a link since it was last down. */
interface LinkActivity {
  atMs: number;
  pongs: number;
  connected: boolean;
}

/**
 * Checks knet during one incarnation of a node. K1: it delivers only messages that were sent to it, unchanged and once.
 * K2: it delivers every message that arrived completely, unless replay protection refuses it.
 * K3: a link comes up only after the configured number of pongs,
 * and stays up only while packets arrive. K4: messages take the best link that is up and has no known fault.
 */
export class KnetChecks {
  readonly #inboxes = new Map<KnetMessage["sender"], Inbox>();
  readonly #heard = new Map<Link, LinkActivity>();
  #numbers = 0;
  /** The message in the datagram that is being read, and whether it was delivered. */
  #reading: KnetMessage | null = null;
  #delivered = false;

  /** @param readable returns true while datagrams are not encrypted */
  constructor(
    readonly nodeId: number,
    readonly readable: () => boolean,
  ) {}

  /** Records a message that the node passes to knet. */
  sent(bytes: Uint8Array, offset: number, length: number): KnetMessage {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    return { sender: this, number: ++this.#numbers, length, hash: hashView(view, offset, length) };
  }

  /** Checks K4 when a message is sent to a host on a link. */
  leaves(core: KnetCore, hostId: number, number: number): void {
    const up = [...core.hosts.get(hostId)!.links].filter((link) => link?.connected);
    const links = up.filter((link) => !link!.isRefused && !link!.isAvoided);
    if (links.length === 0) return;
    const best = Math.max(...links.map((link) => link!.times.priority));
    const link = links.find((link) => link!.number === number);
    if (link?.times.priority !== best)
      throw new Violation(
        "K4",
        `node ${this.nodeId} sends to node ${hostId} on link ${number}, which is not the best link`,
      );
  }

  /** Checks an arriving datagram. `read` passes it to knet. */
  arrives(core: KnetCore, from: number, packet: Packet, nowMs: number, read: () => void): void {
    const { message } = packet;
    const link = core.hosts.get(from)?.links[packet.link];
    this.#reading = message;
    this.#delivered = false;
    const { rxNotFreshPackets } = core.counters;
    read();
    this.#reading = null;
    if (link !== undefined) this.#hears(link, packet, nowMs);
    if (core.counters.rxNotFreshPackets > rxNotFreshPackets) return;
    if (message !== null && core.hosts.get(from)?.reachable === true && this.#isUndelivered(message, packet))
      throw new Violation(
        "K2",
        `node ${this.nodeId} does not deliver message ${message.number} of node ${from}, ${message.length} bytes`,
      );
  }

  /** Whether all fragments of a message have arrived in time and knet has still not delivered it. */
  #isUndelivered(message: KnetMessage, { part, parts }: Packet): boolean {
    const inbox = this.#inboxOf(message);
    inbox.newest = Math.max(inbox.newest, message.number);
    inbox.forget();
    if (this.#delivered || inbox.delivered.has(message.number)) return false;
    if (parts === 1) return message.number > inbox.newest - REMEMBERED_MAX / 2;
    if (message.number < inbox.newest - OVERTAKEN_MAX) {
      // Such a straggler may take the buffer of any incomplete message.
      inbox.parts.clear();
      return false;
    }
    const came = inbox.parts.get(message) ?? new Set();
    inbox.parts.set(message, came.add(part));
    return came.size === parts;
  }

  /** Checks K1 when knet delivers a message. */
  delivers(from: number, { view, offset, length }: ByteSpan): void {
    const message = this.#reading;
    const name = `node ${this.nodeId} delivers ${length} bytes of node ${from}`;
    if (message === null) throw new Violation("K1", `${name}, but no message has arrived`);
    const { sender, number } = message;
    if (
      sender.nodeId !== from ||
      message.length !== length ||
      message.hash !== hashView(view, offset, length)
    )
      throw new Violation("K1", `${name}, which are not message ${number} of node ${sender.nodeId}`);
    const inbox = this.#inboxOf(message);
    if (inbox.delivered.has(number)) throw new Violation("K1", `${name} twice: message ${number}`);
    inbox.delivered.add(number);
    inbox.parts.delete(message);
    this.#delivered = true;
  }

  /** Forgets the messages of an unreachable host, as knet does. A duplicate in transit may be delivered again. */
  unreachable(hostId: number): void {
    for (const sender of this.#inboxes.keys()) if (sender.nodeId === hostId) this.#inboxes.delete(sender);
  }

  #inboxOf({ sender }: KnetMessage): Inbox {
    const inbox = this.#inboxes.get(sender) ?? new Inbox();
    this.#inboxes.set(sender, inbox);
    return inbox;
  }

  /** Checks K3 when a datagram has arrived. */
  #hears(link: Link, { span, message }: Packet, nowMs: number): void {
    const heard = this.#heardOf(link);
    heard.atMs = nowMs;
    if (message === null && span.view.getUint8(1) === PONG) heard.pongs++;
    if (link.connected && !heard.connected && this.readable()) {
      const needed = message === null ? link.times.pongCount + 1 : 1;
      if (heard.pongs < needed)
        throw new Violation(
          "K3",
          `node ${this.nodeId} marks ${nameOf(link)} as up after only ${heard.pongs} pongs`,
        );
    }
    heard.connected = link.connected;
  }

  /** Checks K3 each time knet has examined its links. @param pauseMs how long the node was paused before */
  ticked(core: KnetCore, nowMs: number, pauseMs: number): void {
    for (const { links } of core.hosts.values())
      for (const link of links) {
        if (link === undefined) continue;
        const heard = this.#heardOf(link);
        heard.atMs = Math.min(nowMs, heard.atMs + pauseMs);
        if (!link.connected && heard.connected) heard.pongs = 0;
        heard.connected = link.connected;
        const silentMs = nowMs - heard.atMs;
        if (link.connected && silentMs > link.times.pongTimeoutMs + link.latencyUs / 500 + TICK_SLACK_MS)
          throw new Violation(
            "K3",
            `node ${this.nodeId} keeps ${nameOf(link)} up, although nothing arrived for ${Math.round(silentMs)} ms`,
          );
      }
  }

  #heardOf(link: Link): LinkActivity {
    const heard = this.#heard.get(link) ?? { atMs: 0, pongs: 0, connected: false };
    this.#heard.set(link, heard);
    return heard;
  }

  /** K3: all links must be up once the network has been free of faults for long enough. */
  checkQuiescent(core: KnetCore): void {
    for (const { links } of core.hosts.values())
      for (const link of links)
        if (link?.connected === false)
          throw new Violation("K3", `node ${this.nodeId} keeps ${nameOf(link)} down, although it works`);
  }
}

function nameOf({ number, hostId }: Link): string {
  return `link ${number} to node ${hostId}`;
}
