import type { TaskScheduler } from "./byte-channel.ts";

/** A timer that can be cancelled and started again. */
export class Timer {
  readonly #loop: TaskScheduler;
  #cancel: (() => void) | null = null;

  constructor(loop: TaskScheduler) {
    this.#loop = loop;
  }

  /** Whether it has been started, and has neither expired nor been cancelled. */
  get isRunning(): boolean {
    return this.#cancel !== null;
  }

  /** Starts the timer, or restarts it if it is running. */
  start(delayMs: number, expired: () => void): void {
    this.cancel();
    this.#cancel = this.#loop.setTimer(delayMs, () => {
      this.#cancel = null;
      expired();
    });
  }

  cancel(): void {
    this.#cancel?.();
    this.#cancel = null;
  }
}

/** A task that runs once, however often it was requested in the meantime. A request allocates nothing. */
export class CoalescedTask {
  readonly #schedule: (run: () => void) => void;
  readonly #run: () => void;
  #isScheduled = false;

  /** @param schedule calls its argument later */
  constructor(schedule: (run: () => void) => void, task: () => void) {
    this.#schedule = schedule;
    this.#run = () => {
      this.#isScheduled = false;
      task();
    };
  }

  request(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#schedule(this.#run);
  }
}
