import type { ByteSpan } from "@corosync/codec";

/** The initial sizes of the two ring buffers. Both are powers of two. */
const FIRST_BYTES = 64 * 1024;
const FIRST_MESSAGES = 1024;
/** Up to this length, bytes are copied one by one. */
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
  /** The bytes of the first message that have been taken. They stay right before `#byteHead`, for `restoreFirst`. */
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

  /** Whether the `index`-th message may be split only if it exceeds a packet. */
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

  /**
   * Appends a copy of one message that consists of up to three pieces. It must not be empty, because only taking its last
   * byte removes it.
   * @param whole whether the message may be split only if it exceeds a packet
   */
  push(prefix: Uint8Array, header: ByteSpan, payload: ByteSpan | undefined, whole = false): void {
    const length = prefix.length + header.length + (payload?.length ?? 0);
    this.#makeRoom(length);
    this.#addEntry(length, whole);
    this.#append(prefix, 0, prefix.length);
    this.#append(header.bytes, header.offset, header.length);
    if (payload) this.#append(payload.bytes, payload.offset, payload.length);
  }

  /** Moves the first `length` bytes, at most `byteLength`, to `target`, and removes the messages that end in them. */
  take(target: Uint8Array, offset: number, length: number): void {
    const first = Math.min(length, this.#bytes.length - this.#byteHead);
    target.set(this.#bytes.subarray(this.#byteHead, this.#byteHead + first), offset);
    if (first < length) target.set(this.#bytes.subarray(0, length - first), offset + first);
    this.#byteHead = this.#wrapByte(this.#byteHead + length);
    this.#usedBytes -= length;
    this.#consumeLengths(length);
  }

  /** Puts back the bytes that were taken from the first message, if it is partly taken. */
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
    // All messages are taken out, and those that stay are put back. A partly taken one is put back in full and its
    // beginning is taken again, so that `restoreFirst` still finds those bytes.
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

  /** Subtracts taken bytes from the lengths, and removes the entries that reach 0. */
  #consumeLengths(length: number): void {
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
