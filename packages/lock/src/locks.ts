import { abortable, ask, CsError, type ServiceLink, SharedConnection, whenAborted } from "@corosync/service";
import { decode, EVENT, encode, REQUEST } from "./protocol.ts";

/** The longest delay of a Node timer, about 24 days. A timer with a longer one expires at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

/** A lock that this program holds. */
export interface Lock extends AsyncDisposable {
  readonly name: string;
  /**
   * A fencing token, greater than that of every lock granted before. Pass it to the resources that the lock protects,
   * so that they can refuse requests from a former holder.
   */
  readonly token: bigint;
  /** Aborts with a CsError when the lock is lost. Another program may hold it by then. */
  readonly signal: AbortSignal;
  /** Releases the lock. Resolves when the service has the request, and also if the lock was already lost. */
  release(): Promise<void>;
}

/** A request that has not been released or lost yet. */
type Pending = { readonly granted: (token: bigint) => void; readonly loss: AbortController };

/**
 * Locks that only one program in the cluster can hold at a time. A program loses its locks with its
 * connection to the service.
 */
export class Locks {
  readonly #connection: SharedConnection;
  readonly #pending = new Map<number, Pending>();
  #lastNumber = 0;

  constructor(link: ServiceLink) {
    this.#connection = new SharedConnection(link, {
      resume: async (connection) => {
        connection.onEvent = (event) => this.#told(event.copy());
      },
      lost: (reason) => {
        for (const number of [...this.#pending.keys()]) this.#lose(number, reason);
      },
    });
  }

  /**
   * Waits for a lock. Locks are granted in the order of the requests.
   * @throws CsError CS_ERR_TIMEOUT after `timeoutMs`, CS_ERR_INVALID_PARAM if the name is empty or over 255 bytes,
   *   CS_ERR_NO_RESOURCES if the node has too many requests, CS_ERR_BUSY if the ring has too many, CS_ERR_INTERRUPT if
   *   the lock is lost as soon as it is granted; the signal's reason when it aborts
   */
  acquire(name: string, options: { timeoutMs?: number; signal?: AbortSignal } = {}): Promise<Lock> {
    return this.#request(name, 1, options.signal, options.timeoutMs);
  }

  /** Returns the lock if it is free and nobody waits for it, else null. Without quorum no lock is free. */
  tryAcquire(name: string, signal?: AbortSignal): Promise<Lock | null> {
    return this.#request(name, 0, signal).catch((error: unknown) => {
      if (error instanceof CsError && error.code === "CS_ERR_BUSY") return null;
      throw error;
    });
  }

  /** Returns the node and the token of the holder, or null, and how many requests wait. */
  async status(name: string) {
    const request = encode({ id: REQUEST.status, name });
    const answer = await ask(await this.#connection.get(), request, `status of lock ${name}`);
    const { flag, number: nodeId, token, ticket } = decode(answer);
    return { holder: flag === 0 ? null : { nodeId, token }, waiting: Number(ticket) };
  }

  async #request(name: string, flag: 0 | 1, signal?: AbortSignal, timeoutMs = Infinity): Promise<Lock> {
    signal?.throwIfAborted();
    // This aborts when the wait fails for any reason or, after the grant, when the lock is lost.
    const loss = new AbortController();
    const expire = () => loss.abort(new CsError("CS_ERR_TIMEOUT", `lock ${name}`));
    const timer = timeoutMs > TIMER_MAX_MS ? undefined : setTimeout(expire, timeoutMs);
    const forget = whenAborted(signal, () => loss.abort(signal?.reason));
    let release = () => Promise.resolve();
    try {
      const connection = await this.#connection.get(loss.signal);
      this.#lastNumber = (this.#lastNumber + 1) >>> 0;
      const number = this.#lastNumber;
      release = async () => {
        if (this.#pending.delete(number))
          await connection.request(encode({ id: REQUEST.release, number })).catch(() => undefined);
      };
      const grant = new Promise<bigint>((granted) => this.#pending.set(number, { granted, loss }));
      await ask(connection, encode({ id: REQUEST.acquire, number, flag, name }), `lock ${name}`, loss.signal);
      const token = await abortable(grant, loss.signal);
      loss.signal.throwIfAborted();
      return { name, token, signal: loss.signal, release, [Symbol.asyncDispose]: release };
    } catch (error) {
      void release();
      throw error;
    } finally {
      clearTimeout(timer);
      forget();
    }
  }

  #told(event: Uint8Array): void {
    const { id, number, token } = decode(event);
    if (id === EVENT.granted) this.#pending.get(number)?.granted(token);
    else this.#lose(number, new CsError(token === 0n ? "CS_ERR_BUSY" : "CS_ERR_INTERRUPT", "lock"));
  }

  #lose(number: number, reason: CsError): void {
    const pending = this.#pending.get(number);
    this.#pending.delete(number);
    pending?.loss.abort(reason);
  }
}
