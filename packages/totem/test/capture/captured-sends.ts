import type { PacketSource } from "../../src/ring/environment.ts";
import { Encapsulated, Mcast } from "../../src/wire/mcast.ts";
import { readRingId } from "../../src/wire/ring-id-field.ts";
import { addressOf, type Capture, type CapturedPacket, packetBytes } from "./captures.ts";

/** Stands for the ring of a packet without a ring id, and for the ring before the first token arrives. */
const NO_RING_NAME = "none";

const fields = (packet: CapturedPacket) =>
  packet.decoded as unknown as {
    readonly msg: string;
    readonly seq: number;
    readonly token_seq: number;
    readonly backlog: number;
    readonly system_from: number;
    readonly ring_id?: { readonly rep: number; readonly seq: number };
  };

export function ringName(packet: CapturedPacket): string {
  const id = fields(packet).ring_id;
  return id ? `${id.rep}.${id.seq}` : NO_RING_NAME;
}

/** Every mcast of a capture by ring and sequence, including encapsulated ones. */
export function messagesOf(capture: Capture): Map<string, Uint8Array> {
  const messages = new Map<string, Uint8Array>();
  for (const packet of capture.packets) {
    if (packet.decoded.msg !== "mcast") continue;
    const bytes = packetBytes(packet);
    if (packet.decoded.header.encapsulated === Encapsulated.normal)
      messages.set(`${ringName(packet)}/${fields(packet).seq}`, bytes);
    else addMcast(messages, bytes.slice(Mcast.payloadAt));
  }
  return messages;
}

function addMcast(messages: Map<string, Uint8Array>, bytes: Uint8Array): void {
  const view = new DataView(bytes.buffer);
  const { representative, sequence } = readRingId(view, Mcast.ringIdAt, "mcast");
  messages.set(`${representative}.${sequence}/${view.getUint32(Mcast.seqAt, true)}`, bytes);
}

/** The substitute for a payload that the capture does not hold. */
const UNKNOWN_PAYLOAD = new Uint8Array([0]);

/**
 * Reconstructs the send queue of a captured node. At each token visit it offers as many packets as the node added to
 * the token's backlog, with the payloads that followed. The ring decides how many of them the visit may send
 * (spec totem 10.1).
 */
export class CapturedSends implements PacketSource {
  /** Payloads by ring and sequence. */
  readonly #payloads = new Map<string, Uint8Array>();
  /** The token this node sent, by ring and token_seq. */
  readonly #tokens = new Map<string, { backlog: number }>();
  readonly #lastSent = new Map<string, number>();
  /** Single-node rings, of which no token was captured. */
  readonly #tokenless = new Set<string>();
  #previousBacklog = 0;
  #ringNow = NO_RING_NAME;
  #seqNow = 0;
  #available = 0;
  #taken = 0;
  /** The token of the visit: ring, seq, token_seq and backlog as received. */
  #arrived = { ring: NO_RING_NAME, seq: 0, tokenSeq: 0, backlog: 0 };

  constructor(capture: Capture, node: number) {
    const address = addressOf(capture, node);
    const sent = capture.packets.filter((packet) => packet.src === address);
    for (const packet of sent) {
      const { msg, seq, token_seq, backlog, system_from } = fields(packet);
      const ring = ringName(packet);
      if (
        msg === "mcast" &&
        system_from === node &&
        packet.decoded.header.encapsulated === Encapsulated.normal
      ) {
        this.#payloads.set(`${ring}/${seq}`, packetBytes(packet).slice(Mcast.payloadAt));
        this.#tokenless.add(ring);
      } else if (msg === "orf_token") {
        this.#tokens.set(`${ring}/${token_seq}`, { backlog });
        this.#lastSent.set(ring, token_seq);
      }
    }
    for (const ring of this.#lastSent.keys()) this.#tokenless.delete(ring);
  }

  /** The token that is about to be handed to the ring. */
  tokenArrives(ring: string, seq: number, tokenSeq: number, backlog: number): void {
    this.#arrived = { ring, seq, tokenSeq, backlog };
    if (ring === this.#ringNow) return;
    this.#ringNow = ring;
    this.#previousBacklog = 0;
  }

  backlogPackets(): number {
    this.#seqNow = this.#arrived.seq;
    this.#taken = 0;
    this.#available = this.#queuedAtVisit();
    this.#previousBacklog = this.#available;
    return this.#available;
  }

  #queuedAtVisit(): number {
    const { ring, seq, tokenSeq, backlog } = this.#arrived;
    if (this.#tokenless.has(ring)) return this.#payloads.has(`${ring}/${seq + 1}`) ? 1 : 0;
    const sentToken = this.#tokens.get(`${ring}/${tokenSeq + 1}`);
    if (sentToken) {
      const backlogOfOthers = backlog - this.#previousBacklog;
      return Math.max(0, sentToken.backlog - backlogOfOthers);
    }
    return this.#isAfterLastCapturedToken(ring, tokenSeq) ? this.#payloadsFrom(seq + 1) : 0;
  }

  #isAfterLastCapturedToken(ring: string, tokenSeq: number): boolean {
    const lastSent = this.#lastSent.get(ring);
    return lastSent !== undefined && tokenSeq >= lastSent;
  }

  /** Counts the captured payloads of a visit during which the capture ends. */
  #payloadsFrom(first: number): number {
    let seq = first;
    while (this.#payloads.has(`${this.#arrived.ring}/${seq}`)) seq++;
    return seq - first;
  }

  beginVisit(): void {}

  nextPacket(target: Uint8Array, _view: DataView, offset: number): number {
    if (this.#taken >= this.#available) return 0;
    this.#taken++;
    const payload = this.#payloads.get(`${this.#ringNow}/${this.#seqNow + this.#taken}`) ?? UNKNOWN_PAYLOAD;
    target.set(payload, offset);
    return payload.length;
  }
}
