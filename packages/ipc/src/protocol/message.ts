import type { ByteSpan } from "@corosync/codec";
import { ProtocolError } from "./frame.ts";

/** The offsets of the i32 fields in the header of a message (spec ipc 4). A request has no error field. */
export const MessageHeader = { idAt: 0, sizeAt: 8, errorAt: 16 } as const;
export const REQUEST_HEADER_BYTES = 16;
/** The size of the header of a response or an event. */
export const RESPONSE_HEADER_BYTES = 24;

/** The id of a request that asks to be disconnected; all other negative ids are reserved. */
export const DISCONNECT_ID = -3;
const MAX_ID = 2 ** 31 - 1;

/** @throws ProtocolError unless the header's size is the message's length */
export function checkMessage(kind: string, message: ByteSpan, headerBytes: number): void {
  if (message.length < headerBytes)
    throw new ProtocolError(`${kind} of ${message.length} bytes is shorter than its header`);
  const size = message.i32(MessageHeader.sizeAt);
  if (size !== message.length)
    throw new ProtocolError(
      `${kind} ${message.i32(MessageHeader.idAt)} declares ${size} bytes but has ${message.length}`,
    );
}

/** A request or an event, without its header. */
export interface IpcMessage {
  /** The type of the message, an integer from 0 to 2^31 - 1. The application defines what each id means. */
  readonly id: number;
  readonly payload: Uint8Array;
}

/** @throws RangeError for an invalid id; TypeError for a payload that is not a Uint8Array */
export function checkOutgoing({ id, payload }: IpcMessage): void {
  if (!Number.isInteger(id) || id < 0 || id > MAX_ID)
    throw new RangeError(`id must be an integer between 0 and ${MAX_ID}, but is ${id}`);
  if (!(payload instanceof Uint8Array)) throw new TypeError("payload must be a Uint8Array");
}

/** Fills `target`, which is exactly as long as the header and the payload together. */
export function writeMessage(target: ByteSpan, { id, payload }: IpcMessage): void {
  target.setI32(MessageHeader.idAt, id);
  target.setI32(MessageHeader.sizeAt, target.length);
  target.write(target.length - payload.length, payload);
}

/** Returns the id of a message, and a copy of its payload. */
export function readMessage(source: ByteSpan, headerBytes: number): IpcMessage {
  return { id: source.i32(MessageHeader.idAt), payload: source.subarray().slice(headerBytes) };
}
