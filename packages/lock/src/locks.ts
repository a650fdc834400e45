import type { ByteSpan } from "@corosync/codec";
import type { ClientConnection, ServiceConnector } from "@corosync/engine";
import { abortable, ask, CsError, SharedConnection, whenAborted } from "@corosync/engine";
import { withAdvice } from "@corosync/engine/internal";
import {
  checkArgument,
  checkOptions,
  checkWellFormed,
  NOT_NEGATIVE,
  overLimit,
  SIGNAL,
  STRING,
} from "@corosync/support";
import { type Clock, SYSTEM_CLOCK } from "./clock.ts";
import { CLAIMS_MAX, EVENT, NAME_BYTES_MAX, REFUSAL, REQUEST, REQUESTS_MAX } from "./protocol.ts";

/** The longest delay of a Node timer, about 24 days. A timer with a longer one expires at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;
/** The program ends its lease at this share of its length, so that clocks may differ in speed and timers may be late. */
const USED_SHARE = 0.9;
const RELEASE_SOME = "locks that are held or waited for. Release locks that are not needed.";
const NODE_FULL = `This node is at its limit of ${REQUESTS_MAX} ${RELEASE_SOME}`;
const RING_FULL = `The ring is at its limit of ${CLAIMS_MAX} ${RELEASE_SOME}`;

/**
 * A distributed lock that this program has acquired. The lock's lease is renewed in the background, as long as the
 * program's event loop is running.
 */
export interface Lock extends AsyncDisposable {
  readonly name: string;
  /**
   * The fencing token of this grant, which is greater than the token of every lock granted before. Pass the token to
   * the resources that the lock protects, so that they can reject requests from a former holder.
   */
  readonly token: bigint;
  /**
   * A signal that aborts with a CsError when the lock is lost. Unless this program hangs, the signal aborts before
   * another program is granted the lock.
   */
  readonly signal: AbortSignal;
  /**
   * True if the lock is still held at this moment. The getter compares the lease with the clock, so the value is
   * correct even just after the program has hung.
   */
  readonly held: boolean;
  /**
   * Releases the lock. Resolves when the lock service has received the request, or after one lease duration if the
   * service does not answer.
   */
  release(): Promise<void>;
}

/** Options that limit how long a program waits for a lock. */
export interface AcquireOptions {
  /**
   * The maximum time to wait for the lock, in milliseconds. After that time the call rejects with CS_ERR_TIMEOUT.
   * Defaults to no limit.
   */
  readonly waitMs?: number;
  /**
   * Cancels the request if the signal aborts before the lock is granted. The signal has no effect on a lock that is
   * already held.
   */
  readonly signal?: AbortSignal;
}

/** A request for a lock that has not been released. */
interface Request {
  readonly name: string;
  readonly waits: boolean;
  /** Aborts when the wait fails for any reason or, later, when the lock is lost. */
  readonly loss: AbortController;
  readonly grant: (token: bigint) => void;
  isGranted?: true;
}

/**
 * The client of the lock service. It acquires named locks that only one program in the cluster can hold at a time. All
 * locks of one client share a lease, so the program loses all of them if that lease expires or the connection to the
 * service is lost.
 */
export class Locks {
  readonly #connection: SharedConnection;
  /** The requests that have not been released yet. */
  readonly #requests = new Map<number, Request>();
  readonly #clock: Clock;
  #lease = { durationMs: 0, endMs: 0, stopTimer: () => {} };
  #lastNumber = 0;
  /** Why the ring grants no locks, as the node last said. It is empty while the ring grants them. */
  #refusal = "";

