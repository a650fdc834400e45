/** The layout of a frame after its first byte, which gives the frame's type. */
export interface FrameLayout {
  /** Bytes of the fixed fields. */
  readonly fieldBytes: number;
  /** The offset within the fields of the u64 that gives the body's size. It is absent if there is no body. */
  readonly bodySizeAt?: number;
}

/** Receives the frames. Views are valid during the call; a body belongs to the receiver. */
export interface FrameReceiver {
  frame(code: number, fields: DataView, body: Uint8Array): void;
  /** Called when a frame announces a body above the limit. The body is skipped. */
  oversized(code: number): void;
  /** Called when a frame's first byte is not a known type. */
  unknown(code: number): void;
}

/** The offset of the fields in a frame. They follow the byte that gives its type. */
export const FIELDS_AT = 1;
export const I32_BYTES = 4;
export const U64_BYTES = 8;

const NO_BYTES = new Uint8Array(0);
/** The initial limit on a body's buffer. It grows as data arrives, so announcing a large size costs little. */
const FIRST_BODY_BYTES = 64 * 1024;

/** Cuts a byte stream without framing of its own into frames (spec services 10.3). Its memory is bounded. */
export class FrameReader {
  readonly #layouts: ReadonlyMap<number, FrameLayout>;
  readonly #maxBodyBytes: number;
  readonly #receiver: FrameReceiver;
  readonly #fields: Uint8Array;
  readonly #view: DataView;
  /** The frame that is being read; null between frames. */
  #layout: FrameLayout | null = null;
  #code = 0;
  #fieldsRead = 0;
  #body = NO_BYTES;
  #bodyBytes = 0;
  #bodyRead = 0;
  #bytesToSkip = 0;

  constructor(layouts: ReadonlyMap<number, FrameLayout>, maxBodyBytes: number, receiver: FrameReceiver) {
    this.#layouts = layouts;
    this.#maxBodyBytes = maxBodyBytes;
    this.#receiver = receiver;
    const fieldLengths = [...layouts.values()].map(({ fieldBytes }) => fieldBytes);
    this.#fields = new Uint8Array(Math.max(...fieldLengths));
    this.#view = new DataView(this.#fields.buffer);
  }

  /** Takes the next bytes of the stream, however it was cut. */
  push(bytes: Uint8Array): void {
    let at = 0;
    while (at < bytes.length) {
      if (this.#bytesToSkip > 0) at += this.#skip(bytes.length - at);
      else if (this.#layout === null) this.#begin(bytes[at++]!);
      else if (this.#fieldsRead < this.#layout.fieldBytes) at += this.#readFields(this.#layout, bytes, at);
      else at += this.#readBody(bytes, at);
    }
  }

  #skip(available: number): number {
    const count = Math.min(available, this.#bytesToSkip);
    this.#bytesToSkip -= count;
    return count;
  }

  #begin(code: number): void {
    const layout = this.#layouts.get(code);
    if (layout === undefined) {
      this.#receiver.unknown(code);
      return;
    }
    this.#code = code;
    this.#layout = layout;
    this.#fieldsRead = 0;
    if (layout.fieldBytes === 0) this.#complete();
  }

  #readFields(layout: FrameLayout, bytes: Uint8Array, at: number): number {
    const count = Math.min(layout.fieldBytes - this.#fieldsRead, bytes.length - at);
    this.#fields.set(bytes.subarray(at, at + count), this.#fieldsRead);
    this.#fieldsRead += count;
    if (this.#fieldsRead === layout.fieldBytes) this.#fieldsComplete(layout);
    return count;
  }

  #fieldsComplete(layout: FrameLayout): void {
    const size = layout.bodySizeAt === undefined ? 0 : this.#size(layout.bodySizeAt);
    if (size > this.#maxBodyBytes) {
      this.#layout = null;
      this.#bytesToSkip = size;
      this.#receiver.oversized(this.#code);
      return;
    }
    this.#bodyBytes = size;
    this.#bodyRead = 0;
    this.#body = size === 0 ? NO_BYTES : new Uint8Array(Math.min(size, FIRST_BODY_BYTES));
    if (size === 0) this.#complete();
  }

  /** Reads a u64. A size above 2^53 loses precision but still exceeds every limit. */
  #size(at: number): number {
    const low = this.#view.getUint32(at, true);
    const high = this.#view.getUint32(at + I32_BYTES, true);
    return high * 2 ** 32 + low;
  }

  #readBody(bytes: Uint8Array, at: number): number {
    const count = Math.min(this.#bodyBytes - this.#bodyRead, bytes.length - at);
    this.#reserve(this.#bodyRead + count);
    this.#body.set(bytes.subarray(at, at + count), this.#bodyRead);
    this.#bodyRead += count;
    if (this.#bodyRead === this.#bodyBytes) this.#complete();
    return count;
  }

  #reserve(needed: number): void {
    if (needed <= this.#body.length) return;
    const wantedBytes = Math.max(needed, 2 * this.#body.length);
    const larger = new Uint8Array(Math.min(this.#bodyBytes, wantedBytes));
    larger.set(this.#body.subarray(0, this.#bodyRead));
    this.#body = larger;
  }

  #complete(): void {
    const body = this.#body;
    this.#layout = null;
    this.#body = NO_BYTES;
    this.#receiver.frame(this.#code, this.#view, body);
  }
}
