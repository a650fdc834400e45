import type { ServiceConnector } from "@corosync/service";
import { abortable, ask, CsError, SharedConnection, whenAborted } from "@corosync/service";
import { type Clock, Lease, SYSTEM_CLOCK } from "./lease.ts";
import { decode, EVENT, encode, type LockMessage, REQUEST } from "./protocol.ts";

/** The longest delay of a Node timer, about 24 days. A timer with a longer one expires at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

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

/**
 * Locks that only one program in the cluster can hold at a time. A program loses its locks with its
 * connection to the service.
 */
export class Locks {
  readonly #connection: SharedConnection;
  /** The requests that have not been released or lost yet. */
  readonly #leases = new Map<number, Lease>();
  readonly #clock: Clock;
  #lastNumber = 0;

  /** @param clock only simulations pass one */
  constructor(connector: ServiceConnector, clock = SYSTEM_CLOCK) {
    this.#clock = clock;
    this.#connection = new SharedConnection(connector, {
      resume: async (connection) => {
        connection.onEvent = (event) => this.#handleEvent(event.copy());
      },
      lost: (reason) => {
        for (const number of [...this.#leases.keys()]) this.#lose(number, reason);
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
    const lease = new Lease(name, this.#clock, flag === 1);
    const expire = () => lease.lose(new CsError("CS_ERR_TIMEOUT", `lock ${name}`));
    const stopTimer = waitMs > TIMER_MAX_MS ? undefined : this.#clock.setTimer(waitMs, expire);
    const forget = whenAborted(signal, () => lease.lose(signal?.reason));
    try {
      const connection = await this.#connection.get(lease.signal);
      const number = ++this.#lastNumber >>> 0;
      const send = (fields: Partial<LockMessage>) =>
        connection.request(encode({ ...fields, number })).then(ignore, ignore);
      const sendRelease = async () => {
        if (this.#leases.delete(number)) await send({ id: REQUEST.release });
      };
      this.#leases.set(number, lease);
      // The program's own listeners run first.
      whenAborted(lease.signal, () => queueMicrotask(sendRelease));
      lease.sendRenewal = (fields) => void send({ ...fields, id: REQUEST.renew });
      const request = encode({ id: REQUEST.acquire, number, flag, name });
      await ask(connection, request, `lock ${name}`, lease.signal);
      const token = await abortable(lease.begun, lease.signal);
      lease.signal.throwIfAborted();
      const release = () => lease.end(sendRelease());
      return {
        name,
        token,
        signal: lease.signal,
        get held() {
          return lease.isHeld;
        },
        release,
        [Symbol.asyncDispose]: release,
      };
    } catch (error) {
      lease.lose(error);
      throw error;
    } finally {
      stopTimer?.();
      forget();
    }
  }

  #handleEvent(event: Uint8Array): void {
    const { id, number, token, ticket, durationMs } = decode(event);
    if (id === EVENT.granted) this.#leases.get(number)?.granted(token, durationMs);
    else if (id === EVENT.renewed) this.#leases.get(number)?.renewed(Number(ticket), durationMs);
    else if (token === 0n) this.#lose(number, new CsError("CS_ERR_BUSY", "lock"));
    else this.#leases.get(number)?.lose(new CsError("CS_ERR_INTERRUPT", "lock"));
  }

  #lose(number: number, reason: CsError): void {
    const lease = this.#leases.get(number);
    this.#leases.delete(number);
    lease?.lose(reason);
  }
}

function ignore(): void {}
