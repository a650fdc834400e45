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

/** The part of a frame that the next byte belongs to. */
type Reading = { readonly part: "code" } | ReadingFields | ReadingBody | SkippingBody;

interface ReadingFields {
  readonly part: "fields";
  readonly code: number;
  readonly layout: FrameLayout;
  readBytes: number;
}

interface ReadingBody {
  readonly part: "body";
  readonly code: number;
  readonly sizeBytes: number;
  buffer: Uint8Array;
  readBytes: number;
}

interface SkippingBody {
  readonly part: "oversizedBody";
  remainingBytes: number;
}

const BETWEEN_FRAMES: Reading = { part: "code" };

/** Cuts a byte stream without framing of its own into frames (spec services 10.3). Its memory is bounded. */
export class FrameReader {
  readonly #layouts: ReadonlyMap<number, FrameLayout>;
  readonly #maxBodyBytes: number;
  readonly #receiver: FrameReceiver;
  readonly #fields: Uint8Array;
  readonly #view: DataView;
  #reading: Reading = BETWEEN_FRAMES;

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
      const reading = this.#reading;
      if (reading.part === "code") this.#begin(bytes[at++]!);
      else if (reading.part === "fields") at += this.#readFields(reading, bytes.subarray(at));
      else if (reading.part === "body") at += this.#readBody(reading, bytes.subarray(at));
      else at += this.#skip(reading, bytes.length - at);
    }
  }

  #begin(code: number): void {
    const layout = this.#layouts.get(code);
    if (layout === undefined) this.#receiver.unknown(code);
    else if (layout.fieldBytes === 0) this.#complete(code, NO_BYTES);
    else this.#reading = { part: "fields", code, layout, readBytes: 0 };
  }

  /** Returns the number of bytes that it has used, as `#readBody` and `#skip` do. */
  #readFields(reading: ReadingFields, bytes: Uint8Array): number {
    const count = Math.min(reading.layout.fieldBytes - reading.readBytes, bytes.length);
    this.#fields.set(bytes.subarray(0, count), reading.readBytes);
    reading.readBytes += count;
    if (reading.readBytes === reading.layout.fieldBytes) this.#beginBody(reading);
    return count;
  }

  #beginBody({ code, layout }: ReadingFields): void {
    const sizeBytes = layout.bodySizeAt === undefined ? 0 : this.#size(layout.bodySizeAt);
    if (sizeBytes === 0) this.#complete(code, NO_BYTES);
    else if (sizeBytes > this.#maxBodyBytes) {
      this.#reading = { part: "oversizedBody", remainingBytes: sizeBytes };
      this.#receiver.oversized(code);
    } else {
      const buffer = new Uint8Array(Math.min(sizeBytes, FIRST_BODY_BYTES));
      this.#reading = { part: "body", code, sizeBytes, buffer, readBytes: 0 };
    }
  }

  /** Reads a u64. A size above 2^53 loses precision but still exceeds every limit. */
  #size(at: number): number {
    const low = this.#view.getUint32(at, true);
    const high = this.#view.getUint32(at + I32_BYTES, true);
    return high * 2 ** 32 + low;
  }

  #readBody(body: ReadingBody, bytes: Uint8Array): number {
    const count = Math.min(body.sizeBytes - body.readBytes, bytes.length);
    reserve(body, body.readBytes + count);
    body.buffer.set(bytes.subarray(0, count), body.readBytes);
    body.readBytes += count;
    if (body.readBytes === body.sizeBytes) this.#complete(body.code, body.buffer);
    return count;
  }

  #skip(body: SkippingBody, availableBytes: number): number {
    const count = Math.min(availableBytes, body.remainingBytes);
    body.remainingBytes -= count;
    if (body.remainingBytes === 0) this.#reading = BETWEEN_FRAMES;
    return count;
  }

  #complete(code: number, body: Uint8Array): void {
    this.#reading = BETWEEN_FRAMES;
    this.#receiver.frame(code, this.#view, body);
  }
}

function reserve(body: ReadingBody, neededBytes: number): void {
  if (neededBytes <= body.buffer.length) return;
  const wantedBytes = Math.max(neededBytes, 2 * body.buffer.length);
  const larger = new Uint8Array(Math.min(body.sizeBytes, wantedBytes));
  larger.set(body.buffer.subarray(0, body.readBytes));
  body.buffer = larger;
}
