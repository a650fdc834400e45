import { CodecError, i32, struct } from "@corosync/codec";
import { type Formats, writeStamp } from "@corosync/codec/internal";

/** The layout of the 16-byte header of client requests and ring messages (spec services-cpg-sam 1.3). */
export const requestHeader = struct("request header", 16, { id: [0, i32], size: [8, i32] });

/** The layout of the 24-byte header of responses and events. `error` is a Corosync error code (`cs_error_t`). */
export const responseHeader = struct("response header", 24, {
  id: [0, i32],
  size: [8, i32],
  error: [16, i32],
});

/** The header's padding after the id holds the stamp of a service that has `formats`. */
export const STAMP_AT = 4;

/**
 * Writes the format version into the header of a request, as a service that declares `formats` requires. Returns the
 * same request.
 */
export function stampRequest(request: Uint8Array, formats: Formats): Uint8Array {
  writeStamp(request, STAMP_AT, formats);
  return request;
}

/** Fills in the id and size of an encoded request. */
export function writeRequestHeader(request: Uint8Array, id: number): void {
  writeI32(request, requestHeader.at.id, id);
  writeI32(request, requestHeader.at.size, request.length);
}

/** The `cs_error_t` of a response. @throws CodecError when it is shorter than its header */
export function responseError(response: Uint8Array): number {
  if (response.length < responseHeader.size)
    throw new CodecError("response header", "size", `expected at least 24 bytes, got ${response.length}`);
  return readI32(response, responseHeader.at.error);
}

/** Reads a little-endian integer. */
function readI32(bytes: Uint8Array, at: number): number {
  return bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
}

/** Writes byte by byte, because creating a `DataView` for each request would cost more than encoding it. */
function writeI32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >> 8;
  bytes[at + 2] = value >> 16;
  bytes[at + 3] = value >> 24;
}

/** A message id has the function in its low bits, and the service above them. */
const FUNCTION_BITS = 16;
const FUNCTION_MASK = 0xffff;

/**
 * Returns the id that a message carries on the ring, given the service's id and the index `fn` of the message's
 * handler.
 */
export function messageId(service: number, fn: number): number {
  return (service << FUNCTION_BITS) | fn;
}

/** The service of a message id. */
export function serviceOf(id: number): number {
  return id >>> FUNCTION_BITS;
}

/** The function of a message id. */
export function functionOf(id: number): number {
  return id & FUNCTION_MASK;
}
