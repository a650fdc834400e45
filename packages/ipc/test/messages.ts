import { type ByteSpan, u32 } from "@corosync/codec";
import { CS_OK } from "../src/protocol/cs-error.ts";
import { MessageHeader, REQUEST_HEADER_BYTES, RESPONSE_HEADER_BYTES } from "../src/protocol/message.ts";

/** The id of the events in tests. Transports do not interpret it. */
export const EVENT_ID = 9;

// A test message has a header, a 32-bit number that identifies it, and a pattern derived from that number.
export const REQUEST_NUMBER_AT = REQUEST_HEADER_BYTES;
export const REPLY_NUMBER_AT = RESPONSE_HEADER_BYTES;
const REQUEST_PATTERN_AT = REQUEST_NUMBER_AT + u32.size;
const REPLY_PATTERN_AT = REPLY_NUMBER_AT + u32.size;
/** The distance between the bytes of the pattern. Setting every byte would slow down tests with long messages. */
const PATTERN_STEP = 997;

function patternByte(number: number, index: number): number {
  return (number + index) % 256;
}

/** A request of `length` bytes, with a number after the header and further bytes derived from that number. */
export function request(id: number, length: number, number = 0): Uint8Array {
  const bytes = new Uint8Array(length);
  fillRequest(new DataView(bytes.buffer), 0, id, length, number);
  return bytes;
}

export function fillRequest(view: DataView, at: number, id: number, length: number, number: number): void {
  view.setInt32(at + MessageHeader.idAt, id, true);
  view.setInt32(at + MessageHeader.sizeAt, length, true);
  if (length >= REQUEST_PATTERN_AT) view.setUint32(at + REQUEST_NUMBER_AT, number, true);
  for (let index = REQUEST_PATTERN_AT; index < length; index += PATTERN_STEP)
    view.setUint8(at + index, patternByte(number, index));
}

/** Writes a response's or event's header, and its number. */
export function fillReply(span: ByteSpan, id: number, number: number): void {
  span.setI32(MessageHeader.idAt, id);
  span.setI32(MessageHeader.sizeAt, span.length);
  span.setI32(MessageHeader.errorAt, CS_OK);
  if (span.length >= REPLY_PATTERN_AT) span.setU32(REPLY_NUMBER_AT, number);
  for (let index = REPLY_PATTERN_AT; index < span.length; index += PATTERN_STEP)
    span.view.setUint8(span.offset + index, patternByte(number, index));
}

/** Whether `bytes` is what `fillReply` wrote. */
export function isReply(bytes: Uint8Array, number: number): boolean {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(REPLY_NUMBER_AT, true) !== number) return false;
  for (let index = REPLY_PATTERN_AT; index < bytes.length; index += PATTERN_STEP)
    if (bytes[index] !== patternByte(number, index)) return false;
  return true;
}

/** The numbers from `from` to below `to`. */
export function range(from: number, to: number): number[] {
  return Array.from({ length: to - from }, (_, index) => from + index);
}
