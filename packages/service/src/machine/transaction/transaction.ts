/**
 * Runs a function on a state, so that the function has its whole effect or none.
 *
 * The problem: commands change the state in place, and may throw at any point. Copying the state before each command
 * would cost time in proportion to the state's size. Wrapping each value that a command reads would slow down scans.
 *
 * The approach: the state consists of *guarded* objects, which record how to undo each write (write-log.ts). A value
 * that a function creates is *new*, and needs no guard while the function runs: undoing the write that stored the value
 * removes it. When the function returns, its new values are replaced with guarded copies.
 *
 * Example: a command runs `const order = { items: [] }; state.orders.push(order); order.items.push("tea")`. The log has
 * one step, which shortens `orders` again. If the command returns, the last element of `orders` becomes a guarded copy
 * of `order`.
 *
 * JavaScript cannot undo `Object.freeze` and similar changes. In that rare case, the whole state is copied.
 */

import { restoreLeaves, watch } from "../../values/guards/guarded-leaf.ts";
import { targetOf } from "../../values/guards/marks.ts";
import { QUERY_WRITES, WriteLog } from "../../values/guards/write-log.ts";
import { Copier, copy } from "./copy.ts";

export class Transaction {
  readonly #log = new WriteLog(false);

  /**
   * Begins a transaction. Call either `commit` or `rollBack` before another transaction begins.
   *
   * @param holder has the guarded state. The end of the transaction may replace the state with a copy.
   */
  constructor(readonly holder: { state: object }) {
    WriteLog.current = this.#log;
    watch(holder.state);
  }

  /** @throws TypeError if the transaction has ended, as it has in a callback of a promise */
  assertOpen(): void {
    if (WriteLog.current !== this.#log)
      throw new TypeError(
        "The context of a command or callback can be used only until that function returns.",
      );
  }

  /**
   * @param isStrict if false, values that cannot be replicated stay in the state, without a guard
   * @throws TypeError if a new value cannot be replicated. The transaction must then be rolled back.
   */
  commit(isStrict = true): void {
    const log = this.#log;
    if (log.pending.size === 0) {
      WriteLog.current = null;
      return;
    }
    const copier = new Copier({ guards: true, keepsGuarded: true, isStrict });
    for (const change of log.pending.values()) change.adopt(copier.copyOf);
    copier.finish();
    this.#end(true);
    if (log.hasFrozenNewValue) this.#copyState((value) => copier.copies.get(value) ?? value);
  }

  rollBack(): void {
    const log = this.#log;
    log.undo();
    restoreLeaves(log);
    this.#end(false);
    if (log.preserved.size > 0)
      this.#copyState((value) => log.preserved.get(targetOf(value) ?? value) ?? value);
  }

  #end(isCommitted: boolean): void {
    for (const change of this.#log.pending.values()) change.end(isCommitted);
    WriteLog.current = null;
  }

  #copyState(resolve: (value: object) => object): void {
    this.holder.state = copy(this.holder.state, {
      guards: true,
      keepsGuarded: false,
      isStrict: false,
      resolve,
    });
  }
}

/**
 * Runs a function that may only read a guarded state.
 *
 * @throws TypeError if the function writes to the state, which then stays unchanged
 */
export function readOnly<T>(state: object, read: () => T): T {
  WriteLog.current = new WriteLog(true);
  watch(state);
  let result: T;
  let hasWritten: boolean;
  try {
    result = read();
  } finally {
    hasWritten = endReading();
  }
  if (hasWritten) throw new TypeError(QUERY_WRITES);
  return result;
}

/** Ends `readOnly`, even if it was interrupted. Returns true if the function had changed a leaf, which is restored. */
export function endReading(): boolean {
  const log = WriteLog.current;
  WriteLog.current = null;
  return log !== null && restoreLeaves(log);
}
