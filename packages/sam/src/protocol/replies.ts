import { MAX_STORED_BYTES } from "./commands.ts";
import { FIELDS_AT, type FrameLayout, FrameReader, I32_BYTES, U64_BYTES } from "./frame-reader.ts";

/** The result of a command that was carried out. Any other result is a `cs_error_t`. */
export const NO_ERROR = 0;
/** The values of `cs_error_t` that a supervisor gives by itself, besides those that it passes on from the daemon. */
export const CS_ERR_LIBRARY = 2;
export const CS_ERR_INVALID_PARAM = 7;
export const CS_ERR_TOO_BIG = 26;

const OK = 0;
const ERROR = 1;
/** Requests a health check now. libsam has no such frame. */
const CHECK = 2;
/** The first frame to an instance. It carries the state that a child of libsam inherits through fork. */
const INSTANCE = 3;

const InstanceFields = { warnSignalAt: 0, dataSizeAt: I32_BYTES, bytes: I32_BYTES + U64_BYTES } as const;

const LAYOUTS: ReadonlyMap<number, FrameLayout> = new Map([
  [OK, { fieldBytes: 0 }],
  [ERROR, { fieldBytes: I32_BYTES }],
  [CHECK, { fieldBytes: 0 }],
  [INSTANCE, { fieldBytes: InstanceFields.bytes, bodySizeAt: InstanceFields.dataSizeAt }],
]);

/** Receives the frames that a supervisor sends to its instance. */
export interface ReplyReceiver {
  /** @param error a `cs_error_t`, or `NO_ERROR` when the command was carried out */
  reply(error: number): void;
  checkRequested(): void;
  /** Called for the first frame. */
  instance(warnSignal: number, data: Uint8Array): void;
  /** Called when the peer violates the protocol. */
  broken(): void;
}

/** Replies as a supervisor writes them (spec services 10.3). */
export const encodeReply = {
  /** @param error a `cs_error_t`, or `NO_ERROR` */
  reply(error: number): Uint8Array {
    if (error === NO_ERROR) return Uint8Array.of(OK);
    const bytes = new Uint8Array(FIELDS_AT + I32_BYTES);
    bytes[0] = ERROR;
    new DataView(bytes.buffer).setInt32(FIELDS_AT, error, true);
    return bytes;
  },
  check: (): Uint8Array => Uint8Array.of(CHECK),
  /** Encodes the header that precedes the stored data. */
  instance(warnSignal: number, size: number): Uint8Array {
    const bytes = new Uint8Array(FIELDS_AT + InstanceFields.bytes);
    bytes[0] = INSTANCE;
    const fields = new DataView(bytes.buffer, FIELDS_AT);
    fields.setInt32(InstanceFields.warnSignalAt, warnSignal, true);
    fields.setBigUint64(InstanceFields.dataSizeAt, BigInt(size), true);
    return bytes;
  },
} as const;

/** Parses the replies that a supervisor writes. */
export function replyReader(receiver: ReplyReceiver): FrameReader {
  return new FrameReader(LAYOUTS, MAX_STORED_BYTES, {
    frame(code, fields, body) {
      if (code === OK) receiver.reply(NO_ERROR);
      else if (code === ERROR) receiver.reply(fields.getInt32(0, true));
      else if (code === CHECK) receiver.checkRequested();
      else receiver.instance(fields.getInt32(InstanceFields.warnSignalAt, true), body);
    },
    oversized: () => receiver.broken(),
    unknown: () => receiver.broken(),
  });
}
