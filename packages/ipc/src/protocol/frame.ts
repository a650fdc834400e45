/**
 * Frames of the stream transport (spec ipc 10.5): u32 body length, u8 type, u8 flags (0), u16 reserved
 * (0), then the body; little-endian.
 */
export const FRAME_HEADER_BYTES = 8;
/** The offset of the type in a frame header. */
export const FRAME_TYPE_AT = 4;

export const FrameType = {
  request: 0,
  response: 1,
  event: 2,
  /** Body: u32 flow-control word (spec ipc 5.6). */
  flowControl: 3,
  /** Body: 16 random bytes that name the proof. */
  identityChallenge: 16,
  /** No body: the proof is in place. */
  identityProof: 17,
  /** Body: i32, 0 or the negative errno of a refusal. Ends the identification. */
  admission: 18,
} as const;

export type FrameType = (typeof FrameType)[keyof typeof FrameType];

// The lengths of the frame bodies that have a fixed size.
export const FLOW_CONTROL_BYTES = 4;
export const CHALLENGE_BYTES = 16;
export const ADMISSION_BYTES = 4;

/** The names of the frame types, by number. */
const NAMES: (string | undefined)[] = [];
for (const [name, type] of Object.entries(FrameType)) NAMES[type] = name;

export function isFrameType(type: number): type is FrameType {
  return NAMES[type] !== undefined;
}

/** Names a frame type for the log, such as `request`. An unknown type is shown by its number. */
export function frameTypeName(type: number): string {
  return NAMES[type] ?? `type ${type}`;
}

/** Writes a frame's header at `at`. */
export function writeFrameHeader(view: DataView, at: number, type: FrameType, lengthBytes: number): void {
  view.setUint32(at, lengthBytes, true);
  view.setUint32(at + FRAME_TYPE_AT, type, true);
}

/** Reads a little-endian word of a header. Creating a `DataView` for each message would take longer than reading it. */
export function wordAt(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

export function setWordAt(bytes: Uint8Array, at: number, word: number): void {
  for (let i = 0; i < 4; i++) bytes[at + i] = word >>> (8 * i);
}

/** Like `subarray`, but creates no view if the range is the whole array, as it is for a single frame. */
export function rangeOf(bytes: Uint8Array, from: number, to: number): Uint8Array {
  return to - from === bytes.length ? bytes : bytes.subarray(from, to);
}

/** Encodes a frame into a new array. Used for the few frames that are not messages. */
export function encodeFrame(type: FrameType, body: Uint8Array): Uint8Array {
  const frame = new Uint8Array(FRAME_HEADER_BYTES + body.length);
  writeFrameHeader(new DataView(frame.buffer), 0, type, body.length);
  frame.set(body, FRAME_HEADER_BYTES);
  return frame;
}

/** The peer violated the transport's protocol, so the connection cannot continue. */
export class ProtocolError extends Error {
  override readonly name = "ProtocolError";
}
