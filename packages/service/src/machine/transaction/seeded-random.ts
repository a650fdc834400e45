import { type Cipheriv, createCipheriv, createHash } from "node:crypto";

/** The number of bytes that are generated at once for small requests. */
const POOL_BYTES = 256;
const INTEGER_BYTES = 6;
const INTEGER_RANGE = 2 ** (8 * INTEGER_BYTES);

/**
 * The random values of one entry. They are the keystream of AES-256-CTR, whose key is the SHA-256 of the entry's seed. A
 * journal is replayed with these values, so a change to the way in which they are computed is a new format.
 */
export class SeededRandom {
  readonly #seed: string;
  /** Created on first use, because most entries need no random values. */
  #cipher: Cipheriv | null = null;
  #pool: Buffer | null = null;

  constructor(seed: string) {
    this.#seed = seed;
  }

  /** Returns a number from 0 up to 1, as `Math.random` does. */
  fraction(): number {
    const bytes = this.#take(8);
    return ((bytes.readUInt32BE(0) >>> 11) * 2 ** 32 + bytes.readUInt32BE(4)) / 2 ** 53;
  }

  /** Returns an integer from `min` up to `max`, as `crypto.randomInt` does. */
  integer(min: number, max: number): number {
    const range = max - min;
    if (!Number.isSafeInteger(min) || !Number.isSafeInteger(max) || range < 1 || range >= INTEGER_RANGE)
      throw new RangeError(
        `randomInt needs two integers that are 1 to 2^48 - 1 apart, but got ${min} and ${max}`,
      );
    for (;;) {
      const value = this.#take(INTEGER_BYTES).readUIntBE(0, INTEGER_BYTES);
      // The values of the last, incomplete range would make small results more likely.
      if (value < INTEGER_RANGE - (INTEGER_RANGE % range)) return min + (value % range);
    }
  }

  /** Returns a UUID of version 4, or of version 7 if it is given a time. */
  uuid(nowMs?: number): string {
    const bytes = this.#take(16);
    if (nowMs !== undefined) bytes.writeUIntBE(Math.floor(nowMs), 0, 6);
    bytes[6] = (bytes[6]! & 0x0f) | (nowMs === undefined ? 0x40 : 0x70);
    bytes[8] = (bytes[8]! & 0x3f) | 0x80;
    return bytes.toString("hex").replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  }

  /** Fills `count` elements from `offset` on, as `crypto.randomFillSync` does, and returns `data`. */
  fill<T extends ArrayBufferView | ArrayBuffer>(data: T, offset = 0, count?: number): T {
    const elementBytes = "BYTES_PER_ELEMENT" in data ? Number(data.BYTES_PER_ELEMENT) : 1;
    const bytes = ArrayBuffer.isView(data)
      ? Buffer.from(data.buffer, data.byteOffset, data.byteLength)
      : Buffer.from(data);
    const start = offset * elementBytes;
    bytes.set(this.#take(count === undefined ? bytes.length - start : count * elementBytes), start);
    return data;
  }

  #take(count: number): Buffer {
    if (this.#pool === null || this.#pool.length < count) {
      const zeros = Buffer.alloc(Math.max(count, POOL_BYTES));
      this.#cipher ??= createCipheriv(
        "aes-256-ctr",
        createHash("sha256").update(this.#seed).digest(),
        Buffer.alloc(16),
      );
      this.#pool = this.#cipher.update(zeros);
    }
    const bytes = this.#pool.subarray(0, count);
    this.#pool = this.#pool.subarray(count);
    return bytes;
  }
}
