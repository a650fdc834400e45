import type { Socket } from "node:net";
import {
  checkNestedOptions,
  checkOptions,
  NOT_NEGATIVE,
  OBJECT,
  type OptionSchemas,
  POSITIVE,
  SIGNAL,
  STRING,
  whenAborted,
} from "@corosync/support";
import { ClientHandshake, type HandshakeResult } from "../../client/client-handshake.ts";
import { CLIENT_LIMITS, type ClientLimits, IpcClient } from "../../client/ipc-client.ts";
import type { ByteChannel } from "../../protocol/byte-channel.ts";
import type { ClientConnection } from "../../protocol/connection.ts";
import { CsError } from "../../protocol/cs-error.ts";
import { csErrorOfErrno } from "../../protocol/errno.ts";
import { DEFAULT_SERVER_LIMITS } from "../../server/limits.ts";
import { LibqbClientChannel } from "../libqb/client-channel.ts";
import { openRingBuffers } from "../libqb/client-files.ts";
import { clientLoop } from "../node-loop.ts";
import { describeAddress, isAbstract } from "./address.ts";
import { canProveIdentity, shmIdentityProof } from "./identity.ts";
import { connectSocket } from "./open-socket.ts";
import { kernelCredentials } from "./peer-credentials.ts";
import { SocketChannel } from "./socket-channel.ts";
import { onCloseWhilePaused, socketPeer } from "./socket-descriptor.ts";
import { defaultServerUid, isTrustedServer, UntrustedServerError, userNamespace } from "./trusted-users.ts";

/** The `startAdvice` for the services of Corosync. */
export const START_THE_DAEMON =
  'Start the daemon with "systemctl start corosync" or "corosync -f"; if the daemon is already running, it does not provide this service. A program with an embedded node, or "npm start", needs no daemon: set COROSYNC_SOCKET_DIR to the option socketDirectory of the running program, or to the directory that "npm start" printed.';

/** The address that a client connects to, and the limits of the connection. */
export interface ConnectStreamOptions {
  /** An address returned by `serviceAddress`. */
  readonly address: string;
  /**
   * The name of the operation in error messages. Defaults to "connect to" followed by the address, as in
   * `connect to @cpg`.
   */
  readonly operation?: string;
  /**
   * The advice that is appended to the error message if no server is listening. The default advises starting the
   * server.
   */
  readonly startAdvice?: string;
  /**
   * A further user that the server may run as. Any local user can listen on an abstract socket name, so the client
   * refuses a server there that runs as neither root nor the client's own user. Defaults to the environment variable
   * `COROSYNC_SERVER_UID`. The server of a socket file is not checked.
   */
  readonly serverUid?: number;
  readonly signal?: AbortSignal;
  /** The maximum message length that the client requests, in bytes. The server may allow less. Defaults to 1 MiB. */
  readonly maxMessageBytes?: number;
  readonly limits?: Partial<ClientLimits>;
}

/** The options that `connectStream` shares with `connect`. */
export const CONNECTION_OPTIONS: OptionSchemas<Omit<ConnectStreamOptions, "address" | "operation">> = {
  signal: SIGNAL,
  maxMessageBytes: POSITIVE,
  limits: OBJECT,
  startAdvice: STRING,
  serverUid: NOT_NEGATIVE,
};

/**
 * Connects to a service of the daemon, or to another server on a Unix socket, and performs the handshake. Unlike with
 * `connect`, the caller reads and writes whole messages, including their headers. If `options.signal` aborts, the
 * promise rejects with the signal's reason.
 * @throws CsError with CS_ERR_LIBRARY if no server is listening, or with a code such as CS_ERR_ACCESS or
 *   CS_ERR_TRY_AGAIN if the server refuses the client (spec ipc 7.6). The code is also CS_ERR_ACCESS if the server
 *   runs as a user that the client does not trust; see `serverUid`.
 */
