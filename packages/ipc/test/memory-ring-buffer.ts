import {
  FRESH_BUFFER_WORD,
  WORD_BYTES,
  type WritableRingBuffer,
} from "../src/transports/libqb/ring-buffer.ts";
import type { IncomingRingBuffer } from "../src/transports/libqb/server-channel.ts";

/** What libqb writes over the header of a message that it has read: a length of zero, and a mark. */
const RELEASED_HEADER = Uint8Array.of(0, 0, 0, 0, 0xd0, 0xd0, 0xd0, 0xd0);

/** Both ends of a ring buffer in memory, whose reader marks what it has taken as libqb's does. */
export class MemoryRingBuffer implements IncomingRingBuffer, WritableRingBuffer {
  readonly wordCount: number;
  readonly data: Uint8Array;
  writeWord = 0;
  releasedWord = 0;
  messages = 0;

  constructor(wordCount: number) {
    this.wordCount = wordCount;
    this.data = new Uint8Array(wordCount * WORD_BYTES);
    this.data[0] = FRESH_BUFFER_WORD;
  }

  read(into: Uint8Array, fromWord: number): void {
    for (let i = 0; i < into.length; i++)
      into[i] = this.data[(fromWord * WORD_BYTES + i) % this.data.length]!;
  }

  write(bytes: Uint8Array, fromWord: number): void {
    for (let i = 0; i < bytes.length; i++)
      this.data[(fromWord * WORD_BYTES + i) % this.data.length] = bytes[i]!;
  }

  messageCount(): number {
    return this.messages;
  }

  readWord(): number {
    return this.releasedWord;
  }

  post(nextWord: number, count: number): void {
    this.writeWord = nextWord;
    this.messages += count;
  }

  release(nextWord: number, count: number): void {
    // The mark serves only the comparison with libqb's recorded bytes, in which messages are read one at a time.
    if (count === 1) this.write(RELEASED_HEADER, this.releasedWord);
    this.releasedWord = nextWord;
    this.messages -= count;
  }
}
