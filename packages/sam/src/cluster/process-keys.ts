import { setImmediate as nextTurn } from "node:timers/promises";
import { CsError } from "@corosync/client";
import { CS_ERR_LIBRARY, NO_ERROR } from "../protocol/replies.ts";
import type { RecoveryPolicy } from "../recovery-policy.ts";
import type { ProcessState } from "../supervision/supervision-environment.ts";
import type { ProcessKeyValue, ProcessMap, SamCluster } from "./sam-cluster.ts";

/** The maximum number of writes that wait for a slow daemon. Beyond it the oldest is dropped, and counts as done. */
const MAX_WAITING = 64;
/** The timeout for the final writes, in ms. */
const CLOSE_TIMEOUT_MS = 1_000;

interface Write {
  readonly key: string;
  /** The new value, or null to delete the key. */
  readonly value: ProcessKeyValue | null;
  readonly done: (error: number) => void;
}

/**
 * Maintains the keys `resources.process.PID.*`, which show the status of one supervised program in the daemon's
 * configuration map (spec services 10.6). While the daemon is unavailable, the values are remembered, and they are
 * written when the daemon returns.
 */
export class ProcessKeys {
  readonly #prefix: string;
  readonly #nowNs: () => bigint;
  /** The values that the keys are to have. */
  readonly #wanted = new Map<string, ProcessKeyValue>();
  #waiting: Write[] = [];
  #isTouchDue = false;
  /** Null while the daemon is unavailable. */
  #map: ProcessMap | null = null;
  /** Null only during `register`, because the cluster reports the first map before it returns this function. */
  #closeMap: (() => Promise<void>) | null = null;
  /** The map for which `#writeAll` is running. After a reconnect, it may still be waiting for the old one. */
  #writing: ProcessMap | null = null;

  private constructor(pid: number, nowNs: () => bigint) {
    this.#prefix = `resources.process.${pid}.`;
    this.#nowNs = nowNs;
  }

  /**
   * Connects to the configuration map, and writes the keys `recovery` and `poll_period`.
   *
   * @param pid the process id of the supervisor
   * @param nowNs reads the monotonic clock in nanoseconds, for the key `last_updated`
   * @throws CsError if no daemon is running, or if the daemon refuses the keys
   */
  static async register(
    cluster: SamCluster,
    pid: number,
    { recovery }: RecoveryPolicy,
    intervalMs: number,
    nowNs: () => bigint,
  ): Promise<ProcessKeys> {
    const keys = new ProcessKeys(pid, nowNs);
    keys.#closeMap = await cluster.openMap((map) => keys.#mapChanged(map));
    const errors = await Promise.all([
      keys.#set("recovery", { type: "str", value: recovery }),
      keys.#set("poll_period", { type: "u64", value: BigInt(intervalMs) }),
    ]);
    const error = errors.find((one) => one !== NO_ERROR);
    if (error === undefined) return keys;
    await keys.remove();
    throw new CsError(error, "sam register");
  }

  /**
   * Writes the program's state to the key `state`.
   *
   * @returns the `cs_error_t` code if the daemon refuses the write, or `NO_ERROR` on success or while the daemon is
   *   unavailable
   */
  publish(state: ProcessState): Promise<number> {
    return this.#set("state", { type: "str", value: state });
  }

  /**
   * Sets the key `last_updated` to the current time. All calls that are made during a write are combined into one
   * further write.
   */
  touch(): void {
    if (this.#isTouchDue) return;
    this.#isTouchDue = true;
    this.#startWriting();
  }

  /** Deletes the program's keys from the configuration map, and closes the connection to the daemon. */
  async remove(): Promise<void> {
    const keys = [...this.#wanted.keys()];
    this.#wanted.clear();
    this.#isTouchDue = false;
    await this.#closeAfter(keys.map((key) => this.#enqueue(key, null)));
  }

  /**
   * Sets the program's key `state` to `failed`, and closes the connection to the daemon. The program's keys stay in the
   * configuration map.
   */
  async leaveFailed(): Promise<void> {
    await this.#closeAfter([this.publish("failed")]);
  }

  async #closeAfter(writes: readonly Promise<number>[]): Promise<void> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    const overdue = new Promise((resolve) => {
      timer = setTimeout(resolve, CLOSE_TIMEOUT_MS);
    });
    await Promise.race([Promise.all(writes), overdue]);
    clearTimeout(timer);
    await this.#closeMap?.();
  }

  #set(key: string, value: ProcessKeyValue): Promise<number> {
    this.#wanted.set(key, value);
    return this.#enqueue(key, value);
  }

  #enqueue(key: string, value: ProcessKeyValue | null): Promise<number> {
    if (this.#map === null) return Promise.resolve(NO_ERROR);
    return new Promise((done) => {
      this.#waiting.push({ key, value, done });
      if (this.#waiting.length > MAX_WAITING) this.#waiting.shift()?.done(NO_ERROR);
      this.#startWriting();
    });
  }

  #mapChanged(map: ProcessMap | null): void {
    this.#map = map;
    const abandoned = this.#waiting;
    this.#waiting = [];
    for (const { done } of abandoned) done(NO_ERROR);
    if (map === null) return;
    // A restarted daemon has lost the keys, so all of them are written again.
    for (const [key, value] of this.#wanted) this.#waiting.push({ key, value, done: () => {} });
    this.#startWriting();
  }

  #startWriting(): void {
    if (this.#writing === this.#map || this.#map === null) return;
    this.#writing = this.#map;
    void this.#writeAll(this.#map);
  }

  async #writeAll(map: ProcessMap): Promise<void> {
    while (map === this.#map) {
      const write = this.#waiting.shift() ?? this.#takeTouch();
      if (write === undefined) break;
      write.done(await this.#write(map, write));
    }
    if (this.#writing === map) this.#writing = null;
  }

  /** Returns the write that `touch` has asked for, if any, with the present time. */
  #takeTouch(): Write | undefined {
    if (!this.#isTouchDue) return undefined;
    this.#isTouchDue = false;
    const value = { type: "u64", value: this.#nowNs() } as const;
    this.#wanted.set("last_updated", value);
    return { key: "last_updated", value, done: () => {} };
  }

  async #write(map: ProcessMap, { key, value }: Write): Promise<number> {
    try {
      if (value === null) await map.delete(this.#prefix + key);
      else await map.set(this.#prefix + key, value);
      return NO_ERROR;
    } catch (error) {
      // A broken connection fails its requests before it reports the loss. The key is rewritten on reconnect.
      await nextTurn();
      if (this.#map !== map) return NO_ERROR;
      return error instanceof CsError ? error.number : CS_ERR_LIBRARY;
    }
  }
}