export async function connectStream(options: ConnectStreamOptions): Promise<ClientConnection> {
  checkOptions(options, { address: STRING, operation: STRING, ...CONNECTION_OPTIONS }, ["address"]);
  checkNestedOptions("limits", options.limits, CLIENT_LIMITS);
  const { address, signal } = options;
  const operation = options.operation ?? `connect to ${describeAddress(address)}`;
  signal?.throwIfAborted();
  const serverUid = isAbstract(address) ? (options.serverUid ?? defaultServerUid(operation)) : undefined;
  // A unix socket connects or fails at once, so only the handshake needs to be abortable.
  const socket = await connectSocket(address).catch((error: Error) => {
    signal?.throwIfAborted();
    throw connectError(error, operation, describeAddress(address), options.startAdvice);
  });
  const server = isAbstract(address) ? socketPeer(socket, kernelCredentials()) : null;
  if (server !== null && !isTrustedServer(server.uid, serverUid, userNamespace())) {
    socket.destroy();
    throw new UntrustedServerError(operation, describeAddress(address), server.uid);
  }
  if (signal?.aborted) socket.destroy();
  signal?.throwIfAborted();
  return new Promise((resolve, reject) => {
    const forget = whenAborted(signal, () => {
      reject(signal?.reason);
      socket.destroy();
    });
    performHandshake(socket, operation, options, (outcome) => {
      forget();
      if (outcome instanceof Error) reject(outcome);
      else resolve(outcome);
    });
  });
}

/** Builds the error for a failed connect. It gives advice for the most common cause: no server is running. */
function connectError(
  error: NodeJS.ErrnoException,
  operation: string,
  address: string,
  startAdvice = "Start the server, or check the service name and the socket directory.",
): CsError {
  const { code = "", errno } = error;
  // Node's own error contains the padded socket name, which is mostly NUL bytes.
  const cause = Object.assign(new Error(`connect ${code} ${address}`), { code, errno, syscall: "connect" });
  const notListening = code === "ECONNREFUSED" || code === "ENOENT";
  const advice = `Nothing is listening on ${address}. ${startAdvice}`;
  return new CsError(csErrorOfErrno(code), operation, {
    cause,
    advice: notListening ? advice : `Cannot connect to ${address} (${code}).`,
  });
}

/** Chooses how messages travel: through the socket, or the ring buffers of a C daemon. */
function channelFor(
  socket: SocketChannel,
  { ringBuffers, maxMessageBytes }: HandshakeResult,
  operation: string,
): ByteChannel | CsError {
  if (ringBuffers === undefined) return socket;
  try {
    return new LibqbClientChannel(socket, openRingBuffers(ringBuffers), maxMessageBytes, clientLoop);
  } catch (error) {
    socket.destroy();
    const { code = "" } = error as NodeJS.ErrnoException;
    return new CsError(csErrorOfErrno(code), operation, { cause: error });
  }
}

/** Performs the client's handshake on a connected socket. */
export function performHandshake(
  socket: Socket,
  operation: string,
  options: ConnectStreamOptions,
  done: (outcome: ClientConnection | Error) => void,
): void {
  const channel = new SocketChannel(socket);
  const handshake = new ClientHandshake(channel, {
    operation,
    maxMessageBytes: options.maxMessageBytes ?? DEFAULT_SERVER_LIMITS.maxMessageBytes,
    proof: canProveIdentity() ? shmIdentityProof(options.address) : null,
    done: (outcome) => {
      if (outcome instanceof Error) {
        done(outcome);
        return;
      }
      const transport = channelFor(channel, outcome, operation);
      if (transport instanceof Error) {
        done(transport);
        return;
      }
      const client = new IpcClient(transport, outcome, clientLoop, options.limits);
      transport.sink = client;
      onCloseWhilePaused(socket, () => client.peerDisconnected());
      done(client);
    },
  });
  channel.sink = handshake;
  handshake.start();
}
