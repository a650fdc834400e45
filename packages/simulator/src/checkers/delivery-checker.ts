import {
  describeMessage,
  type Incarnation,
  type OrderedMessage,
  type Position,
  type RingInstance,
} from "./incarnation.ts";
import { Violation } from "./violation.ts";
import type { Trailer } from "./wire-format.ts";

/** The messages that an incarnation delivered in one ring, up to the next. */
export class DeliveryLog {
  /** The index of the first message that has not been delivered yet. */
  next = 0;
  /** The value of `next` when the transitional configuration arrived, or null until then. */
  regularEnd: number | null = null;
  readonly transitional: OrderedMessage[] = [];
  /** The last message delivered. */
  last: Position | null = null;

  constructor(
    readonly incarnation: Incarnation,
    readonly ring: RingInstance,
    readonly members: readonly number[],
    last: Position | null,
  ) {
    this.last = last;
  }
}

/** The number of ring transitions that are remembered. */
const STEPS_MAX = 400;

/**
 * Compares the deliveries of the incarnations with the order in which messages were sent, and with each other.
 *
 * One rule covers M2, M3, M4 and M8: in a ring's regular configuration, an incarnation delivers that ring's messages
 * from the first on, without gaps.
 */
export class DeliveryChecker {
  readonly #steps = new Map<string, DeliveryLog>();

  /** Checks M1, M2, M3, M4 and M6 when an incarnation delivers a message whose bytes have the hash `contentHash`. */
  delivered(
    log: DeliveryLog,
    from: number,
    trailer: Trailer,
    contentHash: number,
    transitionalMembers: readonly number[] | null,
  ): void {
    const { incarnation, ring } = log;
    const { nodeId, number, hash } = trailer;
    const name = `message ${number} of node ${nodeId}`;
    if (hash !== contentHash || nodeId !== from)
      throw new Violation("M1", `node ${incarnation.name} delivers a damaged ${name}, from ${from}`);
    if (ring.ambiguous) return;
    if (transitionalMembers === null && !log.members.includes(from))
      throw new Violation(
        "M3",
        `node ${incarnation.name} delivers ${name} in ring ${ring.name}, which lacks the sender`,
      );
    if (transitionalMembers !== null && !transitionalMembers.includes(from))
      throw new Violation(
        "M6",
        `node ${incarnation.name} delivers ${name}, which is not in ${transitionalMembers}`,
      );
    const message = find(log, trailer, transitionalMembers !== null);
    if (message === null)
      throw new Violation(
        "M3",
        `node ${incarnation.name} delivers ${name} out of order in ring ${ring.name}`,
      );
    log.last = message;
    if (transitionalMembers !== null) log.transitional.push(message);
  }

  /**
   * M5, M7: an incarnation leaves a ring for the next one. Incarnations that go together must have delivered the same
   * messages.
   */
  stepped(log: DeliveryLog, to: RingInstance): void {
    const { ring } = log;
    if (ring.ambiguous || to.ambiguous) return;
    checkOwn(log);
    const key = `${ring.name}>${to.name}`;
    const other = this.#steps.get(key);
    if (other === undefined) {
      this.#steps.set(key, log);
      if (this.#steps.size > STEPS_MAX) this.#steps.delete(this.#steps.keys().next().value!);
      return;
    }
    const difference = differenceOf(other, log);
    if (difference === null) return;
    const nodes = `nodes ${other.incarnation.name} and ${log.incarnation.name}`;
    throw new Violation("M5", `from ring ${ring.name} to ${to.name}, ${nodes}: ${difference}`);
  }

  /** M8: in a stable ring, every message that was sent has been delivered. */
  checkQuiescent(log: DeliveryLog): void {
    const { ring, incarnation } = log;
    if (ring.ambiguous) return;
    for (let index = log.next; index < ring.end; index++) {
      const message = ring.message(index);
      if (message !== null)
        throw new Violation("M8", `node ${incarnation.name} did not deliver ${describeMessage(message)}`);
    }
  }
}

/** M7: before its next ring an incarnation must deliver all messages that it sent in this one. */
function checkOwn({ incarnation, ring, regularEnd, transitional }: DeliveryLog): void {
  const delivered = new Set(transitional);
  for (let index = regularEnd!; index < ring.end; index++) {
    const message = ring.message(index);
    if (message !== null && message.sender === incarnation && !delivered.has(message))
      throw new Violation(
        "M7",
        `node ${incarnation.name} left ring ${ring.name} without its own ${describeMessage(message)}`,
      );
  }
}

/** Advances to the message, or returns null if it is not found. Throws if that skips a required message. */
function find(log: DeliveryLog, trailer: Trailer, mayPassHoles: boolean): OrderedMessage | null {
  const { ring, incarnation } = log;
  for (; log.next < ring.end; log.next++) {
    const message = ring.message(log.next);
    if (message === null) continue;
    const { sender, number } = message;
    if (
      sender.nodeId === trailer.nodeId &&
      sender.number === trailer.incarnation &&
      number === trailer.number
    ) {
      log.next++;
      return message;
    }
    if (!mayPassHoles)
      throw new Violation("M4", `node ${incarnation.name} skips ${describeMessage(message)}`);
  }
  return null;
}

/** Compares the deliveries of two incarnations that left a ring together. Returns what is wrong, or null. */
function differenceOf(a: DeliveryLog, b: DeliveryLog): string | null {
  const { ring } = a;
  const [from, to] = [Math.min(a.regularEnd!, b.regularEnd!), Math.max(a.regularEnd!, b.regularEnd!)];
  for (let index = from; index < to; index++) {
    const message = ring.message(index);
    if (message !== null)
      return `only one delivers ${describeMessage(message)} before the transitional configuration`;
  }
  const first = a.transitional;
  const second = b.transitional;
  for (let i = 0; i < Math.max(first.length, second.length); i++)
    if (first[i] !== second[i])
      return `only one delivers ${describeMessage((first[i] ?? second[i])!)} after the transitional configuration`;
  return null;
}
