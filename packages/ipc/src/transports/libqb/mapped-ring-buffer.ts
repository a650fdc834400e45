import { fstatSync } from "node:fs";
import { FileRingBuffer } from "./file-ring-buffer.ts";
import { RingBufferHeader } from "./ring-buffer.ts";
import type { SharedWords } from "./shared-memory.ts";

const WRITE_WORD = RingBufferHeader.writeWord / 4;
const READ_WORD = RingBufferHeader.readWord / 4;
const MESSAGE_COUNT = RingBufferHeader.messageCount / 4;
/** A semaphore stores the number of waiting processes in the word after its value. */
const WAITERS = MESSAGE_COUNT + 1;
const FLOW_CONTROL = RingBufferHeader.flowControl / 4;
/** The unit of `blocks` in the result of stat(2). */
const BLOCK_BYTES = 512;
const NOTHING = new Uint8Array(0);

/**
 * A ring buffer mapped into this process, which needs a system call only to wake the client. A client that truncates
 * the files kills this process, so this class is only for clients that have the right to kill it anyway.
 */
export class MappedRingBuffer extends FileRingBuffer {
  readonly #words: SharedWords;
  readonly #dataFile: number;
  readonly #mapData: () => SharedWords;
  #numbers: Int32Array;
  /** The data file, which is mapped when the first message passes. */
  #data: SharedWords | null = null;
  #bytes = NOTHING;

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
    this.#numbers = new Int32Array(words.memory());
  }

  override readWord(): number {
    return Atomics.load(this.#numbers, READ_WORD) >>> 0;
  }

  override messageCount(): number {
    return Atomics.load(this.#numbers, MESSAGE_COUNT) >>> 0;
  }

  override post(nextWord: number, count: number): void {
    Atomics.store(this.#numbers, WRITE_WORD, nextWord);
    Atomics.add(this.#numbers, MESSAGE_COUNT, count);
    if (Atomics.load(this.#numbers, WAITERS) !== 0) this.#words.wake(RingBufferHeader.messageCount, count);
  }

  override release(nextWord: number, count: number): void {
    Atomics.sub(this.#numbers, MESSAGE_COUNT, count);
    Atomics.store(this.#numbers, READ_WORD, nextWord);
  }

  override setFlowControl(word: number): void {
    Atomics.store(this.#numbers, FLOW_CONTROL, word);
  }

  override read(into: Uint8Array, fromWord: number): void {
    if (!this.#hasData()) {
      super.read(into, fromWord);
      return;
    }
    const at = fromWord * 4;
    const tillEnd = Math.min(into.length, this.#bytes.length - at);
    into.set(this.#bytes.subarray(at, at + tillEnd));
    if (tillEnd < into.length) into.set(this.#bytes.subarray(0, into.length - tillEnd), tillEnd);
  }

  override write(bytes: Uint8Array, fromWord: number): void {
    if (!this.#hasData()) {
      super.write(bytes, fromWord);
      return;
    }
    const at = fromWord * 4;
    const tillEnd = Math.min(bytes.length, this.#bytes.length - at);
    this.#bytes.set(bytes.subarray(0, tillEnd), at);
    if (tillEnd < bytes.length) this.#bytes.set(bytes.subarray(tillEnd), 0);
  }

  override detach(): void {
    super.detach();
    // The memory is no longer mapped, and touching it would crash the process.
    this.#numbers = new Int32Array(0);
    this.#bytes = NOTHING;
    this.#data?.unmap();
  }

  /**
   * Whether the mapped data is safe to use. libqb allocates the file when it opens it. If the client has not done so,
   * read and write calls are used, because touching an unallocated page on a full file system kills the process.
   */
  #hasData(): boolean {
    if (this.#data !== null) return this.#bytes !== NOTHING;
    this.#data = this.#mapData();
    const { blocks, size } = fstatSync(this.#dataFile);
    if (blocks * BLOCK_BYTES >= size) this.#bytes = new Uint8Array(this.#data.memory());
    return this.#bytes !== NOTHING;
  }
}
