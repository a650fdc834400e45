import { InvariantError, LogLimiter } from "@corosync/support";
import type { ByteChannel, TaskScheduler } from "../protocol/byte-channel.ts";
import {
  type ConnectionHandler,
  FlowControl,
  type FlowControlWord,
  type PeerCredentials,
  type TransportServer,
} from "../protocol/connection.ts";
import { Errno } from "../protocol/errno.ts";
import type { IdentityCheck } from "../protocol/identity-proof.ts";
import type { LibqbAcceptor } from "../protocol/libqb-acceptor.ts";
import { ChunkPool } from "../protocol/output-buffer.ts";
import { type AcceptedClient, AcceptedConnection } from "./accepted-connection.ts";
import { BacklogLimit } from "./backlog-limit.ts";
import { ConnectionLimit } from "./connection-limit.ts";
import { DEFAULT_SERVER_LIMITS, type ServerLimits } from "./limits.ts";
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
  /** Returns connection ids that are unique within the process. The default is a counter. */
  readonly nextConnectionId?: (() => number) | undefined;
}

/** The most connections that end in one turn, so that the ring keeps running when thousands of clients leave together. */
const ENDINGS_PER_TURN = 256;

let lastConnectionId = 0;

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
  readonly #service: string;
  readonly #clientLimiter = new LogLimiter({ linesPerSubject: 10 });
  /** Any local user can cause these lines, which must not crowd out those about admitted clients. */
  readonly #handshakeLimiter = new LogLimiter({ linesPerSubject: 10, backsOff: true });
  readonly pool = new ChunkPool();
  readonly backlogLimit: BacklogLimit;
  /** The flow-control word (spec ipc 5.6). */
  #flowControl: FlowControlWord = FlowControl.open;
  #turnShare = 1;
  readonly #log: TransportLog;
  readonly #nextConnectionId: () => number;
  readonly #connectionLimit: ConnectionLimit;
  readonly #handshakes = new Set<ServerHandshake>();
  readonly #connections = new Set<AcceptedConnection>();
  /** The connections whose requests wait for `resume`, which may be called after each token. */
  readonly #deferred = new Set<AcceptedConnection>();
  /** The connections that get the next turn, and those of the current one. The two arrays are swapped and reused. */
  #nextTurn: AcceptedConnection[] = [];
  #currentTurn: AcceptedConnection[] = [];
  readonly #runTurns = (): void => this.#turns();
  /** Null until `close` is called. It resolves when the last peer has gone. */
  #allGone: PromiseWithResolvers<void> | null = null;

  constructor(options: IpcServerOptions) {
    this.handler = options.handler;
    this.loop = options.loop;
    this.limits = { ...DEFAULT_SERVER_LIMITS, ...options.limits };
    this.#connectionLimit = options.connectionLimit ?? new ConnectionLimit(this.limits.connections);
    this.backlogLimit = options.backlogLimit ?? new BacklogLimit(this.limits.queuedBytes);
    this.identity = options.identity ?? null;
    this.libqb = options.libqb ?? null;
    this.#service = options.service;
    this.#log = options.log;
    this.#nextConnectionId = options.nextConnectionId ?? (() => ++lastConnectionId);
  }

  /** Whether `close` has been called. */
  get closing(): boolean {
    return this.#allGone !== null;
  }

  /** The share of its limits that a client may use in a turn. */
  get turnShare(): number {
    return this.#turnShare;
  }

  /** Logs a line about a misbehaving client, unless there were too many. */
  logClientError(text: string): void {
    this.#warn(this.#clientLimiter, text);
  }

  /** Logs a line about a peer that has not finished its handshake, unless there were too many. */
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
  accept(channel: ByteChannel, credentials: PeerCredentials | null = null): void {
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
    handshake.abort();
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
      connection.close(`the service failed while opening the connection: ${String(error)}`);
    }
    if (this.#flowControl !== FlowControl.open) connection.setFlowControl(this.#flowControl);
  }

  /** Gives the connection a share of the next turn. */
  wake(connection: AcceptedConnection): void {
    this.#nextTurn.push(connection);
    if (this.#nextTurn.length === 1) this.loop.schedule(this.#runTurns);
  }

  /** Makes the next `resume` offer the connection's deferred request again. */
  defer(connection: AcceptedConnection): void {
    this.#deferred.add(connection);
  }

  /** Asks the handler whether to let a client in: `ACCEPTED` or a negative errno. */
  authorize(credentials: PeerCredentials | null): number {
    if (this.closing) return -Errno.ENOSYS;
    try {
      const error = this.handler.accept(credentials);
      // A handler that forgets the sign must still refuse the client.
      return error > 0 ? -error : error;
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      this.#log("error", `ipc: the service failed while accepting a client: ${String(error)}`);
      return -Errno.ENOSYS;
    }
  }

  /** Tells the handler that a connection has closed. Its channel may still be sending the rest of the output. */
  notifyClosed(connection: AcceptedConnection): void {
    try {
      this.handler.connectionClosed(connection);
    } catch (error) {
      if (error instanceof InvariantError) throw error;
      this.#log("error", `ipc: the service failed while closing client ${connection.id}: ${String(error)}`);
    }
  }

  /** Releases what a closed connection holds, once its channel is gone too. */
  forgetConnection(connection: AcceptedConnection): void {
    this.#connectionLimit.release(connection);
    this.#connections.delete(connection);
    this.#deferred.delete(connection);
    this.backlogLimit.readers.delete(connection);
    this.#resolveIfAllGone();
  }

  /** Releases what a peer holds whose channel has gone before it was admitted. */
  forgetHandshake(handshake: ServerHandshake): void {
    this.#connectionLimit.releasePending(handshake);
    this.#handshakes.delete(handshake);
    this.#resolveIfAllGone();
  }

  setFlowControl(word: FlowControlWord): void {
    if (this.#flowControl === word) return;
    this.#flowControl = word;
    for (const connection of this.#connections) connection.setFlowControl(word);
  }

  setTurnShare(share: number): void {
    this.#turnShare = share;
  }

  resume(): void {
    for (const connection of this.#deferred) connection.retryDeferred();
    this.#deferred.clear();
  }

  /** Disconnects everyone; resolves when all channels are gone. */
  close(): Promise<void> {
    if (this.#allGone !== null) return this.#allGone.promise;
    this.#allGone = Promise.withResolvers<void>();
    for (const handshake of this.#handshakes) handshake.abort();
    for (const connection of this.#connections) connection.shutDown();
    this.#resolveIfAllGone();
    return this.#allGone.promise;
  }

  #resolveIfAllGone(): void {
    if (this.#connections.size + this.#handshakes.size === 0) this.#allGone?.resolve();
  }

  #turns(): void {
    const due = this.#nextTurn;
    this.#nextTurn = this.#currentTurn;
    this.#currentTurn = due;
    let endingsLeft = ENDINGS_PER_TURN;
    for (const connection of due) {
      if (connection.open || endingsLeft-- > 0) connection.turn();
      else this.wake(connection);
    }
    due.length = 0;
  }
}
