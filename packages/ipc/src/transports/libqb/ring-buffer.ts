import {
  FRAME_HEADER_BYTES,
  type FrameType,
  ProtocolError,
  rangeOf,
  setWordAt,
  wordAt,
  writeFrameHeader,
} from "../../protocol/frame.ts";
import { type Chunk, ChunkPool } from "../../protocol/output-buffer.ts";

export const WORD_BYTES = 4;

/** A circular buffer of 32-bit words that holds messages (spec ipc 5.3). */
interface RingBuffer {
  readonly wordCount: number;
}

/** A ring buffer as its one writer sees it. */
export interface WritableRingBuffer extends RingBuffer {
  /** Writes starting at `fromWord`, and wraps around at the end. */
  write(bytes: Uint8Array, fromWord: number): void;
  /** The position of the oldest message that the reader still needs, as reported by the reader. */
  readWord(): number;
  /** Publishes `count` more messages to the reader. @param nextWord where the next one will be */
  post(nextWord: number, count: number): void;
}

/** A ring buffer as its one reader sees it. */
export interface ReadableRingBuffer extends RingBuffer {
  /** Reads starting at `fromWord`, and wraps around at the end. */
  read(into: Uint8Array, fromWord: number): void;
  /** Gives the room of `count` messages back to the writer. @param nextWord where the next one will be */
  release(nextWord: number, count: number): void;
}

/** Byte offsets in a ring buffer's header file (spec ipc 5.2). */
export const RingBufferHeader = {
  /** Word where the next message goes. */
  writeWord: 0,
  /** Word of the oldest message. */
  readWord: 4,
  wordCount: 8,
  headerPath: 12,
  dataPath: 4108,
  /** The number of processes that have the ring buffer open. */
  referenceCount: 8204,
  /** The number of messages in the ring buffer, as the value of a POSIX semaphore. */
  messageCount: 8208,
  /** The number of processes that wait on the semaphore, in glibc's layout (see `SharedMemory.directAccess`). */
  waiterCount: 8212,
  /** Marks the semaphore as shared between processes. */
  semaphoreShared: 8216,
  /** The flow-control word, in the ring buffer of requests. */
  flowControl: 8240,
} as const;

export const RING_BUFFER_HEADER_BYTES = 8252;
/** The size of a message's header, which holds its length and a mark. */
export const MESSAGE_HEADER_BYTES = 8;
export const MESSAGE_LENGTH_AT = 0;
export const MESSAGE_MARK_AT = 4;
/** The mark of a completely written message. */
export const COMMITTED = 0xa1a1a1a1;
/** What libqb writes to the first word of a new ring buffer (spec ipc 5.3). */
export const FRESH_BUFFER_WORD = 5;
/** The space that a ring buffer needs beyond its longest message: a message header and one free word. */
const MARGIN_BYTES = 12;

function wordsFor(lengthBytes: number): number {
  return Math.ceil(lengthBytes / WORD_BYTES);
}

/** Words that a message takes with its header. */
function messageWords(lengthBytes: number): number {
  return wordsFor(MESSAGE_HEADER_BYTES + lengthBytes);
}

/** How many of `lengthBytes`, starting at `fromWord`, lie before the end of the data. The rest continues at word 0. */
export function bytesBeforeWrap({ wordCount }: RingBuffer, fromWord: number, lengthBytes: number): number {
  return Math.min(lengthBytes, (wordCount - fromWord) * WORD_BYTES);
}

/** An upper bound on the number of messages in a ring buffer of this size, since each needs at least a header. */
export function maxMessageCount(wordCount: number): number {
  return Math.ceil((wordCount * WORD_BYTES) / MESSAGE_HEADER_BYTES);
}

/** The length of the data file. The client computes it too, and must get the same result (spec ipc 5.1). */
export function dataFileBytes(maxMessageBytes: number, pageBytes: number): number {
  const minBytes = maxMessageBytes + MARGIN_BYTES + 1;
  return Math.ceil(minBytes / pageBytes) * pageBytes;
}

/** The number of bytes to read ahead per message. Most requests are shorter. */
const READ_AHEAD_BYTES = 512;
/** The most bytes to read ahead for several messages together. */
const MAX_READ_AHEAD_BYTES = 16 * 1024;

/**
 * The memory for the copies of all readers. An allocation takes longer than most requests, and long messages would make
 * V8 collect all garbage several times a second. These chunks are not zeroed, so they never serve for output.
 */
const COPIES = new ChunkPool();

/** Copies of messages that were read from a ring buffer. */
export interface TakenMessages {
  readonly count: number;
  readonly frames: Uint8Array;
  /** The memory that holds `frames`. */
  readonly chunk: Chunk;
}

/** Lets the next read overwrite these messages. Without this call they stay valid. */
export function recycle({ chunk }: TakenMessages): void {
  COPIES.release(chunk);
}

/** Reads messages from a ring buffer. It publishes its read position, but relies only on its private copy. */
export class RingBufferReader {
  readonly #buffer: ReadableRingBuffer;
  readonly #type: FrameType;
  readonly #maxMessageBytes: number;
  #readWord = 0;
  /** The number of messages that were read but whose space has not been released. */
  #unreleased = 0;

  /** @param type the frame type to give to the messages */
  constructor(buffer: ReadableRingBuffer, type: FrameType, maxMessageBytes: number) {
    this.#buffer = buffer;
    this.#type = type;
    this.#maxMessageBytes = maxMessageBytes;
  }

  /** Where the next message is, or will be. */
  get readWord(): number {
    return this.#readWord;
  }

