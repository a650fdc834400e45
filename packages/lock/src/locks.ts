import type { ClientConnection, ServiceConnector } from "@corosync/service";
import { abortable, ask, CsError, SharedConnection, whenAborted } from "@corosync/service";
import { type Clock, SYSTEM_CLOCK } from "./clock.ts";
import { decode, EVENT, encode, type LockMessage, REQUEST } from "./protocol.ts";

/** The longest delay of a Node timer, about 24 days. A timer with a longer one expires at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;
/** The program ends its lease at this share of its length, so that clocks may differ in speed and timers may be late. */
const USED_SHARE = 0.9;

/** A lock that this program holds. It is renewed in the background, as long as the program's event loop runs. */
export interface Lock extends AsyncDisposable {
  readonly name: string;
  /**
   * A fencing token, greater than that of every lock granted before. Pass it to the resources that the lock protects,
   * so that they can refuse requests from a former holder.
   */
  readonly token: bigint;
  /** Aborts with a CsError when the lock is lost. Unless this program hangs, that is before the next holder begins. */
  readonly signal: AbortSignal;
  /** Whether the lock is held at this moment. It reads the clock, so it is right even after the program has hung. */
  readonly held: boolean;
  /** Releases the lock. Resolves when the service has the request, or else when the lease would have ended. */
  release(): Promise<void>;
}

/** Ways to end the wait for a lock. */
export interface AcquireOptions {
  /** The longest time to wait, in milliseconds. By default there is no limit. */
  readonly waitMs?: number;
  readonly signal?: AbortSignal;
}

/** `loss` aborts when the wait fails for any reason or, later, when the lock is lost. */
type Request = { name: string; loss: AbortController; grant(token: bigint): void; isGranted?: true };

/**
 * Locks that only one program in the cluster can hold at a time. They share one lease, and a program loses them all
 * with that lease or with its connection to the service.
 */
export class Locks {
  readonly #connection: SharedConnection;
  /** The requests that have not been released yet. */
  readonly #requests = new Map<number, Request>();
  readonly #clock: Clock;
  #lease = { durationMs: 0, endMs: 0, stopTimer: () => {} };
  #lastNumber = 0;

  /** @param clock only simulations pass one */
  constructor(connector: ServiceConnector, clock = SYSTEM_CLOCK) {
    this.#clock = clock;
    this.#connection = new SharedConnection(connector, {
      resume: async (connection) => {
        connection.onEvent = (event) => this.#handle(decode(event.copy()), connection);
      },
      lost: (reason) => {
        this.#lease.stopTimer();
        for (const { loss } of this.#requests.values()) loss.abort(reason);
      },
    });
  }

  /**
   * Waits for a lock. Locks are granted in the order of the requests.
   * @throws CsError CS_ERR_TIMEOUT after `waitMs`, CS_ERR_INVALID_PARAM if the name is empty or over 255 bytes,
   *   CS_ERR_NO_RESOURCES if the node has too many requests, CS_ERR_BUSY if the ring has too many, CS_ERR_INTERRUPT if
   *   the lock is lost as soon as it is granted; the signal's reason when it aborts
   */
  acquire(name: string, options: AcquireOptions = {}): Promise<Lock> {
    return this.#request(name, 1, options);
  }

  /** Returns the lock if it is free and nobody waits for it, else null. Without quorum no lock is free. */
  tryAcquire(name: string, options: AcquireOptions = {}): Promise<Lock | null> {
    return this.#request(name, 0, options).catch((error: unknown) => {
      if (error instanceof CsError && error.code === "CS_ERR_BUSY") return null;
      throw error;
    });
  }

  /** Returns the node and the token of the holder, or null, and how many requests wait. */
  async status(name: string, signal?: AbortSignal) {
    const request = encode({ id: REQUEST.status, name });
    const answer = await ask(await this.#connection.get(signal), request, `status of lock ${name}`, signal);
    const { flag, number: nodeId, token, ticket } = decode(answer);
    return { holder: flag === 0 ? null : { nodeId, token }, waiting: Number(ticket) };
  }

  async #request(name: string, flag: 0 | 1, { signal, waitMs = Infinity }: AcquireOptions): Promise<Lock> {
    signal?.throwIfAborted();
    const loss = new AbortController();
    const expire = () => loss.abort(new CsError("CS_ERR_TIMEOUT", `lock ${name}`));
    const stopTimer = waitMs > TIMER_MAX_MS ? undefined : this.#clock.setTimer(waitMs, expire);
    const forget = whenAborted(signal, () => loss.abort(signal?.reason));
    try {
      const connection = await this.#connection.get(loss.signal);
      const number = ++this.#lastNumber >>> 0;
      const granted = new Promise<bigint>((grant) => this.#requests.set(number, { name, loss, grant }));
      const leave = async () =>
        this.#requests.delete(number) && send(connection, REQUEST.release, { number });
      // The program's own listeners run first.
      whenAborted(loss.signal, () => queueMicrotask(leave));
      await ask(connection, encode({ id: REQUEST.acquire, number, flag, name }), `lock ${name}`, loss.signal);
      const token = await abortable(granted, loss.signal);
      loss.signal.throwIfAborted();
      const isHeld = () => this.#requests.has(number) && !loss.signal.aborted && this.#hasLease;
      // This does not wait for an engine that hangs.
      const limit = (done: () => void) => this.#clock.setTimer(this.#lease.durationMs, done);
      const release = () => new Promise<void>((done) => leave().then(limit(done)).then(done));
      return {
        name,
        token,
        signal: loss.signal,
        get held() {
          return isHeld();
        },
        release,
        [Symbol.asyncDispose]: release,
      };
    } catch (error) {
      loss.abort(error);
      throw error;
    } finally {
      stopTimer?.();
      forget();
    }
  }

  get #hasLease(): boolean {
    return this.#clock.nowMs() < this.#lease.endMs;
  }

  #handle(event: LockMessage, connection: ClientConnection): void {
    const { id, number, token, ticket, durationMs } = event;
    const request = this.#requests.get(number);
    const nowMs = this.#clock.nowMs();
    if (id === EVENT.due) void send(connection, REQUEST.renew, { ticket: BigInt(Math.floor(nowMs)) });
    else if (id === EVENT.renewed) {
      if (!this.#hasLease) this.#expire();
      this.#lease.stopTimer();
      // The lease counts from the moment at which this program asked, which is before any node confirmed.
      const endMs = Number(ticket) + USED_SHARE * durationMs;
      const stopTimer = this.#clock.setTimer(Math.max(0, endMs - nowMs), () => this.#expire());
      this.#lease = { durationMs, endMs, stopTimer };
    } else if (request !== undefined && id === EVENT.granted && this.#hasLease) {
      request.isGranted = true;
      request.grant(token);
    } else request?.loss.abort(new CsError(token ? "CS_ERR_INTERRUPT" : "CS_ERR_BUSY", "lock"));
  }

  #expire(): void {
    const advice = `Its lease of ${this.#lease.durationMs} ms was not renewed in time: this program, its engine or the ring hung.`;
    for (const { name, loss, isGranted } of this.#requests.values())
      if (isGranted) loss.abort(new CsError("CS_ERR_TIMEOUT", `lock ${name}`, { advice }));
  }
}

/** A broken connection is reported on its own. */
const send = (connection: ClientConnection, id: number, fields: Partial<LockMessage>) =>
  connection.request(encode({ ...fields, id })).catch(() => undefined);
