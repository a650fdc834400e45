/** The length from which a copy is faster if its memory is not zeroed first. */
const LONG_COPY_BYTES = 512;

/**
 * A range of bytes within a larger buffer, with a `DataView` for reading and writing it.
 *
 * A span that is passed to a function is only borrowed. Its owner may point the span at other bytes as soon as the call
 * returns, so the function must copy any bytes that it wants to keep. Reusing spans lets a message travel from the
 * socket to a client without allocating an object.
 */
export class ByteSpan {
  bytes: Uint8Array;
  view: DataView;
  /** The index at which the span begins, both in `bytes` and in `view`. */
  offset: number;
  /** Length in bytes. */
  length: number;

  constructor(bytes: Uint8Array, offset = 0, length = bytes.length - offset) {
    if (offset < 0 || length < 0 || offset + length > bytes.length) {
      throw new RangeError(
        `span of ${length} bytes at offset ${offset} exceeds the buffer of ${bytes.length} bytes`,
      );
    }
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.offset = offset;
    this.length = length;
  }

  /** Points the span at other bytes; `view` must cover `bytes` exactly. */
  pointAt(bytes: Uint8Array, view: DataView, offset: number, length: number): this {
    this.bytes = bytes;
    this.view = view;
    this.offset = offset;
    this.length = length;
    return this;
  }

  /** Reads the unsigned 32-bit little-endian integer at offset `at` of the span. */
  u32(at: number): number {
    return this.view.getUint32(this.offset + at, true);
  }

  /** Reads the signed 32-bit little-endian integer at offset `at` of the span. */
  i32(at: number): number {
    return this.view.getInt32(this.offset + at, true);
  }

  /** Writes an unsigned 32-bit little-endian integer at offset `at` of the span. */
  setU32(at: number, value: number): void {
    this.view.setUint32(this.offset + at, value, true);
  }

  /** Writes a signed 32-bit little-endian integer at offset `at` of the span. */
  setI32(at: number, value: number): void {
    this.view.setInt32(this.offset + at, value, true);
  }

  /** Returns a view of the span's bytes, which is valid only as long as the span is. */
  subarray(from = 0, to = this.length): Uint8Array {
    return this.bytes.subarray(this.offset + from, this.offset + to);
  }

  /** Returns a copy of the span's bytes. */
  copy(from = 0, to = this.length): Uint8Array {
    // The `slice` of a Node Buffer shares its memory. That of a plain array copies, without allocating a view first.
    // However, `slice` zeroes the new array before it copies, which costs more than a view if the array is long.
    const maySlice = to - from < LONG_COPY_BYTES && this.bytes.constructor === Uint8Array;
    return maySlice
      ? this.bytes.slice(this.offset + from, this.offset + to)
      : new Uint8Array(this.subarray(from, to));
  }

  /**
   * Copies the first `length` bytes to `target`, word by word. For short spans, such as a token, this takes half the
   * time of `Uint8Array.set` and creates no view of the source.
   */
  copyTo(target: DataView, length = this.length): void {
    const { view, offset } = this;
    let i = 0;
    for (; i + 4 <= length; i += 4) target.setUint32(i, view.getUint32(offset + i, true), true);
    for (; i < length; i++) target.setUint8(i, view.getUint8(offset + i));
  }

  /** Copies `source` into the span at `at`. */
  write(at: number, source: Uint8Array): void {
    if (at + source.length > this.length)
      throw new RangeError(
        `cannot write ${source.length} bytes at offset ${at} of a span of ${this.length} bytes`,
      );
    this.bytes.set(source, this.offset + at);
  }
}
