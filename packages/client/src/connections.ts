import {
  CsError,
  type Disconnected,
  type Reconnected,
  type ServiceConnector,
  type Session,
  type SessionHandler,
  SharedConnection,
  whenAborted,
} from "@corosync/engine";
import { Listeners, pause } from "@corosync/engine/internal";
import type { ClientConnection } from "@corosync/ipc";
import { Waiters } from "@corosync/support";
import { BackOff, type ReconnectOptions } from "./back-off.ts";
import {
  isAbsent,
  isTransient,
  ReconnectingSession,
  type SessionEnvironment,
} from "./reconnecting-session.ts";

/** A function that opens a connection to the service with the given name, such as `cpg`. */
export type OpenConnection = (service: string, signal: AbortSignal | undefined) => Promise<ClientConnection>;

/** An event that reports that the program has lost or regained its connections to the daemon. */
export type ClusterEvent = Disconnected | Reconnected;

export interface ConnectionsOptions {
  readonly open: OpenConnection;
  /** Whether to retry while the executive is not accepting clients yet. */
  readonly waitUntilReady: boolean;
  readonly reconnect: ReconnectOptions | null;
}

/** The interval between attempts to reach an executive that runs, but does not accept clients yet. */
const NOT_READY_RETRY_MS = 50;

/** The connections of one cluster object: one per service for requests, and one per session. */
export class Connections implements SessionEnvironment {
  readonly reconnect: ReconnectOptions | null;
  readonly maxReconnectDelayMs: number;
  readonly listeners = new Listeners<ClusterEvent>();
  readonly #options: ConnectionsOptions;
  readonly #closing = new AbortController();
  readonly #sessions = new Set<ReconnectingSession>();
  readonly #connectors = new Map<string, ServiceConnector>();
  readonly #shared = new Map<string, SharedConnection>();
  /** The sessions that are trying to reconnect. */
  readonly #reconnecting = new Set<ReconnectingSession>();
  /** Callbacks that run when the executive accepts a connection again. */
  readonly #onReachable = new Set<() => void>();
  /**
   * False from the loss of a connection until the next one opens, to whichever service. While it is false, a new session
   * waits for the executive to return instead of failing.
   */
  #reachable = true;
  /** Whether `disconnected` has been emitted. With `reconnect`, the loss ends only when all sessions are restored. */
  #lost = false;
  /**
   * The services whose connection for requests may be lost too, because another connection was just lost. Connections
   * notice the end of the executive one after another, and a request on one that has not noticed yet would fail.
   *
   * So the first request to such a service checks whether the service answers a new connection. If it does, its requests
   * pass at once. Otherwise they wait until the first attempt to reconnect has ended. The value holds the waiting
   * requests, and is null before the first.
   */
  readonly #suspectServices = new Map<string, Waiters | null>();

  constructor(options: ConnectionsOptions) {
    this.#options = options;
    this.reconnect = options.reconnect;
    // Creating a `BackOff` here reports invalid delays at once, rather than when they are first needed.
    this.maxReconnectDelayMs = this.reconnect === null ? 0 : new BackOff(this.reconnect).maxMs;
  }

  /** Whether no connection is missing, and the executive accepts this program. */
  get connected(): boolean {
    if (this.#lost || this.#isClosed) return false;
    // A loss also ends when the executive has refused all sessions. In that case none is open, and none has been opened.
    return this.#reachable || [...this.#sessions].some((session) => session.isConnected);
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Returns the connector of a service. It is always the same object, so clients can use it as a key for shared state. */
  of(service: string): ServiceConnector {
    const connector = this.#connectors.get(service) ?? {
      shared: (signal) => this.#sharedConnection(service, signal),
      session: (handler, signal) => this.#openSession(service, handler, signal),
    };
    this.#connectors.set(service, connector);
    return connector;
  }

  /** This is not async, because every request passes through here and each async function adds three microtasks. */
  #sharedConnection(service: string, signal: AbortSignal | undefined): Promise<ClientConnection> {
    if (this.#isClosed) return Promise.reject(closedError(service));
    if (this.#suspectServices.has(service)) {
      const held = this.#suspectServices.get(service) ?? this.#checkService(service);
      return held.wait(signal).then(() => this.#sharedConnection(service, signal));
    }
    let shared = this.#shared.get(service);
    if (shared === undefined) {
      shared = new SharedConnection(this.of(service));
      this.#shared.set(service, shared);
    }
    return shared.get(signal);
  }

  /** Starts the check of a suspect service. Returns the list in which its requests wait. */
  #checkService(service: string): Waiters {
    const held = new Waiters();
    this.#suspectServices.set(service, held);
    void this.#isAnswering(service).then((isAnswering) => {
      if (!isAnswering || this.#suspectServices.get(service) !== held) return;
      this.#suspectServices.delete(service);
      held.resolve();
    });
    return held;
  }

