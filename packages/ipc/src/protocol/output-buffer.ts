import { ByteSpan } from "@corosync/codec";
import { invariantViolated } from "@corosync/support";
import { FRAME_HEADER_BYTES, type FrameType, writeFrameHeader } from "./frame.ts";

/** A buffer that collects the output for one write. */
export interface Chunk {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  /** Bytes filled so far, from the start. */
  used: number;
}

/** A frame above this size gets a chunk of its own, because combining it with other frames gains nothing. */
const LARGE_FRAME_BYTES = 32 * 1024;

/** The size of the largest chunk that the pool keeps. Sizes are powers of two, so that chunks can be reused. */
const MAX_POOLED_BYTES = 2 * 1024 * 1024;

function newChunk(lengthBytes: number): Chunk {
  const bytes = new Uint8Array(lengthBytes);
  return { bytes, view: new DataView(bytes.buffer), used: 0 };
}

function ceilLog2(value: number): number {
  return 32 - Math.clz32(value - 1);
}

/** The usual size of a chunk. */
const CHUNK_BYTES = 64 * 1024;
/** The most memory that the pool keeps in free chunks. */
const MAX_FREE_BYTES = 4 * 1024 * 1024;

/**
 * A pool of chunks shared by all connections of one end. Chunks are always handed out zeroed, so that data sent to one
 * client cannot leak into the padding of another client's messages.
 */
export class ChunkPool {
  /** Free chunks by the binary logarithm of their length. */
  readonly #free: Chunk[][] = Array.from({ length: 32 }, () => []);
  #freeBytes = 0;

  /** Returns an empty chunk that is at least as large as both `minBytes` and `defaultBytes`. */
  take(minBytes: number, defaultBytes = CHUNK_BYTES): Chunk {
    const log2Bytes = ceilLog2(Math.max(minBytes, defaultBytes));
    const chunk = this.#free[log2Bytes]!.pop();
    if (chunk === undefined) return newChunk(1 << log2Bytes);
    this.#freeBytes -= chunk.bytes.length;
    return chunk;
  }

  release(chunk: Chunk): void {
    const lengthBytes = chunk.bytes.length;
    if (lengthBytes > MAX_POOLED_BYTES || this.#freeBytes + lengthBytes > MAX_FREE_BYTES) return;
    chunk.bytes.fill(0, 0, chunk.used);
    chunk.used = 0;
    this.#freeBytes += lengthBytes;
    this.#free[ceilLog2(lengthBytes)]!.push(chunk);
  }
}

/** No more data is passed to a channel while it holds this many unsent bytes (spec ipc 10.5). */
const MAX_UNSENT_BYTES = 1024 * 1024;

/** The size of a turn's first chunk. Larger chunks would waste memory when many clients get one event each. */
const SMALL_CHUNK_BYTES = 2048;

/** A counter that several output buffers share, which holds the total number of bytes that they have yet to send. */
export interface Backlog {
  bytes: number;
}

/**
 * Collects frames into chunks, in order, and passes each chunk to a channel in one write. Chunks that the channel
 * cannot accept yet are queued.
 */
export class OutputBuffer {
  #queuedBytes = 0;
  #unsentBytes = 0;
  #writtenBytes = 0;
  #droppedBytes = 0;
  /** The chunk to which frames are appended. It follows those in `#full`. */
  #filling: Chunk | null = null;
  /** Chunks that wait to be handed to the channel. */
  readonly #full: Chunk[] = [];
  /** Chunks that the channel has, and has not reported as written. */
  readonly #unsent: Chunk[] = [];
  readonly #span = new ByteSpan(new Uint8Array(0));
  readonly #pool: ChunkPool;
  readonly #write: (bytes: Uint8Array) => void;
  readonly #backlog: Backlog;

  /**
   * @param write passes bytes to the channel; `written` follows for each call, in order
   * @param backlog a shared total to which this buffer adds its pending bytes
   */
  constructor(pool: ChunkPool, write: (bytes: Uint8Array) => void, backlog: Backlog = { bytes: 0 }) {
    this.#pool = pool;
    this.#write = write;
    this.#backlog = backlog;
  }

