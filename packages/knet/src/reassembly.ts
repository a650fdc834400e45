import { invariantViolated } from "@corosync/support";
import { FRAGMENTS_MAX, MESSAGE_BYTES_MAX } from "./frame.ts";

/** The maximum number of messages from one sender that are reassembled at the same time. */
const MESSAGES_MAX = 32;
/** A message is discarded when its number is more than this far behind the newest. */
const AGE_MAX = 32;

/**
 * Puts the messages of one sender together (spec knet 6.5). Fragments may arrive in any order. All but the
 * last have the same length, which depends on the sender's links.
 */
export class Reassembly {
  readonly #messages: PartialMessage[] = [];
  #additions = 0;

  has(sequence: number): boolean {
    return this.#messages.some((message) => message.sequence === sequence);
  }

  /**
   * Takes a fragment. Returns the whole message if this was the last missing piece, else null. The message is
   * valid until the next call. A fragment that does not fit the others or exceeds the limit is dropped.
   */
  add(sequence: number, fragments: number, fragment: number, payload: Uint8Array): Uint8Array | null {
    if (fragments < 2 || fragments > FRAGMENTS_MAX || payload.length === 0) return null;
    if (fragment < 1 || fragment > fragments) return null;
    const message =
      this.#messages.find((candidate) => candidate.sequence === sequence) ?? this.#begin(sequence);
    message.lastAddition = ++this.#additions;
    if (!message.add(fragments, fragment, payload)) return null;
    message.sequence = FREE;
    return message.bytes.subarray(0, message.length);
  }

  /** Discards the messages that are too far behind the newest one, or ahead of it. */
  expire(newest: number): void {
    for (const message of this.#messages) {
      const behind = (newest - message.sequence) & 0xffff;
      if (behind > AGE_MAX) message.sequence = FREE;
    }
  }

  clear(): void {
    for (const message of this.#messages) message.sequence = FREE;
  }

  /** Takes a free slot, or else the slot of the message that has waited longest for its next fragment. */
  #begin(sequence: number): PartialMessage {
    let slot = this.#messages.find((message) => message.sequence === FREE);
    if (slot === undefined && this.#messages.length < MESSAGES_MAX) {
      slot = new PartialMessage();
      this.#messages.push(slot);
    }
    slot ??= this.#messages.reduce((a, b) => (a.lastAddition <= b.lastAddition ? a : b));
    slot.begin(sequence);
    return slot;
  }
}

const FREE = -1;

/** A message that is being reassembled. Its buffer grows as needed and is reused. */
class PartialMessage {
  sequence = FREE;
  lastAddition = 0;
  bytes = new Uint8Array(0);
  /** The length of the message, once it is complete. */
  length = 0;
  readonly #has = new Uint8Array(FRAGMENTS_MAX + 1);
  #fragments = 0;
  #missing = 0;
  #receivedBytes = 0;
  /** The length of every fragment but the last, or 0 until one of them has arrived. */
  #fragmentBytes = 0;
  /** Holds the last fragment if it arrived first, because its offset is not known yet. */
  #early: Uint8Array | null = null;

  begin(sequence: number): void {
    this.sequence = sequence;
    this.#has.fill(0);
    this.#fragments = 0;
    this.#receivedBytes = 0;
    this.#fragmentBytes = 0;
    this.#early = null;
  }

  /** Adds a fragment, and returns whether the message is now complete. */
  add(fragments: number, fragment: number, payload: Uint8Array): boolean {
    if (this.#fragments === 0) {
      this.#fragments = fragments;
      this.#missing = fragments;
    }
    if (fragments !== this.#fragments || this.#has[fragment] === 1) return false;
    const isLast = fragment === fragments;
    if (isLast && this.#fragmentBytes === 0) this.#early = payload.slice();
    else if (!this.#store(fragment, payload, isLast)) return false;
    this.#has[fragment] = 1;
    this.#missing--;
    this.#receivedBytes += payload.length;
    if (this.#missing > 0) return false;
    // The buffer is reused, so a gap would deliver bytes of an earlier message.
    if (this.#receivedBytes !== this.length)
      invariantViolated(
        `reassembled message ${this.sequence} should have ${this.length} bytes, but ${this.#receivedBytes} have arrived`,
      );
    return true;
  }

  #store(fragment: number, payload: Uint8Array, isLast: boolean): boolean {
    const before = this.#fragmentBytes;
    if (before === 0 && !this.#measure(payload.length)) return false;
    if (isLast ? payload.length > before : payload.length !== this.#fragmentBytes) return false;
    const at = (fragment - 1) * this.#fragmentBytes;
    if (at + payload.length > MESSAGE_BYTES_MAX) return false;
    this.bytes.set(payload, at);
    if (isLast) this.length = at + payload.length;
    return true;
  }

  /** Records the length of the fragments, which also gives the offset of the last one. */
  #measure(fragmentBytes: number): boolean {
    const lastAt = (this.#fragments - 1) * fragmentBytes;
    const early = this.#early;
    if (lastAt + (early?.length ?? 1) > MESSAGE_BYTES_MAX || (early?.length ?? 0) > fragmentBytes)
      return false;
    this.#fragmentBytes = fragmentBytes;
    const room = Math.min(lastAt + fragmentBytes, MESSAGE_BYTES_MAX);
    if (this.bytes.length < room) this.bytes = new Uint8Array(room);
    if (early !== null) {
      this.bytes.set(early, lastAt);
      this.length = lastAt + early.length;
      this.#early = null;
    }
    return true;
  }
}