  /**
   * Reads at least one of the messages that the writer has announced. `release` frees their space. A message header is
   * as long as a frame header, so the messages become frames within the bytes that were read.
   * @param count the number of messages available
   * @returns copies of some of the messages as frames, and their number
   * @throws ProtocolError when there is no valid message at the read position
   */
  take(count: number): TakenMessages {
    const aheadBytes = Math.min(count * READ_AHEAD_BYTES, MAX_READ_AHEAD_BYTES);
    let chunk = COPIES.take(aheadBytes, 0);
    let bytes = this.#read(chunk, aheadBytes);
    const firstBytes = MESSAGE_HEADER_BYTES + this.#lengthAt(bytes, 0);
    if (firstBytes > bytes.length) {
      COPIES.release(chunk);
      chunk = COPIES.take(firstBytes, 0);
      bytes = this.#read(chunk, firstBytes);
    }
    let taken = 0;
    let at = 0;
    let end = 0;
    while (taken < count && at + MESSAGE_HEADER_BYTES <= bytes.length) {
      const lengthBytes = this.#lengthAt(bytes, at);
      if (at + MESSAGE_HEADER_BYTES + lengthBytes > bytes.length) break;
      // Messages in a ring buffer are word-aligned; frames are not.
      if (end !== at) bytes.copyWithin(end, at, at + MESSAGE_HEADER_BYTES + lengthBytes);
      writeFrameHeader(chunk.view, end, this.#type, lengthBytes);
      end += FRAME_HEADER_BYTES + lengthBytes;
      at += messageWords(lengthBytes) * WORD_BYTES;
      taken++;
    }
    if (taken === 0) throw new ProtocolError("a message in the ring buffer changed while it was being read");
    this.#readWord = (this.#readWord + at / WORD_BYTES) % this.#buffer.wordCount;
    this.#unreleased += taken;
    return { count: taken, frames: bytes.subarray(0, end), chunk };
  }

  /** Returns the space of all messages read so far to the writer. */
  release(): void {
    if (this.#unreleased === 0) return;
    this.#buffer.release(this.#readWord, this.#unreleased);
    this.#unreleased = 0;
  }

  #read(chunk: Chunk, lengthBytes: number): Uint8Array {
    const bytes = rangeOf(chunk.bytes, 0, Math.min(lengthBytes, this.#buffer.wordCount * WORD_BYTES));
    this.#buffer.read(bytes, this.#readWord);
    return bytes;
  }

  #lengthAt(bytes: Uint8Array, at: number): number {
    if (wordAt(bytes, at + MESSAGE_MARK_AT) !== COMMITTED)
      throw new ProtocolError("an announced message is not in the ring buffer");
    const lengthBytes = wordAt(bytes, at + MESSAGE_LENGTH_AT);
    if (lengthBytes > this.#maxMessageBytes)
      throw new ProtocolError(
        `message of ${lengthBytes} bytes exceeds the limit of ${this.#maxMessageBytes}`,
      );
    return lengthBytes;
  }
}

/** Writes messages into a ring buffer. It publishes its write position, but relies only on its private copy. */
export class RingBufferWriter {
  readonly #buffer: WritableRingBuffer;
  #writeWord = 0;
  /** The reader's position when it was last checked. */
  #readWord = 0;

  constructor(buffer: WritableRingBuffer) {
    this.#buffer = buffer;
  }

  /**
   * Writes as many frames as fit into the ring buffer. A frame header is as long as a message header, so it is
   * converted in place and the frames need no extra copy.
   * @param frames complete frames, starting at `at`
   * @param maxCount the maximum number of messages to write
   * @returns how many messages were written, and where the rest begins
   * @throws ProtocolError when the reader's position is outside the ring buffer
   */
  write(
    frames: Uint8Array,
    at: number,
    maxCount = Number.POSITIVE_INFINITY,
  ): { count: number; next: number } {
    let count = 0;
    let next = at;
    /** The bytes between `start` and `next` are already in the ring buffer's format, and are written together. */
    let start = at;
    while (next < frames.length && count < maxCount) {
      const lengthBytes = wordAt(frames, next);
      const startWord = this.#writeWord + wordsFor(next - start);
      if (!this.#hasRoom(startWord, lengthBytes)) break;
      setWordAt(frames, next + MESSAGE_MARK_AT, COMMITTED);
      next += FRAME_HEADER_BYTES + lengthBytes;
      count++;
      // Messages in a ring buffer are word-aligned; frames are not.
      if (lengthBytes % WORD_BYTES !== 0) {
        this.#put(rangeOf(frames, start, next));
        start = next;
      }
    }
    if (next > start) this.#put(rangeOf(frames, start, next));
    if (count > 0) this.#buffer.post(this.#writeWord, count);
    return { count, next };
  }

  #put(messages: Uint8Array): void {
    this.#buffer.write(messages, this.#writeWord);
    this.#writeWord = (this.#writeWord + wordsFor(messages.length)) % this.#buffer.wordCount;
  }

  /** Whether a message fits at position `word`, which may lie beyond the end of the data. */
  #hasRoom(word: number, lengthBytes: number): boolean {
    if (this.#fits(word, lengthBytes)) return true;
    const { wordCount } = this.#buffer;
    this.#readWord = this.#buffer.readWord();
    if (this.#readWord >= wordCount)
      throw new ProtocolError(
        `read position ${this.#readWord} is outside the ring buffer of ${wordCount} words`,
      );
    return this.#fits(word, lengthBytes);
  }

  /** One word always stays free: a full ring buffer would look like an empty one. */
  #fits(word: number, lengthBytes: number): boolean {
    const { wordCount } = this.#buffer;
    const usedWords = (word - this.#readWord + wordCount) % wordCount;
    return messageWords(lengthBytes) <= wordCount - 1 - usedWords;
  }
}
