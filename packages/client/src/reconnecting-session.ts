import {
  abortable,
  CsError,
  type CsErrorName,
  type Session,
  type SessionHandler,
  whenAborted,
} from "@corosync/engine";
import type { ClientConnection } from "@corosync/ipc";
import { BackOff, type ReconnectOptions } from "./back-off.ts";

/** What a session needs from the cluster's connections. */
export interface SessionEnvironment {
  readonly reconnect: ReconnectOptions | null;
  /** Makes one attempt to replace a lost connection. */
  reopen(service: string, signal: AbortSignal): Promise<ClientConnection>;
  /** Opens the first connection of a session. Unlike `reopen`, it waits for a lost executive to return. */
  openFirst(service: string, signal: AbortSignal): Promise<ClientConnection>;
  /** Waits that many ms, or until any connection to the executive opens. @throws the signal's reason */
  waitForRetry(ms: number, signal: AbortSignal): Promise<void>;
  /** Called when the session's connection is lost. */
  sessionLost(session: ReconnectingSession, error: CsError): void;
  /** Called when the session's connection is restored. */
  sessionRestored(session: ReconnectingSession): void;
  /** Called when the session has ended and its handler has been notified. */
  sessionEnded(session: ReconnectingSession): void;
}

/** Errors that a retry cannot fix. */
const PERMANENT: ReadonlySet<CsErrorName> = new Set<CsErrorName>([
  "CS_ERR_ACCESS",
  "CS_ERR_SECURITY",
  "CS_ERR_VERSION",
  "CS_ERR_INVALID_PARAM",
  "CS_ERR_NAME_TOO_LONG",
  "CS_ERR_NOT_SUPPORTED",
]);

/** Whether the error is temporary, so that a retry may succeed. */
export function isTransient(error: unknown): boolean {
  return error instanceof CsError && !PERMANENT.has(error.code);
}

/** Whether an error can mean that nothing listens on the socket of a service. */
export function isAbsent(error: unknown): error is CsError {
  return error instanceof CsError && (error.code === "CS_ERR_LIBRARY" || error.code === "CS_ERR_NOT_EXIST");
}

/** One connection to a service, which is reopened with back-off when it breaks. */
export class ReconnectingSession implements Session {
  readonly #service: string;
  readonly #handler: SessionHandler;
  readonly #environment: SessionEnvironment;
  /** Aborted by `close`. */
  readonly #abort = new AbortController();
  /** Null while a connection is being opened, and after the end. */
  #connection: ClientConnection | null = null;
  /** Resolves when the session has ended. */
  readonly #ended = Promise.withResolvers<void>();
  #isEnded = false;

  constructor(service: string, handler: SessionHandler, environment: SessionEnvironment) {
    this.#service = service;
    this.#handler = handler;
    this.#environment = environment;
  }

  get isConnected(): boolean {
    return this.#connection !== null;
  }

  /** Opens the first connection. @throws CsError or the signal's reason; the session has then ended */
  async start(signal: AbortSignal | undefined): Promise<void> {
    // `AbortSignal.any` would leave an entry in the caller's signal after this call.
    const either = new AbortController();
    const closing = this.#abort.signal;
    whenAborted(closing, () => either.abort(closing.reason));
    const forget = whenAborted(signal, () => either.abort(signal?.reason));
    try {
      await this.#attempt(either.signal, "first");
    } catch (error) {
      this.#end(error instanceof Error ? error : null);
      throw error;
    } finally {
      forget();
    }
  }

  async close(): Promise<void> {
    this.#abort.abort(new CsError("CS_ERR_BAD_HANDLE", `${this.#service} session was closed`));
    if (this.#connection === null) this.#end(null);
    else {
      const sending = this.#handler.closing?.();
      if (sending !== undefined) await sending;
      await this.#connection?.close();
    }
    await this.#ended.promise;
  }

  /** Opens a connection, and lets the handler set it up. @throws CsError or the signal's reason */
  async #attempt(signal: AbortSignal, kind: "first" | "reconnect"): Promise<void> {
    const isReconnect = kind === "reconnect";
    const environment = this.#environment;
    const connection = await (isReconnect
      ? environment.reopen(this.#service, signal)
      : environment.openFirst(this.#service, signal));
    this.#connection = connection;
    try {
      await abortable(this.#handler.resume(connection, signal), signal);
    } catch (error) {
      this.#connection = null;
      void connection.close();
      throw error;
    }
    if (isReconnect) {
      this.#handler.reconnected?.();
      this.#environment.sessionRestored(this);
    }
    void connection.closed.then((error) => this.#connectionClosed(error));
  }

  #connectionClosed(error: Error | null): void {
    this.#connection = null;
    const { reconnect } = this.#environment;
    if (error === null || this.#abort.signal.aborted) {
      this.#end(null);
      return;
    }
    const loss =
      error instanceof CsError ? error : new CsError("CS_ERR_LIBRARY", this.#service, { cause: error });
    this.#environment.sessionLost(this, loss);
    if (reconnect === null) {
      this.#end(error);
      return;
    }
    this.#handler.disconnected?.(loss);
    void this.#restore(new BackOff(reconnect));
  }

  async #restore(backOff: BackOff): Promise<void> {
    const closing = this.#abort.signal;
    while (!closing.aborted) {
      try {
        await this.#environment.waitForRetry(backOff.next(), closing);
        await this.#attempt(closing, "reconnect");
        return;
      } catch (error) {
        if (closing.aborted) break;
        if (isTransient(error)) continue;
        this.#end(error instanceof Error ? error : new Error(String(error)));
        return;
      }
    }
    this.#end(null);
  }

  #end(error: Error | null): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#handler.ended(error);
    this.#environment.sessionEnded(this);
    this.#ended.resolve();
  }
}
