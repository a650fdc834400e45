/**
 * A thread must not be ended during a call of SQLite's binding. So the thread holds this lock for each call, and a
 * program that exits takes it for good, before Node ends its threads.
 */

/** The bits of the lock's one word. */
const [IN_CALL, EXITING] = [1, 2];
/** Longer than a call takes. A thread that has died in one must not keep the program from exiting. */
const CALL_MS = 30_000;

export class ExitLock {
  /** @param word is shared between the thread and the one that has started it */
  constructor(readonly word: Int32Array = new Int32Array(new SharedArrayBuffer(4))) {}

  /** Runs a call. Once the program is exiting, it waits for the end of the thread instead. It is not reentrant. */
  hold<Result>(call: () => Result): Result {
    const { word } = this;
    while (Atomics.compareExchange(word, 0, 0, IN_CALL) === EXITING) Atomics.wait(word, 0, EXITING);
    try {
      return call();
    } finally {
      if (Atomics.and(word, 0, ~IN_CALL) & EXITING) Atomics.notify(word, 0);
    }
  }

  /** Waits for the end of the present call, as Node would, and allows no other. */
  takeForExit(): void {
    Atomics.or(this.word, 0, EXITING);
    Atomics.wait(this.word, 0, IN_CALL | EXITING, CALL_MS);
  }
}
