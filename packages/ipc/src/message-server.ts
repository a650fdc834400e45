import type { ByteSpan } from "@corosync/codec";
import {
  checkOptions,
  FUNCTION,
  FUNCTION_OR_NULL,
  OBJECT,
  type OptionSchemas,
  POSITIVE,
  STRING,
} from "@corosync/support";
import { emitWarning } from "@corosync/support/system";
import {
  ACCEPTED,
  type ConnectionHandler,
  type PeerCredentials,
  type RequestOutcome,
  type ServerConnection,
} from "./protocol/connection.ts";
import { CS_OK, CsError, csErrorCode } from "./protocol/cs-error.ts";
import { Errno } from "./protocol/errno.ts";
import {
  checkOutgoing,
  type IpcMessage,
  MessageHeader,
  REQUEST_HEADER_BYTES,
  RESPONSE_HEADER_BYTES,
  readMessage,
  writeMessage,
} from "./protocol/message.ts";
import type { TransportLog } from "./server/transport-log.ts";
import { serviceAddress } from "./transports/stream/address.ts";
import { type ListenStreamOptions, listenStream } from "./transports/stream/listen.ts";
import { kernelCredentials } from "./transports/stream/peer-credentials.ts";
import { isRootOrSelf, userNamespace } from "./transports/stream/trusted-users.ts";

const EMPTY = new Uint8Array(0);

/** The server's handle for one connected client. */
export interface ConnectedClient extends Pick<ServerConnection, "credentials" | "close"> {
  /**
   * Sends an event, which is a message that the client has not requested. Does nothing if the client has disconnected.
   * An event that exceeds `maxMessageBytes` disconnects the client.
   * @throws RangeError or TypeError for an invalid argument
   */
  sendEvent(id: number, payload?: Uint8Array): void;
}

/** Options of `listen`. */
export interface MessageServerOptions
  extends Pick<ListenStreamOptions, "maxMessageBytes" | "limits" | "getPeerCredentials" | "sharedMemory"> {
  /**
   * An existing directory in which to create the socket file. By default, the socket has a name in Linux's abstract
   * namespace, as with libqb, the IPC library of C Corosync.
   */
  readonly socketDirectory?: string;
  /**
   * Called to decide whether a client may connect. Returns "CS_OK" to accept the client, or the error with which to
   * refuse it. By default, only root and the server's own user may connect to an abstract socket name. With
   * `socketDirectory`, the default admits every user who can enter that directory.
   * @param credentials the client's process, user and group, or null if the client could not be identified
   */
  readonly accept?: (credentials: PeerCredentials | null) => "CS_OK" | "CS_ERR_ACCESS" | "CS_ERR_TRY_AGAIN";
  /**
   * Called for each request. Returns the payload of the response, or undefined for an empty response. A client's next
   * request is not handled until this request has been answered. A response that exceeds `maxMessageBytes` disconnects
   * the client.
   *
   * If the callback throws a `CsError`, the client receives that error's code. Any other error is logged, and the
   * client receives CS_ERR_FAILED_OPERATION.
   */
  readonly request: (
    request: IpcMessage,
    client: ConnectedClient,
  ) => Uint8Array | undefined | Promise<Uint8Array | undefined>;
  /**
   * Called to log the errors that callbacks throw, and the reasons for which clients are disconnected. The default is
   * to call `process.emitWarning`.
   */
  readonly log?: TransportLog;
}

/** A server that is listening for clients, as returned by `listen`. */
export interface MessageServer extends AsyncDisposable {
  /** The clients that are connected now. */
  readonly clients: readonly ConnectedClient[];
  /** Disconnects every client and stops listening. */
  close(): Promise<void>;
}

const OPTIONS: OptionSchemas<MessageServerOptions> = {
  request: FUNCTION,
  accept: FUNCTION,
  socketDirectory: STRING,
  log: FUNCTION,
  maxMessageBytes: POSITIVE,
  limits: OBJECT,
  getPeerCredentials: FUNCTION_OR_NULL,
  sharedMemory: FUNCTION_OR_NULL,
};

/**
 * Starts a server that listens on a Unix socket under the name `service`, and answers requests with `options.request`.
 * @throws AddressInUseError if another server is already listening under that name
 * @throws RangeError if the service name is invalid
 * @example
 * ```ts
 * import { listen } from "@corosync/ipc";
 *
 * // Answers each request with the request's own payload.
 * const server = await listen("echo", { request: ({ payload }) => payload });
 * process.once("SIGTERM", () => void server.close());
 * ```
 */