  /** Bytes not handed to the channel yet. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Bytes reserved that have not left the channel. */
  get pendingBytes(): number {
    return this.#queuedBytes + this.#unsentBytes;
  }

  /** The total number of bytes that have left the channel. */
  get writtenBytes(): number {
    return this.#writtenBytes;
  }

  /** The total number of bytes that have been reserved. */
  get endBytes(): number {
    return this.#writtenBytes + this.#droppedBytes + this.pendingBytes;
  }

  /** The writes that the channel has not reported as written. */
  get unsent(): Uint8Array[] {
    return this.#unsent.map(({ bytes, used }) => bytes.subarray(0, used));
  }

  /** Appends a frame with a zeroed body of `lengthBytes`, to be filled before the next call. */
  reserve(type: FrameType, lengthBytes: number): ByteSpan {
    const frameBytes = FRAME_HEADER_BYTES + lengthBytes;
    const chunk = frameBytes > LARGE_FRAME_BYTES ? this.#ownChunk(frameBytes) : this.#roomFor(frameBytes);
    const at = chunk.used;
    writeFrameHeader(chunk.view, at, type, lengthBytes);
    chunk.used = at + frameBytes;
    this.#queuedBytes += frameBytes;
    this.#backlog.bytes += frameBytes;
    return this.#span.pointAt(chunk.bytes, chunk.view, at + FRAME_HEADER_BYTES, lengthBytes);
  }

  /** Hands over as much as the channel may hold. */
  flush(): void {
    while (this.#queuedBytes > 0 && this.#unsentBytes < MAX_UNSENT_BYTES) this.#handOver();
  }

  /** Hands over everything, before the channel is ended. */
  flushAll(): void {
    while (this.#queuedBytes > 0) this.#handOver();
  }

  /** The oldest write has left the channel. */
  written(): void {
    const chunk = this.#unsent.shift();
    if (chunk === undefined) return;
    this.#unsentBytes -= chunk.used;
    this.#writtenBytes += chunk.used;
    this.#backlog.bytes -= chunk.used;
    this.#pool.release(chunk);
  }

  /** Discards all data. Chunks are not returned to the pool, because the channel may still read them. */
  drop(): void {
    this.#backlog.bytes -= this.pendingBytes;
    this.#droppedBytes += this.pendingBytes;
    this.#full.length = 0;
    this.#unsent.length = 0;
    this.#filling = null;
    this.#queuedBytes = 0;
    this.#unsentBytes = 0;
  }

  #handOver(): void {
    const chunk = this.#full.shift() ?? this.#filling;
    if (chunk === null) invariantViolated(`${this.#queuedBytes} bytes are queued, but no chunk holds them`);
    if (chunk === this.#filling) this.#filling = null;
    this.#queuedBytes -= chunk.used;
    this.#unsentBytes += chunk.used;
    this.#unsent.push(chunk);
    this.#write(chunk.bytes.subarray(0, chunk.used));
  }

  #roomFor(frameBytes: number): Chunk {
    const filling = this.#filling;
    if (filling === null) this.#filling = this.#pool.take(frameBytes, SMALL_CHUNK_BYTES);
    else if (filling.used + frameBytes <= filling.bytes.length) return filling;
    else if (filling.bytes.length <= SMALL_CHUNK_BYTES) this.#filling = this.#grown(filling, frameBytes);
    else {
      this.#full.push(filling);
      this.#filling = this.#pool.take(frameBytes);
    }
    return this.#filling;
  }

  /** Moves the bytes of a small chunk to one of the usual size, so that they stay one write. */
  #grown(small: Chunk, frameBytes: number): Chunk {
    const chunk = this.#pool.take(small.used + frameBytes);
    chunk.bytes.set(small.bytes.subarray(0, small.used));
    chunk.used = small.used;
    this.#pool.release(small);
    return chunk;
  }

  #ownChunk(frameBytes: number): Chunk {
    if (this.#filling !== null) this.#full.push(this.#filling);
    this.#filling = null;
    const chunk = this.#pool.take(frameBytes);
    this.#full.push(chunk);
    return chunk;
  }
}
