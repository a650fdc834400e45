import type { ClientConnection } from "@corosync/ipc";
import { abortable, CsError, type CsErrorName, type Session, type SessionHandler } from "@corosync/service";
import { BackOff, type ReconnectOptions } from "./back-off.ts";

/** The connections as its sessions use it. */
export interface SessionEnvironment {
  readonly reconnect: ReconnectOptions | null;
  open(service: string, signal: AbortSignal): Promise<ClientConnection>;
  /** Opens the first connection of a session. Unlike `open`, it waits for a lost executive to return. */
  openFirst(service: string, signal: AbortSignal): Promise<ClientConnection>;
  /** Waits that many ms, or until any connection to the executive opens. @throws the signal's reason */
  reachedOr(ms: number, signal: AbortSignal): Promise<void>;
  /** Called when the session's connection is lost. */
  lost(session: ReconnectingSession, error: CsError): void;
  /** Called when the session's connection is restored. */
  back(session: ReconnectingSession): void;
  /** Called when the session has ended and its handler has been notified. */
  over(session: ReconnectingSession): void;
}

/** Errors that a retry cannot fix. */
const FINAL: ReadonlySet<CsErrorName> = new Set<CsErrorName>([
  "CS_ERR_ACCESS",
  "CS_ERR_SECURITY",
  "CS_ERR_VERSION",
  "CS_ERR_INVALID_PARAM",
  "CS_ERR_NAME_TOO_LONG",
  "CS_ERR_NOT_SUPPORTED",
]);

/** Whether the error is temporary, so that a retry may succeed. */
export function isPassing(error: unknown): boolean {
  return error instanceof CsError && !FINAL.has(error.code);
}

/** One connection to a service, which is reopened with back-off when it breaks. */
export class ReconnectingSession implements Session {
  readonly #service: string;
  readonly #handler: SessionHandler;
  readonly #environment: SessionEnvironment;
  readonly #life = new AbortController();
  #connection: ClientConnection | null = null;
  /** Resolves when the session has ended. */
  readonly #over: Promise<void>;
  #isOver = false;
  #resolveOver!: () => void;

  constructor(service: string, handler: SessionHandler, environment: SessionEnvironment) {
    this.#service = service;
    this.#handler = handler;
    this.#environment = environment;
    this.#over = new Promise((resolve) => {
      this.#resolveOver = resolve;
    });
  }

  /** Opens the first connection. @throws CsError or the signal's reason; the session has then ended */
  async start(signal: AbortSignal | undefined): Promise<void> {
    const life = this.#life.signal;
    try {
      await this.#attempt(signal === undefined ? life : AbortSignal.any([life, signal]), false);
    } catch (error) {
      this.#end(error instanceof Error ? error : null);
      throw error;
    }
  }

  async close(): Promise<void> {
    this.#life.abort(new CsError("CS_ERR_BAD_HANDLE", `${this.#service} session was closed`));
    if (this.#connection === null) this.#end(null);
    else await this.#connection.close();
    await this.#over;
  }

  async #attempt(signal: AbortSignal, again: boolean): Promise<void> {
    const environment = this.#environment;
    const connection = await (again
      ? environment.open(this.#service, signal)
      : environment.openFirst(this.#service, signal));
    this.#connection = connection;
    try {
      await abortable(this.#handler.resume(connection, signal), signal);
    } catch (error) {
      this.#connection = null;
      void connection.close();
      throw error;
    }
    if (again) this.#handler.reconnected?.();
    if (again) this.#environment.back(this);
    void connection.closed.then((error) => this.#closed(error));
  }

  #closed(error: Error | null): void {
    this.#connection = null;
    const { reconnect } = this.#environment;
    if (error === null || this.#life.signal.aborted) {
      this.#end(null);
      return;
    }
    const loss =
      error instanceof CsError ? error : new CsError("CS_ERR_LIBRARY", this.#service, { cause: error });
    this.#environment.lost(this, loss);
    if (reconnect === null) {
      this.#end(error);
      return;
    }
    this.#handler.disconnected?.(loss);
    void this.#restore(new BackOff(reconnect));
  }

  async #restore(backOff: BackOff): Promise<void> {
    const life = this.#life.signal;
    while (!life.aborted) {
      try {
        await this.#environment.reachedOr(backOff.next(), life);
        await this.#attempt(life, true);
        return;
      } catch (error) {
        if (life.aborted) break;
        if (isPassing(error)) continue;
        this.#end(error instanceof Error ? error : new Error(String(error)));
        return;
      }
    }
    this.#end(null);
  }

  #end(error: Error | null): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#handler.ended(error);
    this.#environment.over(this);
    this.#resolveOver();
  }
}
