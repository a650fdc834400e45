import type { RingBufferWriter } from "./ring-buffer.ts";

/** A queue of frames that wait for room in a ring buffer. */
export class WriteQueue {
  readonly #writer: RingBufferWriter;
  readonly #written: () => void;
  readonly #chunks: Uint8Array[] = [];
  /** How far the first chunk was written. */
  #at = 0;

  /** @param written called for each chunk, in order, once all of it is in the ring buffer */
  constructor(writer: RingBufferWriter, written: () => void) {
    this.#writer = writer;
    this.#written = written;
  }

  get isEmpty(): boolean {
    return this.#chunks.length === 0;
  }

  /** @param frames complete frames, which the caller must not change until they have been written */
  push(frames: Uint8Array): void {
    this.#chunks.push(frames);
  }

  /** Writes as many frames as fit. @returns the number of messages written */
  move(): number {
    let moved = 0;
    while (this.#chunks.length > 0) {
      const chunk = this.#chunks[0]!;
      const { count, next } = this.#writer.write(chunk, this.#at);
      moved += count;
      this.#at = next;
      if (next < chunk.length) break;
      this.#chunks.shift();
      this.#at = 0;
      this.#written();
    }
    return moved;
  }

  /** Copies the queued frames, so that the caller can reuse their memory. */
  copyQueued(): void {
    this.#chunks.forEach((chunk, index) => {
      this.#chunks[index] = chunk.slice();
    });
  }

  drop(): void {
    this.#chunks.length = 0;
  }
}
