import { FIELDS_AT, type FrameLayout, FrameReader, I32_BYTES, U64_BYTES } from "./frame-reader.ts";

/**
 * The maximum number of bytes that a program can store in its supervisor with `dataStore`: 64 MiB. C Corosync's libsam
 * has no limit, which lets a supervised process exhaust the supervisor's memory.
 */
export const MAX_STORED_BYTES = 64 * 1024 * 1024;

/** The highest number of a signal on Linux. */
const MAX_SIGNAL = 64;

/** Whether a number can be the warning signal. With 0, which is no signal, only SIGKILL reaches the instance. */
export function isValidSignal(signal: number): boolean {
  return Number.isInteger(signal) && signal >= 0 && signal <= MAX_SIGNAL;
}

const START = 0;
const STOP = 1;
const HEARTBEAT = 2;
const DATA_STORE = 3;
const WARN_SIGNAL_SET = 4;
const MARK_FAILED = 5;

const LAYOUTS: ReadonlyMap<number, FrameLayout> = new Map([
  [START, { fieldBytes: 0 }],
  [STOP, { fieldBytes: 0 }],
  [HEARTBEAT, { fieldBytes: 0 }],
  [DATA_STORE, { fieldBytes: U64_BYTES, bodySizeAt: 0 }],
  [WARN_SIGNAL_SET, { fieldBytes: I32_BYTES }],
  [MARK_FAILED, { fieldBytes: 0 }],
]);

/** Receives the commands that an instance sends to its supervisor. */
export interface CommandReceiver {
  start(): void;
  stop(): void;
  heartbeat(): void;
  /** @param data null if the data exceeds `MAX_STORED_BYTES` */
  storeData(data: Uint8Array | null): void;
  setWarnSignal(signal: number): void;
  markFailed(): void;
}

/**
 * Commands as an instance writes them (spec services 10.3). Replies do not name their command, so both sides must agree
 * on which commands get one: `storeData` and `setWarnSignal` always, `start` with the policy `quorum` or `cmap`, `stop`
 * with `cmap`, and the others never.
 */
export const encodeCommand = {
  start: (): Uint8Array => Uint8Array.of(START),
  stop: (): Uint8Array => Uint8Array.of(STOP),
  heartbeat: (): Uint8Array => Uint8Array.of(HEARTBEAT),
  /** Encodes the header that precedes the data. */
  storeData(size: number): Uint8Array {
    const bytes = new Uint8Array(FIELDS_AT + U64_BYTES);
    bytes[0] = DATA_STORE;
    new DataView(bytes.buffer).setBigUint64(FIELDS_AT, BigInt(size), true);
    return bytes;
  },
  setWarnSignal(signal: number): Uint8Array {
    const bytes = new Uint8Array(FIELDS_AT + I32_BYTES);
    bytes[0] = WARN_SIGNAL_SET;
    new DataView(bytes.buffer).setInt32(FIELDS_AT, signal, true);
    return bytes;
  },
  markFailed: (): Uint8Array => Uint8Array.of(MARK_FAILED),
} as const;

/** Parses the commands that an instance writes. Unknown command bytes are skipped, as in C. */
export function commandReader(receiver: CommandReceiver): FrameReader {
  return new FrameReader(LAYOUTS, MAX_STORED_BYTES, {
    frame: (code, fields, body) => deliver(receiver, code, fields, body),
    oversized: () => receiver.storeData(null),
    unknown: () => {},
  });
}

function deliver(receiver: CommandReceiver, code: number, fields: DataView, body: Uint8Array): void {
  if (code === HEARTBEAT) receiver.heartbeat();
  else if (code === START) receiver.start();
  else if (code === STOP) receiver.stop();
  else if (code === DATA_STORE) receiver.storeData(body);
  else if (code === WARN_SIGNAL_SET) receiver.setWarnSignal(fields.getInt32(0, true));
  else receiver.markFailed();
}