export async function listen(service: string, options: MessageServerOptions): Promise<MessageServer> {
  checkOptions(options, OPTIONS, ["request"]);
  const log: TransportLog = options.log ?? ((_level, text) => emitWarning(text));
  const isUnguarded = options.socketDirectory === undefined && options.accept === undefined;
  const settings = isUnguarded ? forRootAndOwnUser(options) : options;
  const handler = new RequestDispatcher(settings, log, () => server.resume());
  const { socketDirectory, request: _request, accept: _accept, ...streamOptions } = settings;
  const address = serviceAddress(service, socketDirectory);
  const server = await listenStream({ ...streamOptions, service, address, handler, log });
  return {
    get clients() {
      return [...handler.sessions.values()].map(({ client }) => client);
    },
    close: () => server.close(),
    [Symbol.asyncDispose]: () => server.close(),
  };
}

/** Adds the default admission rule of an abstract socket name, which no file permission protects. */
function forRootAndOwnUser(options: MessageServerOptions): MessageServerOptions {
  const namespace = userNamespace();
  // The kernel also identifies a client that cannot give a proof, as in a container with its own /dev/shm.
  const { getPeerCredentials = kernelCredentials() } = options;
  return {
    ...options,
    getPeerCredentials,
    accept: (client) => (client !== null && isRootOrSelf(client.uid, namespace) ? "CS_OK" : "CS_ERR_ACCESS"),
  };
}

interface ClientSession {
  readonly client: ConnectedClient;
  /** How far the client's oldest request has come. */
  request: "new" | "running" | "answered";
}

/**
 * Passes requests to a handler that may be asynchronous. A request stays deferred in its connection until it is
 * answered, which keeps the responses in order and slows the client down.
 */
class RequestDispatcher implements ConnectionHandler {
  readonly sessions = new Map<ServerConnection, ClientSession>();
  readonly #options: MessageServerOptions;
  readonly #log: TransportLog;
  readonly #offerDeferred: () => void;

  constructor(options: MessageServerOptions, log: TransportLog, offerDeferred: () => void) {
    this.#options = options;
    this.#log = log;
    this.#offerDeferred = offerDeferred;
  }

  accept(credentials: PeerCredentials | null): number {
    const { accept = () => "CS_OK" } = this.#options;
    const verdict = accept(credentials);
    if (verdict === "CS_OK") return ACCEPTED;
    return verdict === "CS_ERR_TRY_AGAIN" ? -Errno.EAGAIN : -Errno.EACCES;
  }

  connectionOpened(connection: ServerConnection): void {
    const client: ConnectedClient = {
      credentials: connection.credentials,
      sendEvent: (id, payload = EMPTY) => send(connection, "event", { id, payload }, CS_OK),
      close: (reason) => connection.close(reason),
    };
    this.sessions.set(connection, { client, request: "new" });
  }

  connectionClosed(connection: ServerConnection): void {
    this.sessions.delete(connection);
  }

  request(connection: ServerConnection, request: ByteSpan): RequestOutcome {
    const session = this.sessions.get(connection);
    if (session === undefined) return "done";
    switch (session.request) {
      case "new": {
        session.request = "running";
        const message = readMessage(request, REQUEST_HEADER_BYTES);
        void this.#answer(connection, session.client, message).then(() => {
          session.request = "answered";
          this.#offerDeferred();
        });
        return "later";
      }
      case "running":
        return "later";
      case "answered":
        session.request = "new";
        return "done";
    }
  }

  async #answer(connection: ServerConnection, client: ConnectedClient, request: IpcMessage): Promise<void> {
    const { id } = request;
    try {
      const payload = (await this.#options.request(request, client)) ?? EMPTY;
      send(connection, "response", { id, payload }, CS_OK);
    } catch (error) {
      const isExpected = error instanceof CsError;
      if (!isExpected) this.#log("error", `ipc: the handler of request ${id} failed: ${String(error)}`);
      const code = isExpected ? error.code : "CS_ERR_FAILED_OPERATION";
      send(connection, "response", { id, payload: EMPTY }, csErrorCode(code));
    }
  }
}

function send(
  connection: ServerConnection,
  kind: "response" | "event",
  message: IpcMessage,
  result: number,
): void {
  checkOutgoing(message);
  const length = RESPONSE_HEADER_BYTES + message.payload.length;
  const target = kind === "response" ? connection.respond(length) : connection.event(length);
  writeMessage(target, message);
  target.setI32(MessageHeader.errorAt, result);
}
