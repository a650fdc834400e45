/** A chunk begins with its length in bytes and `MAGIC`. A dropped chunk is marked with `MAGIC_DEAD`. */
const MAGIC = 0xa1a1_a1a1;
const MAGIC_DEAD = 0xd0d0_d0d0;
const HEADER_WORDS = 2;
/** Free words that must remain besides those of a new chunk, as in libqb. */
const MARGIN_WORDS = 3;

/** State of a ring buffer: positions and size in words of four bytes. */
export interface RingBufferState {
  /** The index of the 4-byte word at which the next entry will be written. */
  readonly writeWord: number;
  /** The index of the 4-byte word at which the oldest entry begins. */
  readonly readWord: number;
  readonly sizeWords: number;
}

/** libqb's ring buffer over little-endian words: new chunks overwrite the oldest. */
export class RingBuffer {
  readonly words: Uint32Array;
  #writeWord = 0;
  #readWord = 0;

  /** @param sizeWords more than the longest chunk needs */
  constructor(sizeWords: number) {
    // Touch all pages now. Memory that grows page by page looks like a leak, and might be unavailable later.
    this.words = new Uint32Array(sizeWords).fill(0);
  }

  get state(): RingBufferState {
    return { writeWord: this.#writeWord, readWord: this.#readWord, sizeWords: this.words.length };
  }

  /**
   * Appends a chunk, and drops the oldest ones if it needs their room.
   * @param chunk the words of the chunk, padded with zeros
   * @param lengthBytes its length
   */
  append(chunk: Uint32Array, lengthBytes: number): void {
    const { words } = this;
    const size = words.length;
    const chunkWords = Math.ceil(lengthBytes / 4);
    while (this.#freeWords() < chunkWords + MARGIN_WORDS) this.#dropOldest();
    const start = this.#writeWord;
    words[start] = lengthBytes;
    words[(start + 1) % size] = MAGIC;
    const data = (start + HEADER_WORDS) % size;
    const untilEnd = Math.min(chunkWords, size - data);
    words.set(chunk.subarray(0, untilEnd), data);
    words.set(chunk.subarray(untilEnd, chunkWords), 0);
    this.#writeWord = (data + chunkWords) % size;
  }

  #freeWords(): number {
    const { writeWord, readWord, sizeWords } = this.state;
    return freeWords(writeWord, readWord, sizeWords);
  }

  #dropOldest(): void {
    const { words } = this;
    const lengthBytes = words[this.#readWord]!;
    words[this.#readWord] = 0;
    words[(this.#readWord + 1) % words.length] = MAGIC_DEAD;
    this.#readWord = (this.#readWord + HEADER_WORDS + Math.ceil(lengthBytes / 4)) % words.length;
  }
}

/** Returns the number of free words. Equal positions mean that the ring buffer is empty. */
export function freeWords(writeWord: number, readWord: number, sizeWords: number): number {
  if (writeWord === readWord) return sizeWords;
  return ((readWord - writeWord + sizeWords) % sizeWords) - 1;
}

/**
 * Yields the chunks of a ring buffer, oldest first, and stops at the first invalid one. The data is not trusted: the total
 * length of the chunks is limited to the size of the ring buffer.
 * @param bytes the words of the ring buffer
 */
export function* readChunks(bytes: Uint8Array, { writeWord, readWord, sizeWords }: RingBufferState) {
  const view = new DataView(bytes.buffer, bytes.byteOffset, sizeWords * 4);
  const word = (index: number) => view.getUint32((index % sizeWords) * 4, true);
  let at = readWord;
  for (let left = sizeWords; left > HEADER_WORDS;) {
    if (at === writeWord || word(at + 1) !== MAGIC) return;
    const lengthBytes = word(at);
    const chunkWords = Math.ceil(lengthBytes / 4);
    left -= HEADER_WORDS + chunkWords;
    if (left < 0) return;
    yield cut(bytes, ((at + HEADER_WORDS) % sizeWords) * 4, lengthBytes, sizeWords * 4);
    at = (at + HEADER_WORDS + chunkWords) % sizeWords;
  }
}

/** Copies a range that may wrap around the end of the ring buffer. */
function cut(bytes: Uint8Array, start: number, length: number, size: number): Uint8Array {
  const piece = new Uint8Array(length);
  const untilEnd = Math.min(length, size - start);
  piece.set(bytes.subarray(start, start + untilEnd));
  piece.set(bytes.subarray(0, length - untilEnd), untilEnd);
  return piece;
}
