import { ByteSpan } from "@corosync/codec";
import {
  abortable,
  checkOptions,
  FUNCTION,
  OBJECT,
  type OptionSchemas,
  POSITIVE,
  SIGNAL,
  STRING,
} from "@corosync/support";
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
import { type ConnectStreamOptions, connectStream } from "./transports/stream/connect.ts";

/** Options of `connect`. */
export interface MessageClientOptions extends Omit<ConnectStreamOptions, "address" | "operation"> {
  /** The server's `socketDirectory`, if it has one. */
  readonly socketDirectory?: string;
  /** Called for each event, in order. If it throws, the connection ends, and `closed` has the error as its cause. */
  readonly onEvent?: (event: IpcMessage) => void;
}

/** A connection to a service. */
export interface MessageClient
  extends Pick<ClientConnection, "pause" | "resume" | "closed">,
    AsyncDisposable {
  /**
   * Sends a request, and resolves with the payload of its response. Requests are answered in order.
   * @throws CsError with the code that the server answered; CS_ERR_TOO_BIG, CS_ERR_TRY_AGAIN when too much is pending,
   *   or CS_ERR_LIBRARY when the connection has ended. RangeError or TypeError for an invalid argument. The signal's
   *   reason when it aborts; the server still handles a request that was sent, and later ones wait for that
   */
  request(id: number, payload?: Uint8Array, options?: { readonly signal?: AbortSignal }): Promise<Uint8Array>;
  /** Disconnects. Requests that have no response yet are rejected, although the server may still handle them. */
  close(): Promise<void>;
}

const OPTIONS: OptionSchemas<MessageClientOptions> = {
  socketDirectory: STRING,
  onEvent: FUNCTION,
  signal: SIGNAL,
  maxMessageBytes: POSITIVE,
  limits: OBJECT,
  startAdvice: STRING,
};
const REQUEST_OPTIONS = { signal: SIGNAL };

/**
 * Connects to the service that listens under a name.
 * @throws CsError with the code of the server's refusal, CS_ERR_LIBRARY when nothing listens, or CS_ERR_NOT_EXIST when
 *   the directory has no such socket; RangeError for an invalid name; the signal's reason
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
