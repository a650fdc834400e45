import { C_TOTEM_BEHAVIOUR, type TotemBehaviour } from "../../src/totem-behaviour.ts";
import { NODE_ID_AT, PacketType, TYPE_AT } from "../../src/wire/header.ts";
import { mcast, orfToken, readToken } from "../protocol/scripted-packets.ts";
import { BEFORE_FIRST_TOKEN_SEQ, ScriptedRing, type Sent } from "../protocol/scripted-ring.ts";
import { JoinLayout, LEAVE_NODE_ID, RING_SEQUENCE_STEP } from "../wire-layout.ts";
import { CapturedSends, messagesOf, ringName } from "./captured-sends.ts";
import { addressOf, type Capture, type CapturedPacket, packetBytes, readCapture } from "./captures.ts";
import { comparable, shownBy } from "./comparison.ts";
import { lossesOf } from "./losses.ts";
import type { ReplayOptions } from "./replay-options.ts";

/** A packet to this node itself takes this long. */
const SELF_MS = 0.08;
/** How long the replay runs past the last captured packet, because our timers may fire slightly later than C's did. */
const LATE_MS = 10;
/** How long the ring has been idle before the last visit: more than a merge timeout, less than a hold. */
const IDLE_MS = 600;
/** Rotations after which every member of an idle ring knows that the token is held. */
const IDLE_VISITS = 40;
/** The sender of the messages that the capture does not hold. */
const UNKNOWN_SENDER = 99;

/** Plays the part of a C node in a capture with our ring. */
export class CapturedNode {
  readonly #capture: Capture;
  readonly #packets: readonly CapturedPacket[];
  readonly #address: string;
  readonly #sends: CapturedSends;
  readonly #ring: ScriptedRing;
  readonly #toSelf: { readonly atMs: number; readonly bytes: Uint8Array }[] = [];
  readonly #ours: Sent[] = [];
  readonly #fromMs: number;
  #lastTokenSeq = BEFORE_FIRST_TOKEN_SEQ;
  #highest = 0;
  #seqSent = 0;
  /** Every mcast of the capture, encapsulated ones included, by ring and sequence. */
  readonly #known: Map<string, Uint8Array>;
  readonly #options: ReplayOptions;

