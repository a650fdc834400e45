/** Responses and events that are written in place, in the connection's own buffer. An error of null is success. */
import type { ByteSpan, Struct } from "@corosync/codec";
import type { ServerConnection } from "@corosync/ipc";
import { CS_OK, type CsErrorName, csErrorCode } from "@corosync/ipc/internal";
import { responseHeader } from "./message-header.ts";

/** Writes the header of a response or an event over the first 24 bytes of its span, which are zero. */
export function writeResponseHeader(message: ByteSpan, id: number, error: CsErrorName | null): void {
  message.setI32(responseHeader.at.id, id);
  message.setI32(responseHeader.at.size, message.length);
  message.setI32(responseHeader.at.error, error === null ? CS_OK : csErrorCode(error));
}

/** Reserves a response of zeros with its header. The caller may write the fields that follow. */
export function reserveResponse(
  connection: ServerConnection,
  id: number,
  error: CsErrorName | null,
  size: number,
): ByteSpan {
  const response = connection.respond(size);
  response.bytes.fill(0, response.offset, response.offset + size);
  writeResponseHeader(response, id, error);
  return response;
}

/** Answers a request without any fields. C pads some such responses with zeros, to `size`. */
export function answer(
  connection: ServerConnection,
  id: number,
  error: CsErrorName | null,
  size = responseHeader.size,
): "done" {
  reserveResponse(connection, id, error, size);
  return "done";
}

/** Answers a request with a structure, whose size includes the header. */
export function answerWith<T>(
  connection: ServerConnection,
  id: number,
  layout: Struct<T>,
  value: T,
  error: CsErrorName | null = null,
): "done" {
  const response = connection.respond(layout.size);
  layout.encodeInto(value, response.bytes, response.offset);
  writeResponseHeader(response, id, error);
  return "done";
}

/** Reserves an event with its header. The caller must write every byte that follows. */
export function reserveEvent(connection: ServerConnection, id: number, size: number): Uint8Array {
  const event = connection.event(size);
  writeResponseHeader(event, id, null);
  return event.subarray();
}
