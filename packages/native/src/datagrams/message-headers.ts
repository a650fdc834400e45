/**
 * `struct mmsghdr` of 64-bit Linux has these 64-bit words: name, name length, iovec array, iovec count, control data,
 * control length, flags and message length.
 */
const HEADER_WORDS = 8;
const NAME = 0;
const NAME_BYTES = 1;
const VECTORS = 2;
const VECTOR_COUNT = 3;
const CONTROL = 4;
const CONTROL_BYTES = 5;
const MESSAGE_BYTES = 7;

/** Returns the address of a typed array's memory. */
export type AddressOf = (memory: ArrayBufferView) => bigint;

/**
 * Allocates memory whose address does not change. V8 keeps short typed arrays on its heap and may move them, unless
 * they were created from an ArrayBuffer.
 */
export function fixedMemory(lengthBytes: number): ArrayBuffer {
  return new ArrayBuffer(lengthBytes);
}

/** An array of `struct mmsghdr`, as `sendmmsg` and `recvmmsg` take it. Addresses are numbers below 2^53. */
export class MessageHeaders {
  readonly memory: ArrayBuffer;
  readonly #words: Uint32Array;

  constructor(readonly count: number) {
    this.memory = fixedMemory(count * HEADER_WORDS * 8);
    this.#words = new Uint32Array(this.memory);
  }

  /** Returns the headers starting at `index`, for a call that begins there. */
  from(index: number): Uint8Array {
    return new Uint8Array(this.memory, index * HEADER_WORDS * 8);
  }

  setName(index: number, address: number, lengthBytes: number): void {
    this.#set(index, NAME, address);
    this.#set(index, NAME_BYTES, lengthBytes);
  }

  setVectors(index: number, address: number, count: number): void {
    this.#set(index, VECTORS, address);
    this.#set(index, VECTOR_COUNT, count);
  }

  /** @param lengthBytes 0 for none */
  setControl(index: number, address: number, lengthBytes: number): void {
    this.#set(index, CONTROL, lengthBytes === 0 ? 0 : address);
    this.#set(index, CONTROL_BYTES, lengthBytes);
  }

  /** The length of a message, as the call has written it. */
  messageBytes(index: number): number {
    return this.#words[(index * HEADER_WORDS + MESSAGE_BYTES) * 2]!;
  }

  /** The length of the control data that the call wrote. */
  controlBytes(index: number): number {
    return this.#words[(index * HEADER_WORDS + CONTROL_BYTES) * 2]!;
  }

  #set(index: number, word: number, value: number): void {
    setWord(this.#words, index * HEADER_WORDS + word, value);
  }
}

/** An array of `struct iovec`: ranges of memory. */
export class Vectors {
  readonly memory: ArrayBuffer;
  readonly #words: Uint32Array;

  constructor(readonly count: number) {
    this.memory = fixedMemory(count * 16);
    this.#words = new Uint32Array(this.memory);
  }

  set(index: number, address: number, lengthBytes: number): void {
    setWord(this.#words, index * 2, address);
    setWord(this.#words, index * 2 + 1, lengthBytes);
  }
}

function setWord(words: Uint32Array, at: number, value: number): void {
  words[at * 2] = value >>> 0;
  words[at * 2 + 1] = value / 0x1_0000_0000;
}
