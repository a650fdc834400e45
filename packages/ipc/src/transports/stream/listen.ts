import { chmodSync, lstatSync, unlinkSync } from "node:fs";
import { createServer, type Server } from "node:net";
import {
  checkNestedOptions,
  checkOptions,
  FUNCTION,
  FUNCTION_OR_NULL,
  OBJECT,
  type OptionSchemas,
  POSITIVE,
  STRING,
} from "@corosync/support";
import type { ConnectionHandler, FlowControlWord, TransportServer } from "../../protocol/connection.ts";
import type { BacklogLimit } from "../../server/backlog-limit.ts";
import type { ConnectionLimit } from "../../server/connection-limit.ts";
import { IpcServer } from "../../server/ipc-server.ts";
import { SERVER_LIMITS, type ServerLimits } from "../../server/limits.ts";
import type { TransportLog } from "../../server/transport-log.ts";
import { libqbAcceptor } from "../libqb/acceptor.ts";
import type { SharedMemory } from "../libqb/shared-memory.ts";
import { serverLoop } from "../node-loop.ts";
import { describeAddress, isAbstract } from "./address.ts";
import { canProveIdentity, shmIdentityCheck } from "./identity.ts";
import { isAddressServed, listenSocket } from "./open-socket.ts";
import { SocketChannel } from "./socket-channel.ts";
import { type GetPeerCredentials, socketPeer } from "./socket-descriptor.ts";

/** The address of a service, and its handler. */
export interface ListenStreamOptions {
  /** The service's name, for log lines. */
  readonly service: string;
  /** An address returned by `serviceAddress`. */
  readonly address: string;
  readonly handler: ConnectionHandler;
  readonly log?: TransportLog;
  /**
   * Asks the kernel for a client's credentials. Without this function, a client can prove its user during the
   * handshake, but its process id remains unknown. A client that offers no proof has null credentials.
   */
  readonly getPeerCredentials?: GetPeerCredentials | null;
  /**
   * Returns the system calls for shared memory. C programs, which connect through libqb, are refused unless both this
   * option and `getPeerCredentials` are given.
   */
  readonly sharedMemory?: (() => SharedMemory | null) | null;
  /** The maximum length of a message in bytes, including its header. Defaults to 1 MiB. */
  readonly maxMessageBytes?: number;
  readonly limits?: Partial<ServerLimits>;
  /**
   * A limit on connections that this service shares with other services. By default, `limits.connections` applies to
   * this service alone.
   */
  readonly connectionLimit?: ConnectionLimit;
  /**
   * A limit on queued events that this service shares with other services. By default, `limits.queuedBytes` applies to
   * this service alone.
   */
  readonly backlogLimit?: BacklogLimit;
}

const OPTIONS: OptionSchemas<ListenStreamOptions> = {
  service: STRING,
  address: STRING,
  handler: OBJECT,
  log: FUNCTION,
  getPeerCredentials: FUNCTION_OR_NULL,
  sharedMemory: FUNCTION_OR_NULL,
  maxMessageBytes: POSITIVE,
  limits: OBJECT,
  connectionLimit: OBJECT,
  backlogLimit: OBJECT,
};

/**
 * Thrown when another process is already listening on a service's address, for example because another daemon is
 * running on this host.
 */
export class AddressInUseError extends Error {
  override readonly name = "AddressInUseError";

  constructor(readonly address: string) {
    super(`address ${describeAddress(address)} is in use by another process`);
  }
}

/**
 * Serves one service on a Unix stream socket. A socket file left by a dead process is removed first.
 *
 * @throws AddressInUseError when another process already listens on the address
 */
export async function listenStream(options: ListenStreamOptions): Promise<TransportServer> {
  checkOptions(options, OPTIONS, ["service", "address", "handler"]);
  checkNestedOptions("limits", options.limits, SERVER_LIMITS);
  const log = options.log ?? (() => undefined);
  const getPeerCredentials = options.getPeerCredentials ?? null;
  const identity = canProveIdentity() ? shmIdentityCheck(options.address) : null;
  if (identity === null && getPeerCredentials === null)
    log("warning", `ipc ${options.service}: cannot identify clients: /dev/shm is not writable`);
  const limits =
    options.maxMessageBytes === undefined
      ? options.limits
      : { ...options.limits, maxMessageBytes: options.maxMessageBytes };
  const server = new IpcServer({
    service: options.service,
    handler: options.handler,
    loop: serverLoop,
    log,
    limits,
    connectionLimit: options.connectionLimit,
    backlogLimit: options.backlogLimit,
    identity,
    libqb: getPeerCredentials === null ? null : libqbAcceptor(options.service, options.sharedMemory ?? null),
  });
  const listener = createServer({ allowHalfOpen: true }, (socket) =>
    server.accept(new SocketChannel(socket), socketPeer(socket, getPeerCredentials)),
  );
  await listenOn(listener, options.address);
  listener.on("error", (error) => log("error", `ipc ${options.service}: ${error.message}`));
  return new StreamServer(server, listener);
}

class StreamServer implements TransportServer {
  readonly #server: IpcServer;
  readonly #listener: Server;

  constructor(server: IpcServer, listener: Server) {
    this.#server = server;
    this.#listener = listener;
  }

  setFlowControl(word: FlowControlWord): void {
    this.#server.setFlowControl(word);
  }

  setTurnShare(share: number): void {
    this.#server.setTurnShare(share);
  }

  resume(): void {
    this.#server.resume();
  }

  async close(): Promise<void> {
    const stopped = new Promise<void>((resolve) => {
      this.#listener.close(() => resolve());
    });
    await Promise.all([this.#server.close(), stopped]);
  }
}

async function listenOn(listener: Server, address: string): Promise<void> {
  const isFile = !isAbstract(address);
  try {
    await listenSocket(listener, address);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    // Node's module loader stops resolving symbolic links while the last ordinary `stat` of the process was that of a
    // socket. One with `bigint` does not count. `rmSync` makes an ordinary one, so the file is removed with `unlinkSync`.
    const isSocketFile = isFile && lstatSync(address, { bigint: true }).isSocket();
    const isStale = isSocketFile && !(await isAddressServed(address));
    if (!isStale) throw new AddressInUseError(address);
    removeFile(address);
    await listenSocket(listener, address);
  }
  // Any user may connect, as to an abstract name. The handler decides whom to admit.
  if (isFile) chmodSync(address, 0o777);
}

function removeFile(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    // Another process may have removed it in the meantime.
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}
