import type { ServiceHost } from "@corosync/engine";
import { BackOff } from "../back-off.ts";

/** How long an operation may make no progress before the disk counts as stalled. */
const STALLED_AFTER_MS = 15_000;
/** The amount of data that may wait for the disk before the disk counts as too slow. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;

/** Starts a disk operation. After an error the function is called again, so the operation must be repeatable. */
export type DiskOperation = (done: (error: Error | null) => void) => void;

/**
 * Runs a service's disk operations one after another. An operation that fails is repeated until it succeeds, so the
 * files never have a gap.
 *
 * The queue is bounded by its owner: when the disk fails, stalls or falls too far behind, the queue calls `blocked`, and
 * the node leaves the service's rounds until the queue is empty.
 */
export class DiskQueue {
  #waiting: DiskOperation[] = [];
  #waitingBytes = 0;
  #state: "idle" | "busy" | "closed" = "idle";
  #isStarting = false;
  #isBlocked = false;
  #cancelStallTimer: (() => void) | null = null;
  readonly #backOff: BackOff;

  /**
   * @param blocked called with the cause, once until the queue has become empty
   * @param makeRoom called before an operation is repeated, because the disk may be full
   */
  constructor(
    readonly host: Pick<ServiceHost, "nowMs" | "setTimer">,
    readonly blocked: (cause: string) => void,
    readonly makeRoom: (done: () => void) => void = (done) => done(),
  ) {
    this.#backOff = new BackOff(host);
  }

  /** True from the call of `blocked` until the queue is empty. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /** Adds an operation. The operation does not start before the next call of `start`, unless the queue is running. */
  add(operation: DiskOperation): void {
    if (this.#state !== "closed") this.#waiting.push(operation);
  }

  /** Counts data that has begun to wait for the disk, or with a negative number, data that has been written. */
  addBytes(bytes: number): void {
    this.#waitingBytes += bytes;
  }

  start(): void {
    if (this.#waitingBytes > WAITING_BYTES_MAX)
      this.#block(`more than ${WAITING_BYTES_MAX / 2 ** 20} MiB of commands are waiting for the disk`);
    // Storage in memory finishes an operation at once. A loop instead of a recursion keeps the stack small.
    if (this.#isStarting) return;
    this.#isStarting = true;
    while (this.#state === "idle" && this.#waiting.length > 0) this.#run(this.#waiting[0]!);
    this.#isStarting = false;
  }

  /** Restarts the time limit of the running operation. */
  progressed(): void {
    this.#cancelStallTimer?.();
    if (this.#state !== "busy") return;
    this.#cancelStallTimer = this.host.setTimer(STALLED_AFTER_MS, () =>
      this.#block(`the disk has not answered for ${STALLED_AFTER_MS / 1000} s`),
    );
  }

  get isClosed(): boolean {
    return this.#state === "closed";
  }

  /** Discards the operations that have not started. */
  close(): void {
    this.#state = "closed";
    this.#waiting = [];
    this.#backOff.cancel();
    this.#cancelStallTimer?.();
  }

  #run(operation: DiskOperation): void {
    this.#state = "busy";
    this.progressed();
    operation((error) => {
      if (this.#state === "closed") return;
      this.#cancelStallTimer?.();
      if (error !== null) {
        this.#backOff.retry(() => this.makeRoom(() => this.isClosed || this.#continue()));
        this.#block(error.message);
        return;
      }
      this.#waiting.shift();
      this.#backOff.served();
      if (this.#waiting.length === 0) this.#isBlocked = false;
      this.#continue();
    });
  }

  #continue(): void {
    this.#state = "idle";
    this.start();
  }

  #block(cause: string): void {
    if (this.#isBlocked) return;
    this.#isBlocked = true;
    this.blocked(cause);
  }
}
