import { closeSync, constants, openSync, readSync, writeSync } from "node:fs";
import { ProtocolError } from "../../protocol/frame.ts";
import type { RingBufferPaths } from "../../protocol/handshake.ts";
import type { ClientRingBuffers, OutgoingRingBuffer, ResponseRingBuffer } from "./client-channel.ts";
import {
  bytesBeforeWrap,
  COMMITTED,
  MESSAGE_HEADER_BYTES,
  MESSAGE_MARK_AT,
  type ReadableRingBuffer,
  RingBufferHeader,
  WORD_BYTES,
} from "./ring-buffer.ts";
import { checkedPaths, checkRingBufferFile, removeLeftovers, ringBufferFiles } from "./ring-buffer-paths.ts";

const READ_AND_WRITE = constants.O_RDWR | constants.O_NOFOLLOW;
const BITS_PER_BYTE = 8;
const BYTE_MASK = 0xff;
/** The bytes of the read position that `releaseSome` tries to replace, starting with the one that frees most room. */
const REPLACEABLE_BYTES = [2, 1];

/**
 * Opens the ring buffers that a daemon has created for this client, using only Node's own API (spec ipc 10.4).
 * @param announced the paths that the daemon sent
 * @throws ProtocolError if the ring buffers do not belong to this client, or the system error
 */
