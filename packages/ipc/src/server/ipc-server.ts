import { InvariantError, LogLimiter } from "@corosync/support";
import type {
  ByteChannel,
  ByteSink,
  IdentityCheck,
  LibqbAcceptor,
  TaskScheduler,
} from "../protocol/byte-channel.ts";
import {
  type ConnectionHandler,
  FlowControl,
  type FlowControlWord,
  type PeerCredentials,
  type TransportServer,
} from "../protocol/connection.ts";
import { Errno } from "../protocol/errno.ts";
import { ChunkPool } from "../protocol/output-buffer.ts";
import { type AcceptedClient, AcceptedConnection } from "./accepted-connection.ts";
import { BacklogLimit } from "./backlog-limit.ts";
import { ConnectionLimit, DEFAULT_SERVER_LIMITS, type ServerLimits } from "./limits.ts";
import { ServerHandshake } from "./server-handshake.ts";
import type { TransportLog } from "./transport-log.ts";

export interface IpcServerOptions {
  readonly service: string;
  readonly handler: ConnectionHandler;
  readonly loop: TaskScheduler;
  readonly log: TransportLog;
  readonly limits?: Partial<ServerLimits> | undefined;
  /** A connection limit that services may share. By default `limits.connections` applies to this service alone. */
  readonly connectionLimit?: ConnectionLimit | undefined;
  /** A backlog limit that services may share. By default `limits.queuedBytes` applies to this service alone. */
  readonly backlogLimit?: BacklogLimit | undefined;
  /** Checks the identity of clients whose credentials are not known otherwise. */
  readonly identity?: IdentityCheck | null;
  /** Creates ring buffers for libqb clients. Without it they are refused. */
  readonly libqb?: LibqbAcceptor | null;
  /** The credentials of clients that come without any of their own. */
  readonly knownCredentials?: PeerCredentials | null;
  /** Returns connection ids that are unique within the process. */
  readonly nextConnectionId: () => number;
}

/**
 * The server end of one service over any kind of channel: all its clients and their flow control.
 * docs/protocol/ipc.md has the handshake and the frames.
 */
export class IpcServer implements TransportServer {
  readonly handler: ConnectionHandler;
  readonly loop: TaskScheduler;
  readonly limits: ServerLimits;
  readonly identity: IdentityCheck | null;
  readonly libqb: LibqbAcceptor | null;
  readonly knownCredentials: PeerCredentials | null;
  readonly #service: string;
  readonly #limiter = new LogLimiter({ linesPerSubject: 10 });
  /** Any local user can cause these lines, which must not crowd out those about admitted clients. */
  readonly #handshakeLimiter = new LogLimiter({ linesPerSubject: 10, backsOff: true });
  readonly pool = new ChunkPool();
  readonly backlogLimit: BacklogLimit;
  /** The flow-control word (spec ipc 5.6). */
  flowControl: FlowControlWord = FlowControl.open;
  /** The share of its limits that a client may use in a turn. */
  turnShare = 1;
  closing = false;
  readonly #log: TransportLog;
  readonly #nextConnectionId: () => number;
  readonly #connectionLimit: ConnectionLimit;
  readonly #handshakes = new Set<ServerHandshake>();
  readonly #connections = new Set<AcceptedConnection>();
  /** The connections that get the next turn, and those of the current one. The two arrays are swapped and reused. */
  #nextTurn: AcceptedConnection[] = [];
  #currentTurn: AcceptedConnection[] = [];
  readonly #runTurns = (): void => this.#turns();
  /** Resolves the promise of `close` when the last peer has gone. */
  #onAllClosed: (() => void) | null = null;
  #closed: Promise<void> | null = null;

  constructor(options: IpcServerOptions) {
    this.handler = options.handler;
    this.loop = options.loop;
    this.limits = { ...DEFAULT_SERVER_LIMITS, ...options.limits };
    this.#connectionLimit = options.connectionLimit ?? new ConnectionLimit(this.limits.connections);
    this.backlogLimit = options.backlogLimit ?? new BacklogLimit(this.limits.queuedBytes);
    this.identity = options.identity ?? null;
    this.libqb = options.libqb ?? null;
    this.knownCredentials = options.knownCredentials ?? null;
    this.#service = options.service;
    this.#log = options.log;
    this.#nextConnectionId = options.nextConnectionId;
  }

  /** Logs a line about a misbehaving client, unless there were too many. */
  logClientError(text: string): void {
    this.#warn(this.#limiter, text);
  }

