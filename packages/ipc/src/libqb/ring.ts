/** A circular buffer of 32-bit words that holds messages (spec ipc 5.3). */
interface RingWords {
  readonly wordCount: number;
}

/** A ring as its one writer sees it. */
export interface RingToWrite extends RingWords {
  /** Writes starting at `fromWord`, and wraps around at the end. */
  write(bytes: Uint8Array, fromWord: number): void;
  /** The position of the oldest message that the reader still needs, as reported by the reader. */
  readWord(): number;
  /** Tells the reader that `count` more messages are there. @param nextWord where the next one will be */
  post(nextWord: number, count: number): void;
}

/** A ring as its one reader sees it. */
export interface RingToRead extends RingWords {
  /** Reads starting at `fromWord`, and wraps around at the end. */
  read(into: Uint8Array, fromWord: number): void;
  /** Gives the room of `count` messages back to the writer. @param nextWord where the next one will be */
  release(nextWord: number, count: number): void;
}

/** Byte offsets in a ring's header file (spec ipc 5.2). */
export const RingHeader = {
  /** Word where the next message goes. */
  writeWord: 0,
  /** Word of the oldest message. */
  readWord: 4,
  wordCount: 8,
  headerPath: 12,
  dataPath: 4108,
  /** The number of processes that have the ring open. */
  referenceCount: 8204,
  /** The number of messages in the ring, as the value of a POSIX semaphore. */
  messageCount: 8208,
  /** Marks the semaphore as shared between processes. */
  semaphoreShared: 8216,
  /** The flow-control word, in the ring of requests. */
  flowControl: 8240,
} as const;

export const RING_HEADER_BYTES = 8252;
/** The size of a message's header, which holds its length and a mark. */
export const MESSAGE_HEADER_BYTES = 8;
/** The mark of a completely written message. */
export const COMMITTED = 0xa1a1a1a1;
/** libqb adds this to the longest message, for its header and a free word. */
const MARGIN_BYTES = 12;

/** Words that a message takes with its header. */
export function messageWords(lengthBytes: number): number {
  return (MESSAGE_HEADER_BYTES + lengthBytes + 3) >>> 2;
}

/** An upper bound on the number of messages in a ring of this size, since each needs at least a header. */
export function ringMessagesMax(wordCount: number): number {
  return Math.ceil((wordCount * 4) / MESSAGE_HEADER_BYTES);
}

/** The length of the data file. The client computes it too, and must get the same result (spec ipc 5.1). */
export function ringDataBytes(maxMessageBytes: number, pageBytes: number): number {
  return Math.ceil((maxMessageBytes + MARGIN_BYTES + 1) / pageBytes) * pageBytes;
}
