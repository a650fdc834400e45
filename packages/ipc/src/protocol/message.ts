import type { ByteSpan } from "@corosync/codec";
import { MessageHeader } from "./frame.ts";

const MAX_ID = 2 ** 31 - 1;

/** A request or an event, without its header. */
export interface IpcMessage {
  /** What the message means, as server and client have agreed: an integer from 0 to 2^31 - 1. */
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
