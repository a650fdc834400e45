import { MAX_STORED_BYTES } from "./commands.ts";
import { type FrameLayout, FrameReader } from "./frame-reader.ts";

const OK = 0;
const ERROR = 1;
/** Requests a health check now. libsam has no such frame. */
const CHECK = 2;
/** The first frame to an instance. It carries the state that a child of libsam inherits through fork. */
const INSTANCE = 3;

const LAYOUTS: ReadonlyMap<number, FrameLayout> = new Map([
  [OK, { fieldBytes: 0 }],
  [ERROR, { fieldBytes: 4 }],
  [CHECK, { fieldBytes: 0 }],
  [INSTANCE, { fieldBytes: 12, bodySizeAt: 4 }],
]);

/** Receives the frames that a supervisor sends to its instance. */
export interface ReplyReceiver {
  /** @param error a `cs_error_t`, or 0 when the command was carried out */
  reply(error: number): void;
  checkRequested(): void;
  /** Called for the first frame. */
  instance(warnSignal: number, data: Uint8Array): void;
  /** Called when the peer violates the protocol. */
  broken(): void;
}

/** Replies as a supervisor writes them (spec services 10.3). */
export const encodeReply = {
  /** @param error a `cs_error_t`, or 0 */
  reply(error: number): Uint8Array {
    if (error === 0) return Uint8Array.of(OK);
    const bytes = new Uint8Array(5);
    bytes[0] = ERROR;
    new DataView(bytes.buffer).setInt32(1, error, true);
    return bytes;
  },
  check: (): Uint8Array => Uint8Array.of(CHECK),
  /** Encodes the header that precedes the stored data. */
  instance(warnSignal: number, size: number): Uint8Array {
    const bytes = new Uint8Array(13);
    bytes[0] = INSTANCE;
    const view = new DataView(bytes.buffer);
    view.setInt32(1, warnSignal, true);
    view.setBigUint64(5, BigInt(size), true);
    return bytes;
  },
} as const;

/** Parses the replies that a supervisor writes. */
export function replyReader(receiver: ReplyReceiver): FrameReader {
  return new FrameReader(LAYOUTS, MAX_STORED_BYTES, {
    frame(code, fields, body) {
      if (code === OK) receiver.reply(0);
      else if (code === ERROR) receiver.reply(fields.getInt32(0, true));
      else if (code === CHECK) receiver.checkRequested();
      else receiver.instance(fields.getInt32(0, true), body);
    },
    oversized: () => receiver.broken(),
    unknown: () => receiver.broken(),
  });
}
