import type { Struct } from "@corosync/codec";
import type { ClientConnection } from "@corosync/ipc";
import { CsError } from "@corosync/ipc";
import { CS_OK, type CsErrorName } from "@corosync/ipc/internal";
import { abortable } from "@corosync/support";
import { requestHeader, responseError, writeRequestHeader } from "../message-header.ts";

/** Encodes a request that consists of the header only. */
export function encodeBareRequest(id: number): Uint8Array {
  return requestHeader.encode({ id, size: requestHeader.size });
}

/**
 * Encodes a fixed-size request. The size of `layout` includes the header.
 * @throws CodecError for a value that does not fit
 */
export function encodeRequest<T>(id: number, layout: Struct<T>, value: T): Uint8Array {
  const bytes = layout.encode(value);
  writeRequestHeader(bytes, id);
  return bytes;
}

/** Advice for the message of an error that the daemon reports only by its code, such as the limit that was reached. */
export type ErrorAdvice = Readonly<Partial<Record<CsErrorName, string>>>;

/**
 * Returns a handler for `catch` that throws the error again, with the advice for its code.
 * @param operation the name of the operation in error messages, such as `"cmap set"`
 */
export function withAdvice(operation: string, adviceByCode: ErrorAdvice): (error: unknown) => never {
  return (error) => {
    if (!(error instanceof CsError)) throw error;
    const advice = adviceByCode[error.code];
    throw advice === undefined ? error : new CsError(error.code, operation, { advice });
  };
}

/**
 * Checks that a response reports success. Call it before reading any other field, because a refused request is answered
 * with just a 24-byte header with id 0.
 * @throws CsError with the response's error
 */
export function requireOk(response: Uint8Array, operation: string): void {
  const error = responseError(response);
  if (error !== CS_OK) throw new CsError(error, operation);
}

/**
 * Checks that a response reports success, and decodes its fields with `layout`.
 *
 * @param operation the name of the operation in error messages, such as `"cmap get"`
 * @throws CsError with the response's error code; CodecError if the response is too short
 */
export function decodeResponse<T>(response: Uint8Array, layout: Struct<T>, operation: string): T {
  requireOk(response, operation);
  return layout.decode(response);
}

/**
 * Sends a request and resolves with the response if it reports `CS_OK`.
 * @param operation the name of the operation in error messages, such as `"cmap get"`
 * @throws CsError with the response's error, or when the connection breaks; the signal's reason when it aborts
 */
export async function ask(
  connection: ClientConnection,
  request: Uint8Array,
  operation: string,
  signal?: AbortSignal,
): Promise<Uint8Array> {
  const response = await abortable(connection.request(request), signal);
  requireOk(response, operation);
  return response;
}