  /** The same for a peer that has not finished its handshake. */
  logHandshakeError(text: string): void {
    this.#warn(this.#handshakeLimiter, text);
  }

  #warn(limiter: LogLimiter, text: string): void {
    const line = limiter.admit("clients", `ipc ${this.#service}: ${text}`, this.loop.now());
    if (line !== null) this.#log("warning", line);
  }

  /**
   * Takes over a channel that a client opened.
   * @param credentials the client's identity; null if the client has to prove it
   */
  accept(channel: ByteChannel, credentials: PeerCredentials | null = this.knownCredentials): void {
    if (this.closing) {
      channel.destroy();
      return;
    }
    const handshake = new ServerHandshake(this, channel, this.#nextConnectionId(), credentials);
    this.#handshakes.add(handshake);
    channel.sink = handshake;
    const isWithinLimit = this.#connectionLimit.take(handshake, credentials);
    if (isWithinLimit) return;
    this.logHandshakeError(
      `connection refused: too many connections (${this.#connectionLimit.taken} files are open)`,
    );
    handshake.break();
  }

  /** Reserves `count` more open files for a pending connection. Returns false at the limit. */
  reserveFiles(handshake: ServerHandshake, count: number, credentials: PeerCredentials): boolean {
    return this.#connectionLimit.takeMore(handshake, count, credentials);
  }

  /** Creates the connection for a peer that has finished its handshake. */
  admit(handshake: ServerHandshake, channel: ByteChannel, client: AcceptedClient): void {
    this.#handshakes.delete(handshake);
    const connection = new AcceptedConnection(this, channel, client);
    this.#connections.add(connection);
    this.backlogLimit.readers.add(connection);
    this.#connectionLimit.establish(handshake, connection);
    channel.sink = connection;
    try {
      this.handler.connectionOpened(connection);
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      connection.close(`its service failed: ${String(error)}`);
    }
    if (this.flowControl !== FlowControl.open) connection.setFlowControl(this.flowControl);
  }

  /** Gives the connection a share of the next turn. */
  wake(connection: AcceptedConnection): void {
    this.#nextTurn.push(connection);
    if (this.#nextTurn.length === 1) this.loop.schedule(this.#runTurns);
  }

  /** Asks the handler whether to let a client in: `ACCEPTED` or a negative errno. */
  authorize(credentials: PeerCredentials | null): number {
    if (this.closing) return -Errno.ENOSYS;
    try {
      const error = this.handler.accept(credentials);
      return error > 0 ? -error : error;
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      this.#log("error", `ipc: the service failed while accepting a client: ${String(error)}`);
      return -Errno.ENOSYS;
    }
  }

  notifyClosed(connection: AcceptedConnection): void {
    try {
      this.handler.connectionClosed(connection);
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      this.#log("error", `ipc: the service failed while closing client ${connection.id}: ${String(error)}`);
    }
  }

  forget(peer: ByteSink): void {
    this.#connectionLimit.release(peer);
    if (peer instanceof AcceptedConnection) {
      this.#connections.delete(peer);
      this.backlogLimit.readers.delete(peer);
    } else if (peer instanceof ServerHandshake) this.#handshakes.delete(peer);
    if (this.#connections.size + this.#handshakes.size === 0) this.#onAllClosed?.();
  }

  setFlowControl(word: FlowControlWord): void {
    if (this.flowControl === word) return;
    this.flowControl = word;
    for (const connection of this.#connections) connection.setFlowControl(word);
  }

  setTurnShare(share: number): void {
    this.turnShare = share;
  }

  resume(): void {
    for (const connection of this.#connections) connection.retryDeferred();
  }

  /** Disconnects everyone; resolves when all channels are gone. */
  close(): Promise<void> {
    if (this.#closed !== null) return this.#closed;
    this.closing = true;
    this.#closed = new Promise((resolve) => {
      this.#onAllClosed = resolve;
    });
    for (const handshake of this.#handshakes) handshake.break();
    for (const connection of this.#connections) connection.shutDown();
    if (this.#connections.size + this.#handshakes.size === 0) this.#onAllClosed?.();
    return this.#closed;
  }

  #turns(): void {
    const due = this.#nextTurn;
    this.#nextTurn = this.#currentTurn;
    this.#currentTurn = due;
    for (const connection of due) connection.turn();
    due.length = 0;
  }
}
