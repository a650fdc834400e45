import { RingBuffer, type RingBufferState } from "./ring-buffer.ts";

/** The size of C Corosync's recorder, which is 8 MiB plus one page (spec config 9.7). */
const DEFAULT_SIZE_WORDS = 2_098_176;
/** The longest message that libqb reads, including the format and the terminating NULs. */
const MAX_MESSAGE_BYTES = 512;
const MAX_FUNCTION_BYTES = 64;
/** The size of an entry without its strings. */
const FIXED_BYTES = 4 + 4 + 1 + 4 + 16 + 4;
const SCRATCH_BYTES = Math.ceil((FIXED_BYTES + MAX_FUNCTION_BYTES + MAX_MESSAGE_BYTES) / 4) * 4;
/** Each record is a printf format with its arguments. Ours always have a single string argument. */
const FORMAT = new TextEncoder().encode("%s\0");

/** One log message in a flight recorder. */
export interface FlightEntry {
  /** The time at which the message was logged, in milliseconds since the Unix epoch. */
  readonly timeMs: number;
  /** The log level of the message, from 0 (emerg) to 8 (trace). */
  readonly level: number;
  /** The number of the daemon's subsystem that logged the message. */
  readonly tag: number;
  /** The function that logged the message, or another name for its source. */
  readonly function: string;
  readonly line: number;
  readonly text: string;
}

/**
 * Keeps a program's most recent log messages, of all levels, in a ring buffer of fixed size. Recording allocates no
 * memory and cannot fail. Texts longer than about 500 bytes are truncated.
 * @example
 * ```ts
 * import { encodeFlightData, FlightRecorder, readFlightData } from "@corosync/blackbox";
 *
 * const recorder = new FlightRecorder();
 * recorder.record({ timeMs: Date.now(), level: 6, tag: 0, function: "main", line: 1, text: "started" });
 * const file = encodeFlightData(recorder);
 * for (const { text } of readFlightData(file).entries) console.log(text); // started
 * ```
 */
export class FlightRecorder {
  readonly #buffer: RingBuffer;
  readonly #scratch = new Uint8Array(SCRATCH_BYTES);
  readonly #scratchWords = new Uint32Array(this.#scratch.buffer);
  readonly #view = new DataView(this.#scratch.buffer);
  readonly #encoder = new TextEncoder();

  /** @param sizeWords the size of the ring buffer in 4-byte words, at least 1024. Defaults to about 8 MiB. */
  constructor(sizeWords = DEFAULT_SIZE_WORDS) {
    if (sizeWords < 1024) throw new RangeError(`sizeWords must be at least 1024, but is ${sizeWords}`);
    this.#buffer = new RingBuffer(sizeWords);
  }

  /** The size of the ring buffer, and its current read and write positions. */
  get state(): RingBufferState {
    return this.#buffer.state;
  }

  /** The content of the ring buffer. The array is not a copy, so the next call of `record` changes it. */
  get words(): Uint32Array {
    return this.#buffer.words;
  }

  /** Appends an entry, and overwrites the oldest ones if the ring buffer is full. */
  record({ timeMs, level, tag, function: name, line, text }: FlightEntry): void {
    const view = this.#view;
    view.setUint32(0, line, true);
    view.setUint32(4, tag, true);
    view.setUint8(8, level);
    const nameBytes = this.#put(13, name, MAX_FUNCTION_BYTES);
    view.setUint32(9, nameBytes, true);
    const timeAt = 13 + nameBytes;
    const seconds = Math.floor(timeMs / 1000);
    setUint64(view, timeAt, seconds);
    setUint64(view, timeAt + 8, Math.round((timeMs - seconds * 1000) * 1e6));
    const messageAt = timeAt + 20;
    this.#scratch.set(FORMAT, messageAt);
    const textBytes = this.#put(messageAt + FORMAT.length, text, MAX_MESSAGE_BYTES - FORMAT.length);
    const messageBytes = FORMAT.length + textBytes;
    view.setUint32(timeAt + 16, messageBytes, true);
    const end = messageAt + messageBytes;
    this.#scratch.fill(0, end, Math.ceil(end / 4) * 4);
    this.#buffer.append(this.#scratchWords, end);
  }

  /** Writes a text with the NUL that ends it. @returns how many bytes that took, at most `limit` */
  #put(at: number, text: string, limit: number): number {
    const { written } = this.#encoder.encodeInto(text, this.#scratch.subarray(at, at + limit - 1));
    this.#scratch[at + written] = 0;
    return written + 1;
  }
}

function setUint64(view: DataView, at: number, value: number): void {
  view.setUint32(at, value >>> 0, true);
  view.setUint32(at + 4, Math.floor(value / 2 ** 32), true);
}