  /** Whether the service answers a new connection. A refusal is an answer too. */
  async #isAnswering(service: string): Promise<boolean> {
    try {
      const connection = await this.#options.open(service, this.#closing.signal);
      void connection.close();
      return true;
    } catch (error) {
      return !isAbsent(error);
    }
  }

  async #openSession(service: string, handler: SessionHandler, signal?: AbortSignal): Promise<Session> {
    if (this.#isClosed) throw closedError(service);
    const session = new ReconnectingSession(service, handler, this);
    this.#sessions.add(session);
    await session.start(signal);
    return session;
  }

  /** Opens a connection to the service. With `waitUntilReady`, it retries until the service accepts clients. */
  async #open(service: string, signal: AbortSignal): Promise<ClientConnection> {
    for (;;) {
      signal.throwIfAborted();
      try {
        const connection = await this.#options.open(service, signal);
        if (!signal.aborted) return this.#opened(connection);
        // The next iteration throws the signal's reason.
        void connection.close();
      } catch (error) {
        const starting = error instanceof CsError && error.code === "CS_ERR_TRY_AGAIN";
        if (!starting || !this.#options.waitUntilReady) throw error;
        await pause(NOT_READY_RETRY_MS, signal);
      }
    }
  }

  async reopen(service: string, signal: AbortSignal): Promise<ClientConnection> {
    try {
      return await this.#open(service, signal);
    } finally {
      this.#releaseRequests();
    }
  }

  #releaseRequests(): void {
    for (const held of this.#suspectServices.values()) held?.resolve();
    this.#suspectServices.clear();
  }

  async openFirst(service: string, signal: AbortSignal): Promise<ClientConnection> {
    const backOff = this.reconnect === null ? null : new BackOff(this.reconnect);
    for (;;) {
      try {
        return await this.#open(service, signal);
      } catch (error) {
        if (backOff === null || this.#reachable || signal.aborted || !isTransient(error)) throw error;
      }
      await this.waitForRetry(backOff.next(), signal);
    }
  }

  async waitForRetry(ms: number, signal: AbortSignal): Promise<void> {
    const waiting = new AbortController();
    const end = () => waiting.abort();
    this.#onReachable.add(end);
    const forget = whenAborted(signal, end);
    // The pause rejects when it is ended early, which is no error.
    await pause(ms, waiting.signal).catch(() => undefined);
    this.#onReachable.delete(end);
    forget();
    signal.throwIfAborted();
  }

  sessionLost(session: ReconnectingSession, error: CsError): void {
    this.#reachable = false;
    if (this.reconnect !== null) {
      this.#reconnecting.add(session);
      for (const service of this.#shared.keys())
        if (!this.#suspectServices.has(service)) this.#suspectServices.set(service, null);
    }
    if (this.#lost) return;
    this.#lost = true;
    this.listeners.emit({ type: "disconnected", error });
  }

  sessionRestored(session: ReconnectingSession): void {
    this.#stopAwaiting(session);
  }

  /** Ends the loss if this was the last session that was reconnecting. */
  #stopAwaiting(session: ReconnectingSession): void {
    const wasReconnecting = this.#reconnecting.delete(session);
    if (!wasReconnecting || this.#reconnecting.size > 0) return;
    this.#releaseRequests();
    if (!this.#lost || this.#isClosed) return;
    this.#lost = false;
    this.listeners.emit({ type: "reconnected" });
  }

  sessionEnded(session: ReconnectingSession): void {
    this.#sessions.delete(session);
    this.#stopAwaiting(session);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all([...this.#sessions].map((session) => session.close()));
  }

  /** Without `reconnect`, any connection that opens ends the loss. */
  #opened(connection: ClientConnection): ClientConnection {
    if (this.reconnect === null) this.#lost = false;
    const wasUnreachable = !this.#reachable;
    this.#reachable = true;
    if (wasUnreachable) {
      for (const wake of this.#onReachable) wake();
    }
    return connection;
  }
}

function closedError(service: string): CsError {
  return new CsError("CS_ERR_BAD_HANDLE", `connect to ${service}`);
}
