/** A buffer that collects the output for one write. */
export interface Chunk {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /** Bytes filled so far, from the start. */
  used: number;
}

/** A larger frame gets a chunk of its own, because combining it with other frames gains nothing. */
export const LARGE_FRAME_BYTES = 32 * 1024;

/** The size of the largest chunk that the pool keeps. Sizes are powers of two, so that chunks can be reused. */
const LARGEST_KEPT_BYTES = 2 * 1024 * 1024;

function newChunk(lengthBytes: number): Chunk {
  const bytes = new Uint8Array(lengthBytes);
  return { bytes, view: new DataView(bytes.buffer), used: 0 };
}

/**
 * A pool of chunks shared by all connections of one end. Chunks are always handed out zeroed, so that data sent to one
 * client cannot leak into the padding of another client's messages.
 */
export class ChunkPool {
  /** Free chunks by the binary logarithm of their length. */
  readonly #free: Chunk[][] = Array.from({ length: 32 }, () => []);
  #freeBytes = 0;
  readonly #chunkBytes: number;
  readonly #maxFreeBytes: number;

  constructor(chunkBytes = 64 * 1024, maxFreeBytes = 4 * 1024 * 1024) {
    this.#chunkBytes = chunkBytes;
    this.#maxFreeBytes = maxFreeBytes;
  }

  /** Returns an empty chunk that is at least as large as both `leastBytes` and `usualBytes`. */
  take(leastBytes: number, usualBytes = this.#chunkBytes): Chunk {
    const bits = 32 - Math.clz32(Math.max(leastBytes, usualBytes) - 1);
    const chunk = this.#free[bits]!.pop();
    if (chunk === undefined) return newChunk(1 << bits);
    this.#freeBytes -= chunk.bytes.length;
    return chunk;
  }

  giveBack(chunk: Chunk): void {
    const lengthBytes = chunk.bytes.length;
    if (lengthBytes > LARGEST_KEPT_BYTES || this.#freeBytes + lengthBytes > this.#maxFreeBytes) return;
    chunk.bytes.fill(0, 0, chunk.used);
    chunk.used = 0;
    this.#freeBytes += lengthBytes;
    this.#free[31 - Math.clz32(lengthBytes)]!.push(chunk);
  }
}
