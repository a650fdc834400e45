import { fstatSync } from "node:fs";
import { rangeOf } from "../../protocol/frame.ts";
import { FileRingBuffer } from "./file-ring-buffer.ts";
import { bytesBeforeWrap, RingBufferHeader, WORD_BYTES } from "./ring-buffer.ts";
import type { SharedWords } from "./shared-memory.ts";

// The indexes of the header's fields, in words.
const WRITE_WORD = RingBufferHeader.writeWord / WORD_BYTES;
const READ_WORD = RingBufferHeader.readWord / WORD_BYTES;
const MESSAGE_COUNT = RingBufferHeader.messageCount / WORD_BYTES;
const WAITERS = RingBufferHeader.waiterCount / WORD_BYTES;
const FLOW_CONTROL = RingBufferHeader.flowControl / WORD_BYTES;
/** The unit of `blocks` in the result of stat(2). */
const BLOCK_BYTES = 512;

interface MappedData {
  readonly mapping: SharedWords;
  /** The contents of the data file, or null if touching them could kill the process. */
  bytes: Uint8Array | null;
}

/**
 * A ring buffer mapped into this process, which needs a system call only to wake the client. A client that truncates
 * the files kills this process, so this class is only for clients that have the right to kill it anyway. It also
 * relies on glibc's layout of a semaphore (see `SharedMemory.directAccess`).
 */
export class MappedRingBuffer extends FileRingBuffer {
  readonly #words: SharedWords;
  readonly #dataFile: number;
  readonly #mapData: () => SharedWords;
  #headerWords: Uint32Array;
  /** Null until the first message passes. */
  #data: MappedData | null = null;

  /** @param mapData maps the data file */
  constructor(
    header: number,
    data: number,
    words: SharedWords,
    wordCount: number,
    mapData: () => SharedWords,
  ) {
    super(header, data, words, wordCount);
    this.#words = words;
    this.#dataFile = data;
    this.#mapData = mapData;
    this.#headerWords = new Uint32Array(words.memory());
  }

  override readWord(): number {
    return Atomics.load(this.#headerWords, READ_WORD);
  }

  override messageCount(): number {
    return Atomics.load(this.#headerWords, MESSAGE_COUNT);
  }

  override post(nextWord: number, count: number): void {
    Atomics.store(this.#headerWords, WRITE_WORD, nextWord);
    Atomics.add(this.#headerWords, MESSAGE_COUNT, count);
    if (Atomics.load(this.#headerWords, WAITERS) !== 0)
      this.#words.wake(RingBufferHeader.messageCount, count);
  }

  override release(nextWord: number, count: number): void {
    Atomics.sub(this.#headerWords, MESSAGE_COUNT, count);
    Atomics.store(this.#headerWords, READ_WORD, nextWord);
  }

  override setFlowControl(word: number): void {
    Atomics.store(this.#headerWords, FLOW_CONTROL, word);
  }

  override read(into: Uint8Array, fromWord: number): void {
    const mapped = this.#mappedBytes();
    if (mapped === null) {
      super.read(into, fromWord);
      return;
    }
    const at = fromWord * WORD_BYTES;
    const tillEnd = bytesBeforeWrap(this, fromWord, into.length);
    into.set(mapped.subarray(at, at + tillEnd));
    if (tillEnd < into.length) into.set(mapped.subarray(0, into.length - tillEnd), tillEnd);
  }

  override write(bytes: Uint8Array, fromWord: number): void {
    const mapped = this.#mappedBytes();
    if (mapped === null) {
      super.write(bytes, fromWord);
      return;
    }
    const at = fromWord * WORD_BYTES;
    const tillEnd = bytesBeforeWrap(this, fromWord, bytes.length);
    mapped.set(rangeOf(bytes, 0, tillEnd), at);
    if (tillEnd < bytes.length) mapped.set(bytes.subarray(tillEnd), 0);
  }

  override detach(): void {
    super.detach();
    // The memory is no longer mapped, and touching it would crash the process.
    this.#headerWords = new Uint32Array(0);
    if (this.#data === null) return;
    this.#data.bytes = null;
    this.#data.mapping.unmap();
  }

  /**
   * Maps the data file on first use and returns its contents. Returns null if the client has not allocated the file, as
   * libqb does when it opens it, because touching an unallocated page on a full file system kills the process.
   */
  #mappedBytes(): Uint8Array | null {
    if (this.#data !== null) return this.#data.bytes;
    this.#data = { mapping: this.#mapData(), bytes: null };
    const { blocks, size } = fstatSync(this.#dataFile);
    const isAllocated = blocks * BLOCK_BYTES >= size;
    if (isAllocated) this.#data.bytes = new Uint8Array(this.#data.mapping.memory());
    return this.#data.bytes;
  }
}
