import {
  describeMessage,
  type Incarnation,
  type OrderedMessage,
  type Position,
  type RingInstance,
} from "./incarnation.ts";
import { Violation } from "./violation.ts";
import { MCAST, readTrailer, TRAILER_BYTES } from "./wire-format.ts";

/** Offsets of a process-group packet after the mcast's header (spec totem 14.1). */
const FRAGMENTED_AT = MCAST.payloadAt + 4;
const CONTINUATION_AT = MCAST.payloadAt + 5;
const COUNT_AT = MCAST.payloadAt + 6;
const LENGTHS_AT = MCAST.payloadAt + 8;

/** The unfinished message and last message number in each of a sender's two queues: normal and synchronization. */
interface Sender {
  readonly open: readonly [OpenMessage, OpenMessage];
  readonly last: [number, number];
}

/**
 * Reconstructs the total order of messages from the packets that are sent. M1: each message was multicast and appears
 * once. M9: within each queue, a sender's messages appear in the order in which it multicast them (spec totem 10.5).
 * M10: no message precedes one that its sender had already delivered.
 */
export class MessageOrder {
  /** The number of messages so far. */
  messages = 0;
  readonly #senders = new Map<Incarnation, Sender>();

  /** Reads a packet of the process-group layer when it is first sent. */
  packet(incarnation: Incarnation, ring: RingInstance, seq: number, view: DataView): void {
    const queue = incarnation.synchronizing ? 1 : 0;
    const sender = this.#sender(incarnation);
    const open = sender.open[queue]!;
    const fragmented = view.getUint8(FRAGMENTED_AT);
    const continuation = view.getUint8(CONTINUATION_AT);
    const isEmpty = fragmented === 0 && view.getUint16(LENGTHS_AT, true) === 0;
    if (isEmpty && open.fragment !== 0) {
      // The sender abandons the fragments. M7 requires that it sends the message again.
      open.close();
      return;
    }
    if (continuation !== open.fragment)
      throw new Violation(
        "M1",
        `node ${incarnation.name}: packet ${seq} continues fragment ${continuation}, ${open.fragment} was the last`,
      );
    const count = view.getUint16(COUNT_AT, true);
    let at = LENGTHS_AT + 2 * count;
    for (let i = 0; i < count; i++) {
      const length = view.getUint16(LENGTHS_AT + 2 * i, true);
      open.add(view, at, length);
      at += length;
      if (i < count - 1 || fragmented === 0) {
        this.#complete(incarnation, ring, seq, open, sender.last, queue);
        open.close();
      }
    }
    open.fragment = fragmented;
  }

  #sender(incarnation: Incarnation): Sender {
    let sender = this.#senders.get(incarnation);
    if (sender === undefined) {
      sender = { open: [new OpenMessage(), new OpenMessage()], last: [-1, -1] };
      this.#senders.set(incarnation, sender);
      for (const known of this.#senders.keys()) if (!known.alive) this.#senders.delete(known);
    }
    return sender;
  }

  #complete(
    incarnation: Incarnation,
    ring: RingInstance,
    seq: number,
    open: OpenMessage,
    last: [number, number],
    queue: 0 | 1,
  ): void {
    if (open.lengthBytes < TRAILER_BYTES)
      throw new Violation("M1", `node ${incarnation.name} sends a message of ${open.lengthBytes} bytes`);
    const { nodeId, incarnation: incarnationNumber, number, hash } = readTrailer(open.tail, 0);
    const sent = incarnation.unsent.get(number);
    if (
      nodeId !== incarnation.nodeId ||
      incarnationNumber !== incarnation.number ||
      sent === undefined ||
      sent.hash !== hash
    )
      throw new Violation(
        "M1",
        `node ${incarnation.name} sends message ${number} of ${nodeId}, which it never multicast`,
      );
    incarnation.unsent.delete(number);
    const { synchronizing, cause, client } = sent;
    const message: OrderedMessage = {
      number,
      client,
      sender: incarnation,
      ring,
      index: ring.end,
      seq,
    };
    const own = synchronizing ? 1 : 0;
    if (number <= last[own] || (queue === 1 && own === 0))
      throw new Violation("M9", `${describeMessage(message)} is sent after message ${last[own]}`);
    last[own] = number;
    checkCause(cause, message);
    ring.append(message);
    this.messages++;
  }
}

function checkCause(cause: Position | null, message: OrderedMessage): void {
  const { ring, index } = message;
  if (cause === null || cause.ring.ambiguous) return;
  const earlier = cause.ring === ring ? cause.index < index : cause.ring.sequence < ring.sequence;
  if (!earlier)
    throw new Violation(
      "M10",
      `${describeMessage(message)} comes before its cause in ring ${cause.ring.name}`,
    );
}

/** A partly sent message from one queue of one sender. */
export class OpenMessage {
  /** Number of the fragment that the next packet continues; 0 when it begins a message. */
  fragment = 0;
  lengthBytes = 0;
  /** The last bytes sent: the trailer when the message is complete. */
  readonly tail = new DataView(new ArrayBuffer(TRAILER_BYTES));

  add(view: DataView, at: number, length: number): void {
    this.lengthBytes += length;
    const { tail } = this;
    const fresh = Math.min(length, TRAILER_BYTES);
    const kept = TRAILER_BYTES - fresh;
    for (let i = 0; i < kept; i++) tail.setUint8(i, tail.getUint8(i + fresh));
    for (let i = 0; i < fresh; i++) tail.setUint8(kept + i, view.getUint8(at + length - fresh + i));
  }

  close(): void {
    this.fragment = 0;
    this.lengthBytes = 0;
  }
}
