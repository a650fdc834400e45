import { CodecError } from "@corosync/codec";
import type { ServerConnection } from "@corosync/ipc";
import { CS_OK, type CsErrorName, csErrorCode } from "@corosync/ipc/internal";
import type { MessageHandler, RequestHandler, ServiceHost } from "./engine.ts";
import { requestHeader, responseHeader } from "./message-header.ts";

/**
 * What a function passed to `requestHandler` returns:
 *
 * - `"CS_OK"` or the name of an error, for a response that has only a header.
 * - A `Uint8Array`, for a successful response with further fields.
 * - `"later"` if the ring's send queue is full. The request is then retried.
 * - `"pending"` if the engine will answer with `sendResponse`, because the result depends on the ring.
 *
 * Responses must keep the order of the requests. So while a request is pending, the engine must return `"later"` for
 * any request on the same connection whose response would overtake the pending response.
 */
export type RequestResult = "CS_OK" | CsErrorName | Uint8Array | "later" | "pending";

/**
 * Creates a request handler that sends the result of `handle` as the response, and fills in the response's header. If
 * `handle` throws a CodecError, the request is answered with `CS_ERR_INVALID_PARAM`.
 *
 * @param flowControl true if the request causes a multicast; see `RequestHandler`
 * @param handle receives the request's bytes, which are valid only during the call
 */
export function requestHandler(
  flowControl: boolean,
  handle: (connection: ServerConnection, request: Uint8Array) => RequestResult,
): RequestHandler {
  return {
    flowControl,
    handle(connection, request) {
      const outcome = decoded(() => handle(connection, request.subarray())) ?? "CS_ERR_INVALID_PARAM";
      if (outcome === "later") return "later";
      if (outcome !== "pending") sendResponse(connection, request.i32(requestHeader.at.id), outcome);
      return "done";
    },
  };
}

/**
 * Sends the response to a request whose handler returned `"pending"`. It is not an error if the client has
 * disconnected.
 *
 * @param id the id of the request
 * @param result `"CS_OK"`, the name of an error, or the bytes of a response. This function fills in the header, which
 *   is the first 24 bytes.
 */
export function sendResponse(
  connection: ServerConnection,
  id: number,
  result: Exclude<RequestResult, "later" | "pending">,
): void {
  const isResponse = typeof result !== "string";
  const size = isResponse ? result.length : responseHeader.size;
  const error = isResponse || result === "CS_OK" ? CS_OK : csErrorCode(result);
  const response = connection.respond(size);
  if (isResponse) response.write(0, result);
  response.write(0, responseHeader.encode({ id, size, error }));
}

/**
 * Creates a handler for ring messages. If `handle` throws a CodecError, the message is skipped, as it is on all other
 * nodes, and a warning with the sender's id is logged.
 *
 * @param engine the engine whose `host` logs the warning. `host` is read only when a message arrives, so it need not be
 *   set yet.
 * @param handle receives the message's bytes, which are valid only during the call
 */
export function messageHandler(
  engine: { readonly host: ServiceHost },
  handle: (nodeId: number, message: Uint8Array) => void,
): MessageHandler {
  return (nodeId, message) => {
    decoded(
      () => handle(nodeId, message.subarray()),
      (reason) =>
        engine.host.logRarely(
          "warning",
          `node ${nodeId}`,
          `Ignoring a message from node ${nodeId}: ${reason}`,
        ),
    );
  };
}

/** Sends an event to a client. This function fills in the header, which is the first 24 bytes of `event`. */
export function sendEvent(connection: ServerConnection, id: number, event: Uint8Array): void {
  const span = connection.event(event.length);
  span.write(0, event);
  span.write(0, responseHeader.encode({ id, size: event.length, error: CS_OK }));
}

/** Returns the result of `work`, or undefined if it throws a CodecError. */
function decoded<T>(work: () => T, onError: (reason: string) => void = () => undefined): T | undefined {
  try {
    return work();
  } catch (error) {
    if (!(error instanceof CodecError)) throw error;
    onError(error.message);
    return undefined;
  }
}
