import type { ByteSpan } from "@corosync/codec";

/** Header of a totempg packet before its lengths (spec totem 14.1). */
export const TotempgHeader = {
  versionAt: 0,
  typeAt: 2,
  fragmentedAt: 4,
  continuationAt: 5,
  countAt: 6,
  lengthsAt: 8,
} as const;

/** The size of each entry in a packet's list of lengths. */
export const LENGTH_BYTES = 2;

const TOTEMPG_VERSION = 0;
const TOTEMPG_TYPE = 0;

/** The fragment number that says that no message continues. */
export const NO_FRAGMENT = 0;
const FIRST_FRAGMENT = 1;
const FRAGMENT_MAX = 255;

/** Returns the next fragment number. The numbers skip `NO_FRAGMENT` when they wrap. */
function fragmentAfter(fragment: number): number {
  return (fragment % FRAGMENT_MAX) + FIRST_FRAGMENT;
}

/** Decides whether a message may begin in this packet, given its length and the room that is left. */
type MayBegin = (messageBytes: number, roomBytes: number) => boolean;
const always: MayBegin = () => true;

/**
 * Packs the messages of a FIFO into packets (spec totem section 14). Each packet is filled to the last byte,
 * and a message that does not fit continues in the next one. There are two packers, one for the normal queue
 * and one for the synchronization; receivers keep their messages separate.
 */
export class Packer {
  readonly fifo = new MessageFifo();
  /** Number of the fragment that the next packet continues. */
  #continuation = NO_FRAGMENT;
  /** The last fragment sent of a message that starts over, until the receivers have been told to drop it. */
  #abandoned = NO_FRAGMENT;

  /** Whether the first message of the FIFO is partly sent. */
  get midMessage(): boolean {
    return this.#continuation !== NO_FRAGMENT;
  }

  /** The index in the FIFO of the first message of which nothing has been sent. */
  get firstUnsentIndex(): number {
    return this.midMessage ? 1 : 0;
  }

  /**
   * Sends the partly sent message again from its beginning, after a packet that makes the receivers drop its fragments.
   * A new member has none of them, and would miss a message that the others deliver (spec totem 14.5).
   */
  abandonFragments(): void {
    if (!this.midMessage) return;
    this.#abandoned = this.#continuation;
    this.beginAgain();
  }

  /** Sends the partly sent message again from its beginning. The receivers must have dropped its fragments. */
  beginAgain(): void {
    this.fifo.restoreFirst();
    this.#continuation = NO_FRAGMENT;
  }