export function openRingBuffers(announced: RingBufferPaths): ClientRingBuffers {
  const paths = checkedPaths(announced);
  const descriptors: number[] = [];
  const close = () => {
    for (const descriptor of descriptors.splice(0)) closeSync(descriptor);
    removeLeftovers(paths);
  };
  const openFile = (path: string) => {
    const descriptor = openSync(path, READ_AND_WRITE);
    descriptors.push(descriptor);
    checkRingBufferFile(descriptor, path);
    return descriptor;
  };
  const open = <R>(path: string, kind: new (header: number, data: number) => R) => {
    const { header, data } = ringBufferFiles(path);
    return new kind(openFile(header), openFile(data));
  };
  try {
    return {
      request: open(paths.request, RequestFiles),
      response: open(paths.response, ResponseFiles),
      event: open(paths.event, EventFiles),
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

/**
 * A ring buffer whose other end is a C daemon. The daemon counts messages with atomic operations, which Node cannot
 * perform on a file. So this class writes header fields only when a concurrent change by the daemon is harmless.
 */
class OpenedRingBuffer {
  readonly wordCount: number;
  /** The descriptors of the two files. */
  readonly #header: number;
  readonly #data: number;
  /** Holds one header word. It is not a DataView, which Node's file calls may refuse in optimized code. */
  readonly #word = Buffer.alloc(WORD_BYTES);

  constructor(header: number, data: number) {
    this.#header = header;
    this.#data = data;
    this.wordCount = this.headerWord(RingBufferHeader.wordCount);
  }

  read(into: Uint8Array, fromWord: number): void {
    const at = fromWord * WORD_BYTES;
    const tillEnd = bytesBeforeWrap(this, fromWord, into.length);
    this.#readAt(into.subarray(0, tillEnd), at);
    if (tillEnd < into.length) this.#readAt(into.subarray(tillEnd), 0);
  }

  write(bytes: Uint8Array, fromWord: number): void {
    const at = fromWord * WORD_BYTES;
    const tillEnd = bytesBeforeWrap(this, fromWord, bytes.length);
    writeSync(this.#data, bytes, 0, tillEnd, at);
    if (tillEnd < bytes.length) writeSync(this.#data, bytes, tillEnd, bytes.length - tillEnd, 0);
  }

  /** Whether the daemon's write position is `word`. It is read twice, because a read is not atomic. */
  protected isWrittenUpTo(word: number): boolean {
    const firstRead = this.headerWord(RingBufferHeader.writeWord);
    if (firstRead !== word) return false;
    const secondRead = this.headerWord(RingBufferHeader.writeWord);
    return secondRead === word;
  }

  protected headerWord(at: number): number {
    readSync(this.#header, this.#word, 0, WORD_BYTES, at);
    return this.#word.readUInt32LE();
  }

  /** Writes a header word. The write is not atomic, so the daemon may see it half done. */
  protected setHeaderWord(at: number, value: number): void {
    this.#word.writeUInt32LE(value);
    writeSync(this.#header, this.#word, 0, WORD_BYTES, at);
  }

  protected setHeaderByte(at: number, value: number): void {
    this.#word.writeUInt8(value);
    writeSync(this.#header, this.#word, 0, 1, at);
  }

  #readAt(into: Uint8Array, at: number): void {
    if (readSync(this.#data, into, 0, into.length, at) !== into.length)
      throw new ProtocolError("a ring buffer file of this connection is truncated");
  }
}

class RequestFiles extends OpenedRingBuffer implements OutgoingRingBuffer {
  get messageCount(): number {
    return this.headerWord(RingBufferHeader.messageCount);
  }

  get flowControl(): number {
    return this.headerWord(RingBufferHeader.flowControl);
  }

  readWord(): number {
    return this.headerWord(RingBufferHeader.readWord);
  }

  /**
   * Overwrites the count, because Node cannot add to it atomically. So `messageCount` must be 0 before the messages are
   * written: only then does the daemon not change the count at the same time.
   */
  post(nextWord: number, count: number): void {
    this.setHeaderWord(RingBufferHeader.writeWord, nextWord);
    this.setHeaderWord(RingBufferHeader.messageCount, count);
  }
}

/** A ring buffer that this client reads. The daemon may check the read position at any moment. */
class IncomingFiles extends OpenedRingBuffer {
  /** The read position that was last published to the daemon. */
  #released = 0;

  protected releaseAll(nextWord: number): void {
    this.setHeaderWord(RingBufferHeader.readWord, nextWord);
    this.#released = nextWord;
  }

  /**
   * Advances the read position part of the way to `nextWord`. Only the write of a single byte is atomic, so one byte of
   * the position is replaced, provided that the result lies between the old position and the new one.
   */
  protected releaseSome(nextWord: number): void {
    const maxSteps = (nextWord - this.#released + this.wordCount) % this.wordCount;
    for (const byte of REPLACEABLE_BYTES) {
      const shift = BITS_PER_BYTE * byte;
      const value = (nextWord >>> shift) & BYTE_MASK;
      const otherBytes = this.#released & ~(BYTE_MASK << shift);
      const word = otherBytes | (value << shift);
      const steps = (word - this.#released + this.wordCount) % this.wordCount;
      if (steps === 0 || steps > maxSteps || word >= this.wordCount) continue;
      this.setHeaderByte(RingBufferHeader.readWord + byte, value);
      this.#released = word;
      return;
    }
  }
}

class EventFiles extends IncomingFiles implements ReadableRingBuffer {
  /**
   * When the ring buffer is empty, the daemon checks the count and treats the ring buffer as full unless it is 0.
   * Resetting the count may lose concurrent increments. That is harmless, because each event is also announced on the
   * socket.
   */
  release(nextWord: number): void {
    this.setHeaderWord(RingBufferHeader.messageCount, 0);
    // An empty ring buffer holds nothing that the daemon could overwrite.
    if (this.isWrittenUpTo(nextWord)) this.releaseAll(nextWord);
    else this.releaseSome(nextWord);
  }
}

/**
 * The response ring buffer. The daemon does not signal responses, and counts each one only after it has become visible.
 * It checks the count only when the ring buffer is empty. So the ring buffer is marked empty only when all responses
 * have been counted; until then, the space of the last response is not released.
 */
class ResponseFiles extends IncomingFiles implements ResponseRingBuffer {
  readonly #nextHeader = new DataView(new ArrayBuffer(MESSAGE_HEADER_BYTES));
  /** The position after the previous response, which is where the one being released begins. */
  #lastWord = 0;
  /** The number of responses read since the count was last reset. */
  #taken = 0;

  holdsMessage(atWord: number): boolean {
    if (this.headerWord(RingBufferHeader.writeWord) === atWord) return false;
    this.read(new Uint8Array(this.#nextHeader.buffer), atWord);
    return this.#nextHeader.getUint32(MESSAGE_MARK_AT, true) === COMMITTED;
  }

  release(nextWord: number, count: number): void {
    this.#taken += count;
    if (this.isWrittenUpTo(nextWord) && this.headerWord(RingBufferHeader.messageCount) === this.#taken) {
      this.#taken = 0;
      this.setHeaderWord(RingBufferHeader.messageCount, 0);
      this.releaseAll(nextWord);
    } else this.releaseSome(this.#lastWord);
    this.#lastWord = nextWord;
  }
}
