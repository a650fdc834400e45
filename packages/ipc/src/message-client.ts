import { ByteSpan } from "@corosync/codec";
import { abortable, checkOptions, FUNCTION, type OptionSchemas, SIGNAL, STRING } from "@corosync/support";
import type { ClientConnection } from "./protocol/connection.ts";
import { CS_OK, CsError } from "./protocol/cs-error.ts";
import {
  checkOutgoing,
  type IpcMessage,
  MessageHeader,
  REQUEST_HEADER_BYTES,
  RESPONSE_HEADER_BYTES,
  readMessage,
  writeMessage,
} from "./protocol/message.ts";
import { serviceAddress } from "./transports/stream/address.ts";
import { CONNECTION_OPTIONS, type ConnectStreamOptions, connectStream } from "./transports/stream/connect.ts";

/** Options of `connect`. */
export interface MessageClientOptions extends Omit<ConnectStreamOptions, "address" | "operation"> {
  /**
   * The directory of the server's socket file, as passed to `listen`. Omit this option if the server uses an abstract
   * socket name, which is the default.
   */
  readonly socketDirectory?: string;
  /**
   * Called for each event that the server sends, in order. If the callback throws, the connection ends, and `closed`
   * resolves with a `CsError` whose `cause` is the thrown error. A thrown `CsError` is passed on unchanged.
   */
  readonly onEvent?: (event: IpcMessage) => void;
}

/** A client's connection to a local service, as returned by `connect`. */
export interface MessageClient
  extends Pick<ClientConnection, "pause" | "resume" | "closed">,
    AsyncDisposable {
  /**
   * Sends a request, and resolves with the payload of its response. The server answers requests in order.
   *
   * If `options.signal` aborts, the promise rejects with the signal's reason. The server still handles a request that
   * was already sent, and later requests wait until it has done so.
   * @throws CsError with the error code that the server sent, or with CS_ERR_TOO_BIG if the request is too long,
   *   CS_ERR_TRY_AGAIN if too many requests or bytes are pending, or CS_ERR_LIBRARY if the connection has ended
   * @throws RangeError or TypeError for an invalid argument
   */
  request(id: number, payload?: Uint8Array, options?: { readonly signal?: AbortSignal }): Promise<Uint8Array>;
  /** Disconnects. Requests that have no response yet are rejected, although the server may still handle them. */
  close(): Promise<void>;
}

const OPTIONS: OptionSchemas<MessageClientOptions> = {
  socketDirectory: STRING,
  onEvent: FUNCTION,
  ...CONNECTION_OPTIONS,
};
const REQUEST_OPTIONS = { signal: SIGNAL };

/**
 * Connects to the service that is listening on this machine under the name `service`. If `options.signal` aborts, the
 * promise rejects with the signal's reason.
 * @throws CsError with the server's error code if the server refuses the connection, CS_ERR_ACCESS if the server runs
 *   as an untrusted user (see `serverUid`), CS_ERR_LIBRARY if no server is listening, or
 *   CS_ERR_NOT_EXIST if `socketDirectory` has no socket of that name
 * @throws RangeError if the service name is invalid
 * @example
 * ```ts
 * import { connect } from "@corosync/ipc";
 *
 * const client = await connect("echo"); // the server from the example of `listen`
 * const response = await client.request(1, new TextEncoder().encode("ping"));
 * console.log(new TextDecoder().decode(response)); // ping
 * await client.close();
 * ```
 */
export async function connect(service: string, options: MessageClientOptions = {}): Promise<MessageClient> {
  checkOptions(options, OPTIONS);
  const { socketDirectory, onEvent, ...streamOptions } = options;
  const connection = await connectStream({
    ...streamOptions,
    address: serviceAddress(service, socketDirectory),
  });
  connection.onEvent = (event) => onEvent?.(readMessage(event, RESPONSE_HEADER_BYTES));
  return {
    async request(id, payload = new Uint8Array(0), options = undefined) {
      checkOptions(options, REQUEST_OPTIONS);
      options?.signal?.throwIfAborted();
      checkOutgoing({ id, payload });
      const request = new Uint8Array(REQUEST_HEADER_BYTES + payload.length);
      writeMessage(new ByteSpan(request), { id, payload });
      const response = new ByteSpan(await abortable(connection.request(request), options?.signal));
      const result = response.i32(MessageHeader.errorAt);
      if (result !== CS_OK) throw new CsError(result, `request ${id} to ${service}`);
      return readMessage(response, RESPONSE_HEADER_BYTES).payload;
    },
    pause: () => connection.pause(),
    resume: () => connection.resume(),
    closed: connection.closed,
    close: () => connection.close(),
    [Symbol.asyncDispose]: () => connection.close(),
  };
}