  constructor(name: string, options: ReplayOptions, behaviour: TotemBehaviour = C_TOTEM_BEHAVIOUR) {
    this.#options = options;
    const { node } = options;
    this.#capture = readCapture(name);
    this.#address = addressOf(this.#capture, node);
    this.#known = messagesOf(this.#capture);
    const from = options.fromMs ?? Number.NEGATIVE_INFINITY;
    const to = options.toMs ?? Number.POSITIVE_INFINITY;
    this.#packets = inOrder(this.#capture.packets).filter(({ t_ms }) => t_ms >= from && t_ms <= to);
    this.#sends = new CapturedSends({ ...this.#capture, packets: this.#packets }, node);
    const first = options.ring ? this.#packets[0] : this.#packets.find((packet) => this.#isMine(packet));
    if (first === undefined) throw new Error(`${name} has no packet to replay for node ${node}`);
    this.#fromMs = first.t_ms;
    this.#ring = new ScriptedRing({
      nodeId: node,
      nodeCount: Object.keys(this.#capture.nodes).length,
      settings: options.settings ?? {},
      behaviour,
      source: this.#sends,
    });
  }

  #isMine(packet: CapturedPacket): boolean {
    return packet.src === this.#address;
  }

  /** Returns the packets that the C node sent and those that our ring sent in its place, as comparable texts. */
  replay(): { theirs: string[]; ours: string[] } {
    this.#prepare();
    const lost = lossesOf({ ...this.#capture, packets: this.#packets }, this.#options.node);
    this.#packets.forEach((packet, index) => {
      if (packet.t_ms < this.#fromMs) return;
      if (this.#isMine(packet)) {
        this.#cause(packet, index);
      } else if (this.#hears(packet) && !lost.has(packet)) {
        this.#settle(packet.t_ms);
        this.#receive(packetBytes(packet));
      }
    });
    this.#settle(this.#packets.at(-1)!.t_ms + LATE_MS);
    const theirs = this.#packets.filter((packet) => this.#isMine(packet) && packet.t_ms >= this.#fromMs);
    const { leftOut, node } = this.#options;
    const captured = theirs.map(packetBytes);
    const shown = this.#ours.map(({ bytes }) => bytes).filter(shownBy(captured, leftOut));
    return { theirs: comparable(captured, node), ours: comparable(shown, node) };
  }

  #hears({ src, dst, t_ms }: CapturedPacket): boolean {
    const { cut = [], dropFromMs = Number.POSITIVE_INFINITY } = this.#options;
    if (t_ms >= dropFromMs || cut.some((id) => this.#capture.nodes[String(id)] === src)) return false;
    const addresses = Object.values(this.#capture.nodes);
    const isMulticast = !dst.some((to) => addresses.includes(to));
    return isMulticast || dst.includes(this.#address);
  }

  /** Brings the ring into its state at the start of the replay. */
  #prepare(): void {
    const ring = this.#ring;
    const options = this.#options;
    const packets = this.#packets;
    if (!options.ring) {
      const first = packets.find((packet) => this.#isMine(packet));
      if (first === undefined) throw new Error(`node ${options.node} sent no packet`);
      ring.nowMs = first.t_ms;
      ring.start((first.decoded["ring_seq"] as number) - 1);
      this.#collect();
      return;
    }
    const { sequence, members, messages } = options.ring;
    const { node } = options;
    const lastVisitMs = options.lastVisitMs ?? this.#fromMs - 1;
    ring.nowMs = lastVisitMs - IDLE_MS;
    // A node starts with the stored sequence plus one.
    ring.start(sequence - RING_SEQUENCE_STEP - 1);
    if (members.length > 1) ring.agree(members).commit().recover();
    else ring.agree(members).loopBack().recover();
    ring.install();
    this.#hearMessages(1, messages);
    for (let i = 0; i < IDLE_VISITS - 1; i++) ring.token({ seq: messages });
    this.#settle(lastVisitMs);
    this.#lastTokenSeq = this.#tokenBefore(members.length) ?? 0;
    const visits = options.recent ?? [messages];
    visits.forEach((seq, i) => {
      this.#hearMessages(this.#highest + 1, seq);
      const laterVisits = visits.length - 1 - i;
      const tokenSeq = this.#lastTokenSeq - laterVisits * members.length;
      ring.receive(orfToken({ ringId: ring.ring.ringId, seq, tokenSeq, aru: messages, aruAddr: node }));
    });
    if (options.gatherSinceMs !== undefined) {
      ring.nowMs = options.gatherSinceMs;
      ring.ring.forceGather();
      ring.loopBack();
      const joinOf = ring.ofType(PacketType.join).at(-1)!.bytes;
      for (const id of options.heard ?? []) ring.receive(withSender(joinOf, id));
    }
    ring.sent.length = 0;
    ring.looped.length = 0;
    this.#settle(this.#fromMs - 0.001);
    this.#ours.length = 0;
  }

  /** Feeds in the messages from before the replay, with their captured bytes if a later packet repeats them. */
  #hearMessages(from: number, to: number): void {
    const { ringId } = this.#ring.ring;
    for (let seq = from; seq <= to; seq++) {
      if (this.#options.missing?.includes(seq)) continue;
      const name = `${ringId.representative}.${ringId.sequence}/${seq}`;
      this.#ring.receive(this.#known.get(name) ?? mcast(UNKNOWN_SENDER, ringId, seq, ""));
    }
    this.#highest = Math.max(this.#highest, to);
  }

  /** Derives from the capture the token_seq of the last visit before the replay. */
  #tokenBefore(memberCount: number): number | undefined {
    const { ringId } = this.#ring.ring;
    const name = `${ringId.representative}.${ringId.sequence}`;
    const isToken = (packet: CapturedPacket): boolean =>
      packet.decoded.msg === "orf_token" && ringName(packet) === name;
    const token = this.#packets.find(
      (packet) => isToken(packet) && (this.#isMine(packet) || this.#hears(packet)),
    );
    if (!token) return undefined;
    const tokenSeq = token.decoded["token_seq"] as number;
    // If the first token is outgoing, its visit has already begun. If it is incoming, the visit is still to come.
    if (!this.#isMine(token)) return tokenSeq - memberCount;
    return this.#options.leftOut === "idle tokens" ? tokenSeq - 1 - memberCount : tokenSeq - 1;
  }

  /** Reproduces the action of the application or operator, if any, that made the C node send this packet. */
  #cause({ t_ms, decoded }: CapturedPacket, index: number): void {
    const { ring } = this.#ring;
    if (decoded.msg === "token_hold_cancel") {
      this.#settle(t_ms);
      const nextVisit = this.#nextVisit(index);
      if (nextVisit !== undefined) this.#fillIdleRotations(nextVisit - 1);
      ring.wakeHeldToken();
    } else if (decoded.msg === "memb_join" && decoded.header.nodeid === LEAVE_NODE_ID) {
      this.#settle(t_ms);
      ring.leave();
    } else if (decoded.msg === "orf_token") {
      this.#fillIdleRotations((decoded["token_seq"] as number) - 1);
    }
    this.#collect();
  }

  /** The token_seq of the first visit after a packet, if the capture has one. */
  #nextVisit(index: number): number | undefined {
    for (const packet of this.#packets.slice(index + 1)) {
      if (packet.decoded.msg !== "orf_token") continue;
      const tokenSeq = packet.decoded["token_seq"] as number;
      if (this.#isMine(packet)) return tokenSeq - 1;
      if (this.#hears(packet)) return tokenSeq;
    }
    return undefined;
  }

  #receive(bytes: Uint8Array): void {
    if (bytes[TYPE_AT] === PacketType.orfToken) this.#receiveToken(bytes);
    else this.#ring.receive(bytes);
    this.#collect();
  }

  #receiveToken(bytes: Uint8Array): void {
    const { ringId } = this.#ring.ring;
    const token = readToken(bytes);
    this.#fillIdleRotations(token.tokenSeq - 1);
    if (this.#options.leftOut === "mcasts") {
      for (; this.#highest < token.seq; this.#highest++) {
        if (!this.#asksLater(this.#highest + 1)) {
          this.#ring.receive(mcast(UNKNOWN_SENDER, ringId, this.#highest + 1, ""));
        }
      }
    }
    this.#lastTokenSeq = Math.max(this.#lastTokenSeq, token.tokenSeq);
    this.#sends.tokenArrives(
      `${ringId.representative}.${ringId.sequence}`,
      token.seq,
      token.tokenSeq,
      token.backlog,
    );
    this.#ring.receive(bytes);
  }

  #asksLater(seq: number): boolean {
    const ownTokens = this.#packets.filter(
      (packet) => this.#isMine(packet) && packet.decoded.msg === "orf_token",
    );
    const requests = ownTokens.flatMap(({ decoded }) => decoded["rtr_list"] as readonly { seq: number }[]);
    return requests.some((request) => request.seq === seq);
  }

  /** Plays the visits up to `lastTokenSeq` that the capture omits because their tokens carried nothing new. */
  #fillIdleRotations(lastTokenSeq: number): void {
    const options = this.#options;
    const ring = this.#ring;
    if (options.leftOut !== "idle tokens") return;
    const { ringId } = ring.ring;
    if (options.ring === undefined) throw new Error("only an installed ring has idle tokens");
    const step = options.ring.members.length;
    while (this.#lastTokenSeq + step <= lastTokenSeq) {
      this.#lastTokenSeq += step;
      const seq = this.#seqSent;
      const tokenSeq = this.#lastTokenSeq;
      this.#sends.tokenArrives(`${ringId.representative}.${ringId.sequence}`, seq, tokenSeq, 0);
      ring.receive(orfToken({ ringId, seq, tokenSeq }));
      this.#collect();
    }
  }

  /** Handles own packets and timers in the order in which they are due. */
  #settle(untilMs: number): void {
    for (;;) {
      const self = this.#toSelf[0];
      const selfMs = self ? self.atMs : Number.POSITIVE_INFINITY;
      const dueMs = Math.min(selfMs, this.#ring.nextWakeMs);
      if (dueMs > untilMs) break;
      if (self !== undefined && selfMs <= this.#ring.nextWakeMs) {
        this.#toSelf.shift();
        this.#ring.nowMs = Math.max(this.#ring.nowMs, selfMs);
        this.#receive(self.bytes);
      } else {
        this.#ring.wakeNext();
        this.#collect();
      }
    }
    this.#ring.nowMs = Math.max(this.#ring.nowMs, untilMs);
  }

  /** Collects the packets that the ring has just sent. */
  #collect(): void {
    const ring = this.#ring;
    const toSelf = this.#toSelf;
    const options = this.#options;
    const atMs = ring.nowMs + SELF_MS;
    for (const bytes of ring.looped.splice(0)) toSelf.push({ atMs, bytes });
    for (const sent of ring.sent.splice(0)) {
      if (sent.bytes[TYPE_AT] === PacketType.orfToken) this.#seqSent = readToken(sent.bytes).seq;
      if (sent.to === options.node) toSelf.push({ atMs, bytes: sent.bytes });
      if (sent.to !== options.node || this.#capturesSelf) this.#ours.push(sent);
    }
  }

  get #capturesSelf(): boolean {
    return this.#packets.some((packet) => this.#isMine(packet) && packet.dst.includes(this.#address));
  }
}

/** Sorts packets by time and removes duplicates, because the windows of a capture overlap. */
function inOrder(packets: readonly CapturedPacket[]): CapturedPacket[] {
  const seen = new Set<string>();
  const distinct: CapturedPacket[] = [];
  for (const packet of packets) {
    const key = `${packet.t_ms} ${packet.src} ${packet.dst.join()} ${packet.hex}`;
    if (!seen.has(key)) distinct.push(packet);
    seen.add(key);
  }
  return distinct.sort((a, b) => a.t_ms - b.t_ms);
}

function withSender(join: Uint8Array, nodeId: number): Uint8Array {
  const bytes = join.slice();
  new DataView(bytes.buffer).setUint32(NODE_ID_AT, nodeId, true);
  new DataView(bytes.buffer).setUint32(JoinLayout.systemFromAt, nodeId, true);
  return bytes;
}
