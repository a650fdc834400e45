import { FRAME_HEADER_BYTES } from "../frame.ts";
import { ProtocolError } from "../protocol-error.ts";
import { COMMITTED, messageWords, type RingToWrite } from "./ring.ts";

/** Writes messages into a ring. It publishes its write position, but relies only on its private copy. */
export class RingWriter {
  readonly #ring: RingToWrite;
  #writeWord = 0;
  /** The reader's position when it was last checked. */
  #readWord = 0;

  constructor(ring: RingToWrite) {
    this.#ring = ring;
  }

  /**
   * Writes as many frames as fit into the ring. A frame header is as long as a message header, so it is converted in
   * place and the frames need no extra copy.
   * @param frames complete frames, starting at `at`
   * @param most the maximum number of messages to write
   * @returns how many messages were written, and where the rest begins
   * @throws ProtocolError when the reader's position is outside the ring
   */
  write(frames: Uint8Array, at: number, most = Number.POSITIVE_INFINITY): { count: number; next: number } {
    const view = new DataView(frames.buffer, frames.byteOffset, frames.byteLength);
    let count = 0;
    let next = at;
    /** The bytes between `start` and `next` are already in the ring's format, and are written together. */
    let start = at;
    while (next < frames.length && count < most) {
      const lengthBytes = view.getUint32(next, true);
      const startWord = this.#writeWord + ((next - start) >>> 2);
      if (!this.#hasRoom(startWord, lengthBytes)) break;
      view.setUint32(next + 4, COMMITTED, true);
      next += FRAME_HEADER_BYTES + lengthBytes;
      count++;
      // Messages in a ring are word-aligned; frames are not.
      if (lengthBytes % 4 !== 0) {
        this.#put(frames.subarray(start, next));
        start = next;
      }
    }
    if (next > start) this.#put(frames.subarray(start, next));
    if (count > 0) this.#ring.post(this.#writeWord, count);
    return { count, next };
  }

  #put(messages: Uint8Array): void {
    this.#ring.write(messages, this.#writeWord);
    this.#writeWord = (this.#writeWord + ((messages.length + 3) >>> 2)) % this.#ring.wordCount;
  }

  /** Whether a message fits at position `word`, which may lie beyond the end of the data. */
  #hasRoom(word: number, lengthBytes: number): boolean {
    if (this.#fits(word, lengthBytes)) return true;
    const { wordCount } = this.#ring;
    this.#readWord = this.#ring.readWord();
    if (this.#readWord >= wordCount)
      throw new ProtocolError(`it reads at word ${this.#readWord} of a ring of ${wordCount}`);
    return this.#fits(word, lengthBytes);
  }

  /** One word always stays free: a full ring would look like an empty one. */
  #fits(word: number, lengthBytes: number): boolean {
    const { wordCount } = this.#ring;
    const usedWords = (word - this.#readWord + wordCount) % wordCount;
    return messageWords(lengthBytes) <= wordCount - 1 - usedWords;
  }
}
