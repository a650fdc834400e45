import { readSync, writeSync } from "node:fs";
import { ProtocolError } from "../../protocol/frame.ts";
import { bytesBeforeWrap, RingBufferHeader, WORD_BYTES, type WritableRingBuffer } from "./ring-buffer.ts";
import type { IncomingRingBuffer } from "./server-channel.ts";
import type { SharedWords } from "./shared-memory.ts";

/**
 * The two files of a ring buffer, accessed with read and write calls. A client may truncate them at any moment, which
 * would kill a process that touches the lost part of a mapping.
 */
export class FileRingBuffer implements IncomingRingBuffer, WritableRingBuffer {
  readonly wordCount: number;
  /** The descriptors of the two files. */
  readonly #header: number;
  readonly #data: number;
  /** The header file, for the fields that both sides change and that need atomic operations. */
  readonly #words: SharedWords;
  /** Holds one header word. It is not a DataView, which Node's file calls may refuse in optimized code. */
  readonly #headerBytes = Buffer.alloc(WORD_BYTES);
  #lastReadWord = 0;
  /** The read position that was last published to the client. */
  #released = 0;

  constructor(header: number, data: number, words: SharedWords, wordCount: number) {
    this.#header = header;
    this.#data = data;
    this.#words = words;
    this.wordCount = wordCount;
  }

  /** Returns the client's read position. Reads are not atomic, so a new value counts only if two reads agree. */
  readWord(): number {
    const word = this.#headerWord(RingBufferHeader.readWord);
    if (this.#headerWord(RingBufferHeader.readWord) === word) this.#lastReadWord = word;
    return this.#lastReadWord;
  }

  messageCount(): number {
    return this.#headerWord(RingBufferHeader.messageCount);
  }

  post(nextWord: number, count: number): void {
    this.#setWord(RingBufferHeader.writeWord, nextWord);
    this.#words.add(RingBufferHeader.messageCount, count);
  }

  /**
   * The client may check the read position at any moment, and must never see it too far ahead. So the position grows in
   * atomic steps up to the end of the ring buffer, and then restarts at 0.
   */
  release(nextWord: number, count: number): void {
    this.#words.add(RingBufferHeader.messageCount, -count);
    if (nextWord < this.#released) {
      this.#words.add(RingBufferHeader.readWord, this.wordCount - this.#released);
      this.#words.clear(RingBufferHeader.readWord);
      this.#released = 0;
    }
    this.#words.add(RingBufferHeader.readWord, nextWord - this.#released);
    this.#released = nextWord;
  }

  setFlowControl(word: number): void {
    this.#setWord(RingBufferHeader.flowControl, word);
  }

  #headerWord(at: number): number {
    readWhole(this.#header, this.#headerBytes, at);
    return this.#headerBytes.readUInt32LE();
  }

  /** Writes a header word that the client never changes. */
  #setWord(at: number, value: number): void {
    this.#headerBytes.writeUInt32LE(value);
    writeSync(this.#header, this.#headerBytes, 0, WORD_BYTES, at);
  }

  read(into: Uint8Array, fromWord: number): void {
    const at = fromWord * WORD_BYTES;
    const tillEnd = bytesBeforeWrap(this, fromWord, into.length);
    readWhole(this.#data, into.subarray(0, tillEnd), at);
    if (tillEnd < into.length) readWhole(this.#data, into.subarray(tillEnd), 0);
  }

  write(bytes: Uint8Array, fromWord: number): void {
    const at = fromWord * WORD_BYTES;
    const tillEnd = bytesBeforeWrap(this, fromWord, bytes.length);
    writeWhole(this.#data, bytes, 0, tillEnd, at);
    if (tillEnd < bytes.length) writeWhole(this.#data, bytes, tillEnd, bytes.length - tillEnd, 0);
  }

  /** Clears the reference count, which shows the client that the daemon has left, and unmaps the header. */
  detach(): void {
    try {
      this.#words.clear(RingBufferHeader.referenceCount);
    } catch {
      // The client has truncated the file, so it cannot read the count anyway.
    }
    this.#words.unmap();
  }
}

function readWhole(descriptor: number, into: Uint8Array, at: number): void {
  if (readSync(descriptor, into, 0, into.byteLength, at) !== into.byteLength)
    throw new ProtocolError("the client truncated its ring buffer files");
}

function writeWhole(descriptor: number, bytes: Uint8Array, offset: number, length: number, at: number): void {
  if (writeSync(descriptor, bytes, offset, length, at) !== length)
    throw new ProtocolError("no space left in /dev/shm for the client's messages");
}
