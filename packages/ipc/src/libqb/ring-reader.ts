import { FRAME_HEADER_BYTES, type FrameType, writeFrameHeader } from "../frame.ts";
import { ProtocolError } from "../protocol-error.ts";
import { COMMITTED, MESSAGE_HEADER_BYTES, messageWords, type RingToRead } from "./ring.ts";

/** The number of bytes to read ahead per message. Most requests are shorter. */
const SHORT_BYTES = 512;
/** The most bytes to read ahead for several messages together. */
const LONG_BYTES = 16 * 1024;

/** Reads messages from a ring. It publishes its read position, but relies only on its private copy. */
export class RingReader {
  readonly #ring: RingToRead;
  readonly #type: FrameType;
  readonly #maxMessageBytes: number;
  #readWord = 0;
  /** The number of messages that were read but whose space has not been released. */
  #unreleased = 0;

  /** @param type the frame type to give to the messages */
  constructor(ring: RingToRead, type: FrameType, maxMessageBytes: number) {
    this.#ring = ring;
    this.#type = type;
    this.#maxMessageBytes = maxMessageBytes;
  }

  /** Where the next message is, or will be. */
  get readWord(): number {
    return this.#readWord;
  }

  /**
   * Reads at least one of the messages that the writer has announced. `release` frees their space.
   * @param count the number of messages available
   * @returns copies of some of the messages as frames, and their number
   * @throws ProtocolError when there is no valid message at the read position
   */
  take(count: number): { count: number; frames: Uint8Array } {
    let bytes = this.#read(Math.min(count * SHORT_BYTES, LONG_BYTES));
    const firstBytes = MESSAGE_HEADER_BYTES + this.#lengthAt(bytes, 0);
    if (firstBytes > bytes.length) bytes = this.#read(firstBytes);
    const view = new DataView(bytes.buffer);
    let taken = 0;
    let at = 0;
    let end = 0;
    while (taken < count && at + MESSAGE_HEADER_BYTES <= bytes.length) {
      const lengthBytes = this.#lengthAt(bytes, at);
      if (at + MESSAGE_HEADER_BYTES + lengthBytes > bytes.length) break;
      // Messages in a ring are word-aligned; frames are not.
      if (end !== at) bytes.copyWithin(end, at, at + MESSAGE_HEADER_BYTES + lengthBytes);
      writeFrameHeader(view, end, this.#type, lengthBytes);
      end += FRAME_HEADER_BYTES + lengthBytes;
      at += messageWords(lengthBytes) * 4;
      taken++;
    }
    if (taken === 0) throw new ProtocolError("it changes a message while it is read");
    this.#readWord = (this.#readWord + at / 4) % this.#ring.wordCount;
    this.#unreleased += taken;
    return { count: taken, frames: bytes.subarray(0, end) };
  }

  /** Returns the space of all messages read so far to the writer. */
  release(): void {
    if (this.#unreleased === 0) return;
    this.#ring.release(this.#readWord, this.#unreleased);
    this.#unreleased = 0;
  }

  #read(lengthBytes: number): Uint8Array {
    const bytes = new Uint8Array(Math.min(lengthBytes, this.#ring.wordCount * 4));
    this.#ring.read(bytes, this.#readWord);
    return bytes;
  }

  #lengthAt(bytes: Uint8Array, at: number): number {
    const view = new DataView(bytes.buffer, at, MESSAGE_HEADER_BYTES);
    if (view.getUint32(4, true) !== COMMITTED)
      throw new ProtocolError("it told of a message that is not in its ring");
    const lengthBytes = view.getUint32(0, true);
    if (lengthBytes > this.#maxMessageBytes)
      throw new ProtocolError(
        `message of ${lengthBytes} bytes exceeds its message limit of ${this.#maxMessageBytes}`,
      );
    return lengthBytes;
  }
}