  /**
   * @param clock the clock that measures leases and timeouts. Defaults to the system's monotonic clock; only
   *   simulations pass another.
   */
  constructor(connector: ServiceConnector, clock = SYSTEM_CLOCK) {
    this.#clock = clock;
    this.#connection = new SharedConnection(connector, {
      resume: async (connection) => {
        connection.onEvent = (event) => this.#handle(event, connection);
      },
      lost: (reason) => {
        this.#lease.stopTimer();
        this.#refusal = "";
        for (const { loss } of this.#requests.values()) loss.abort(reason);
      },
    });
  }

  /**
   * Waits until the lock with this name is granted to this program. Requests for the same lock are granted in order.
   *
   * Rejects with a CsError that has one of these codes:
   *
   * - CS_ERR_TIMEOUT if the lock is not granted within `waitMs`. If the ring grants no locks, the message says why.
   * - CS_ERR_INVALID_PARAM if the name is empty or longer than 255 bytes.
   * - CS_ERR_NO_RESOURCES if the clients of this node hold or wait for 16,384 locks.
   * - CS_ERR_BUSY if the clients of the whole ring hold or wait for 100,000 locks.
   * - CS_ERR_INTERRUPT if the lock is lost as soon as it is granted.
   *
   * @throws CsError as listed above; the signal's reason when it aborts; TypeError for an invalid argument, such as a name
   *   with a lone surrogate or a leading byte order mark
   */
  acquire(name: string, options: AcquireOptions = {}): Promise<Lock> {
    return this.#request(name, true, options);
  }

  /**
   * Acquires the lock if it is free and no other request is waiting for it. Otherwise resolves with null. Also resolves
   * with null while the ring has no quorum or no majority.
   */
  tryAcquire(name: string, options: AcquireOptions = {}): Promise<Lock | null> {
    return this.#request(name, false, options).catch((error: unknown) => {
      if (error instanceof CsError && error.code === "CS_ERR_BUSY") return null;
      throw error;
    });
  }

  /**
   * Returns the status of a lock. `holder` has the node id and the fencing token of the current holder, or is null if
   * nobody holds the lock. `waiting` is the number of requests that are waiting for the lock. While the ring grants
   * no locks at all, `reason` says why, and what an administrator can do.
   */
  async status(name: string, signal?: AbortSignal) {
    checkName(name, "status of lock");
    if (signal !== undefined) checkArgument("signal", signal, SIGNAL);
    const request = REQUEST.status.encode({ name });
    const answer = await ask(await this.#connection.get(signal), request, `status of lock ${name}`, signal);
    const { nodeId, token, waiting, refusal } = REFUSAL.statusAnswer.decode(answer);
    const holder = token === 0n ? null : { nodeId, token };
    return { holder, waiting, ...(refusal !== "" && { reason: refusal }) };
  }

  async #request(name: string, waits: boolean, options: AcquireOptions): Promise<Lock> {
    checkName(name, "lock");
    if (name === "") throw new CsError("CS_ERR_INVALID_PARAM", "lock", { advice: "The name is empty." });
    checkOptions(options, { waitMs: NOT_NEGATIVE, signal: SIGNAL });
    const { signal, waitMs = Infinity } = options;
    signal?.throwIfAborted();
    const loss = new AbortController();
    const expire = () => loss.abort(new CsError("CS_ERR_TIMEOUT", `lock ${name}`, this.#advice));
    const stopTimer = waitMs > TIMER_MAX_MS ? undefined : this.#clock.setTimer(waitMs, expire);
    const forget = whenAborted(signal, () => loss.abort(signal?.reason));
    try {
      const connection = await this.#connection.get(loss.signal);
      const number = ++this.#lastNumber >>> 0;
      const granted = new Promise<bigint>((grant) =>
        this.#requests.set(number, { name, waits, loss, grant }),
      );
      const cancel = async () => {
        if (this.#requests.delete(number)) await send(connection, REQUEST.release.encode({ number }));
      };
      // The program's own listeners run first.
      whenAborted(loss.signal, () => queueMicrotask(cancel));
      await ask(
        connection,
        REQUEST.acquire.encode({ number, waits, name }),
        `lock ${name}`,
        loss.signal,
      ).catch(withAdvice(`lock ${name}`, { CS_ERR_NO_RESOURCES: NODE_FULL }));
      const token = await abortable(granted, loss.signal);
      loss.signal.throwIfAborted();
      const isHeld = () => this.#requests.has(number) && !loss.signal.aborted && this.#hasLease;
      const release = () => this.#withinLease(cancel());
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

  get #advice(): { advice?: string } {
    return this.#refusal === "" ? {} : { advice: this.#refusal };
  }

  get #hasLease(): boolean {
    return this.#clock.nowMs() < this.#lease.endMs;
  }

  /** Waits for `work`, but for no longer than a lease lasts, because the engine may hang. */
  #withinLease(work: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const stopTimer = this.#clock.setTimer(this.#lease.durationMs, resolve);
      void work.then(stopTimer).then(resolve);
    });
  }

  #handle(event: ByteSpan, connection: ClientConnection): void {
    const bytes = event.subarray();
    switch (event.i32(0)) {
      case EVENT.due.id:
        void send(connection, REQUEST.renew.encode({ askedAtMs: Math.floor(this.#clock.nowMs()) }));
        break;
      case EVENT.renewed.id:
        this.#renewed(EVENT.renewed.decode(bytes));
        break;
      case EVENT.granted.id:
        this.#granted(EVENT.granted.decode(bytes));
        break;
      case REFUSAL.event.id:
        this.#refusal = REFUSAL.event.decode(bytes).refusal;
        break;
      case EVENT.lost.id:
        this.#lost(EVENT.lost.decode(bytes));
    }
  }

  #renewed({ askedAtMs, durationMs }: { askedAtMs: number; durationMs: number }): void {
    if (!this.#hasLease) this.#expire();
    this.#lease.stopTimer();
    // The lease counts from the moment at which this program asked, which is before any node confirmed.
    const endMs = askedAtMs + USED_SHARE * durationMs;
    const stopTimer = this.#clock.setTimer(Math.max(0, endMs - this.#clock.nowMs()), () => this.#expire());
    this.#lease = { durationMs, endMs, stopTimer };
  }

  #granted({ number, token }: { number: number; token: bigint }): void {
    const request = this.#requests.get(number);
    if (request === undefined || !this.#hasLease) {
      this.#lost({ number, token });
      return;
    }
    request.isGranted = true;
    request.grant(token);
  }

  #lost({ number, token }: { number: number; token: bigint }): void {
    const code = token === 0n ? "CS_ERR_BUSY" : "CS_ERR_INTERRUPT";
    const request = this.#requests.get(number);
    // A request that waits is refused only when the ring is full.
    const advice = token === 0n && request?.waits ? { advice: RING_FULL } : this.#advice;
    request?.loss.abort(new CsError(code, "lock", advice));
  }

  #expire(): void {
    const advice = `The lock's lease of ${this.#lease.durationMs} ms was not renewed in time, because this program, its Corosync node or the ring hung.`;
    for (const { name, loss, isGranted } of this.#requests.values())
      if (isGranted) loss.abort(new CsError("CS_ERR_TIMEOUT", `lock ${name}`, { advice }));
  }
}

/** Refuses a name that would reach the other nodes as a different name, or that is too long. */
function checkName(name: string, operation: string): void {
  checkArgument("name", name, STRING);
  checkWellFormed("the lock name", name);
  if (name.startsWith("\ufeff"))
    throw new TypeError(
      "the lock name must not begin with a byte order mark (U+FEFF). If the name is from a file, call trim() on it.",
    );
  const bytes = new TextEncoder().encode(name).length;
  if (bytes <= NAME_BYTES_MAX) return;
  const advice = `${overLimit("The name", bytes, NAME_BYTES_MAX)}.`;
  throw new CsError("CS_ERR_INVALID_PARAM", `${operation} ${name}`, { advice });
}

/** A broken connection is reported on its own. */
async function send(connection: ClientConnection, request: Uint8Array): Promise<void> {
  await connection.request(request).catch(() => undefined);
}