  /**
   * Writes the next packet at `offset`. A message that must stay whole does not begin in a packet that has
   * too little room for it.
   * @param limitBytes longest packet
   * @param canBegin whether a message that does not fit this packet may be begun in it
   * @returns its length; 0 when there is nothing to send
   */
  nextPacket(
    target: Uint8Array,
    view: DataView,
    offset: number,
    limitBytes: number,
    canBegin: MayBegin = always,
  ): number {
    if (this.#abandoned !== NO_FRAGMENT) return this.#writeAbandonment(view, offset);
    const { fifo } = this;
    const budget = limitBytes - TotempgHeader.lengthsAt;
    let count = 0;
    let used = 0;
    let dataBytes = 0;
    let fragmented = NO_FRAGMENT;
    while (count < fifo.count && fragmented === NO_FRAGMENT) {
      const length = fifo.lengthOf(count);
      const room = budget - used - LENGTH_BYTES;
      if (room <= 0) break;
      if (length > room) {
        // A message that must stay whole waits for the next packet. It is split only if no packet can hold it.
        const fitsEmptyPacket = length <= budget - LENGTH_BYTES;
        if (count > 0 && fifo.isWhole(count) && fitsEmptyPacket) break;
        const isBegun = count === 0 && this.midMessage;
        if (!isBegun && !canBegin(length, room)) break;
      }
      const piece = Math.min(length, room);
      view.setUint16(offset + TotempgHeader.lengthsAt + LENGTH_BYTES * count, piece, true);
      if (piece < length) fragmented = fragmentAfter(this.#continuation);
      count++;
      used += LENGTH_BYTES + piece;
      dataBytes += piece;
    }
    if (count === 0) return 0;
    const headerBytes = writeHeader(view, offset, fragmented, this.#continuation, count);
    fifo.take(target, offset + headerBytes, dataBytes);
    this.#continuation = fragmented;
    return headerBytes + dataBytes;
  }

  /** Ends the message with an empty piece whose number no receiver expects, so that all of them drop it, as C does. */
  #writeAbandonment(view: DataView, offset: number): number {
    const unexpected = fragmentAfter(this.#abandoned);
    this.#abandoned = NO_FRAGMENT;
    view.setUint16(offset + TotempgHeader.lengthsAt, 0, true);
    return writeHeader(view, offset, NO_FRAGMENT, unexpected, 1);
  }
}

/** Returns the length of the header with its `count` lengths, which the caller writes. */
function writeHeader(
  view: DataView,
  offset: number,
  fragmented: number,
  continuation: number,
  count: number,
): number {
  view.setInt16(offset + TotempgHeader.versionAt, TOTEMPG_VERSION, true);
  view.setInt16(offset + TotempgHeader.typeAt, TOTEMPG_TYPE, true);
  view.setUint8(offset + TotempgHeader.fragmentedAt, fragmented);
  view.setUint8(offset + TotempgHeader.continuationAt, continuation);
  view.setUint16(offset + TotempgHeader.countAt, count, true);
  return TotempgHeader.lengthsAt + LENGTH_BYTES * count;
}

const FIRST_BYTES = 64 * 1024;
const FIRST_MESSAGES = 1024;
const SHORT_COPY_BYTES = 16;
/** The bit in a length entry that marks a message that should not be split. */
const WHOLE = 0x8000_0000;
const LENGTH_MASK = 0x7fff_ffff;

/** A message taken out of its FIFO. */
export interface WaitingMessage {
  readonly bytes: Uint8Array;
  /** Whether the message may be split only if it exceeds a packet. */
  readonly whole: boolean;
}

/**
 * Messages that wait to be packed. One ring buffer holds their bytes without gaps, another one their lengths,
 * and both grow as needed. A packet is therefore cut out with a single copy, however many messages it holds.
 */
export class MessageFifo {
  #bytes = new Uint8Array(FIRST_BYTES);
  #lengths = new Uint32Array(FIRST_MESSAGES);
  #byteHead = 0;
  #usedBytes = 0;
  #messageHead = 0;
  #messageCount = 0;
  /** Bytes of the first message that are taken but kept, right before `byteHead`. */
  #takenBytes = 0;

  /** The number of queued bytes. */
  get byteLength(): number {
    return this.#usedBytes;
  }

  /** The number of queued messages, including a partly taken one. */
  get count(): number {
    return this.#messageCount;
  }

  /** The remaining length of the `index`-th message. */
  lengthOf(index: number): number {
    return this.#entry(index) & LENGTH_MASK;
  }

  /** Whether the `index`-th message is not to be split. */
  isWhole(index: number): boolean {
    return this.#entry(index) >= WHOLE;
  }

  /** The sizes of both ring buffers are powers of two, so a mask wraps an index in either direction. */
  #wrapByte(index: number): number {
    return index & (this.#bytes.length - 1);
  }

  #wrapEntry(index: number): number {
    return index & (this.#lengths.length - 1);
  }

  #entry(index: number): number {
    return this.#lengths[this.#wrapEntry(this.#messageHead + index)]!;
  }

  /** Appends one message that consists of up to three pieces. */
  push(prefix: Uint8Array, header: ByteSpan, payload: ByteSpan | undefined, whole = false): void {
    const length = prefix.length + header.length + (payload?.length ?? 0);
    this.#makeRoom(length);
    this.#addEntry(length, whole);
    this.#append(prefix, 0, prefix.length);
    this.#append(header.bytes, header.offset, header.length);
    if (payload) this.#append(payload.bytes, payload.offset, payload.length);
  }

  /** Moves the first `length` bytes to `target`, and removes the messages that are now completely taken. */
  take(target: Uint8Array, offset: number, length: number): void {
    const first = Math.min(length, this.#bytes.length - this.#byteHead);
    target.set(this.#bytes.subarray(this.#byteHead, this.#byteHead + first), offset);
    if (first < length) target.set(this.#bytes.subarray(0, length - first), offset + first);
    this.#byteHead = this.#wrapByte(this.#byteHead + length);
    this.#usedBytes -= length;
    this.#forget(length);
  }

  /** Makes a partly taken first message whole again. */
  restoreFirst(): void {
    const takenBytes = this.#takenBytes;
    if (takenBytes === 0) return;
    this.#byteHead = this.#wrapByte(this.#byteHead - takenBytes);
    this.#usedBytes += takenBytes;
    this.#lengths[this.#messageHead] = this.#lengths[this.#messageHead]! + takenBytes;
    this.#takenBytes = 0;
  }

  /** Removes the messages from the `index`-th on and returns them, in order. */
  removeFrom(index: number): WaitingMessage[] {
    // A partly taken message keeps its beginning, because it may have to start over.
    const takenBytes = this.#takenBytes;
    this.restoreFirst();
    const all = this.#takeMessages(this.#messageCount);
    for (const message of all.slice(0, index)) this.#putBack(message);
    if (index > 0) this.take(new Uint8Array(takenBytes), 0, takenBytes);
    return all.slice(index);
  }

  /** Puts messages in front of the `index`-th. */
  insertAt(index: number, messages: readonly WaitingMessage[]): void {
    const later = this.removeFrom(index);
    for (const message of [...messages, ...later]) this.#putBack(message);
  }

  #takeMessages(count: number): WaitingMessage[] {
    const messages: WaitingMessage[] = [];
    for (let i = 0; i < count; i++) {
      const bytes = new Uint8Array(this.lengthOf(0));
      const whole = this.isWhole(0);
      this.take(bytes, 0, bytes.length);
      messages.push({ bytes, whole });
    }
    return messages;
  }

  #putBack({ bytes, whole }: WaitingMessage): void {
    this.#makeRoom(bytes.length);
    this.#addEntry(bytes.length, whole);
    this.#append(bytes, 0, bytes.length);
  }

  #addEntry(length: number, whole: boolean): void {
    const tail = this.#wrapEntry(this.#messageHead + this.#messageCount);
    this.#lengths[tail] = length + (whole ? WHOLE : 0);
    this.#messageCount++;
  }

  #append(source: Uint8Array, offset: number, length: number): void {
    const at = this.#wrapByte(this.#byteHead + this.#usedBytes);
    this.#usedBytes += length;
    if (length <= SHORT_COPY_BYTES && at + length <= this.#bytes.length) {
      // Prefixes are a few bytes: a loop beats the call and the view that set() needs.
      for (let i = 0; i < length; i++) this.#bytes[at + i] = source[offset + i]!;
      return;
    }
    const first = Math.min(length, this.#bytes.length - at);
    this.#bytes.set(source.subarray(offset, offset + first), at);
    if (first < length) this.#bytes.set(source.subarray(offset + first, offset + length), 0);
  }

  #forget(length: number): void {
    let remainder = length;
    while (remainder > 0) {
      const head = this.lengthOf(0);
      if (head > remainder) {
        this.#lengths[this.#messageHead] = this.#entry(0) - remainder;
        this.#takenBytes += remainder;
        return;
      }
      remainder -= head;
      this.#takenBytes = 0;
      this.#messageHead = this.#wrapEntry(this.#messageHead + 1);
      this.#messageCount--;
    }
  }

  #makeRoom(length: number): void {
    const keptBytes = this.#takenBytes + this.#usedBytes;
    if (keptBytes + length > this.#bytes.length) {
      let size = this.#bytes.length;
      while (size < keptBytes + length) size *= 2;
      const bytes = new Uint8Array(size);
      const from = this.#wrapByte(this.#byteHead - this.#takenBytes);
      const first = Math.min(keptBytes, this.#bytes.length - from);
      bytes.set(this.#bytes.subarray(from, from + first));
      bytes.set(this.#bytes.subarray(0, keptBytes - first), first);
      this.#bytes = bytes;
      this.#byteHead = this.#takenBytes;
    }
    if (this.#messageCount === this.#lengths.length) {
      const lengths = new Uint32Array(this.#lengths.length * 2);
      for (let i = 0; i < this.#messageCount; i++) lengths[i] = this.#entry(i);
      this.#lengths = lengths;
      this.#messageHead = 0;
    }
  }
}
