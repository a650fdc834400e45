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
 * The commit also describes the net changes, for the journal and the checksum; see change-writer.ts.
 *
 * JavaScript cannot undo `Object.freeze` and similar changes. In that rare case, the whole state is copied.
 */

import { invariantViolated } from "@corosync/support";
import { noteReplacedValues } from "../../values/guards/guarded-collection.ts";
import { noteChangedLeaves, restoreLeaves, watch } from "../../values/guards/guarded-leaf.ts";
import { Identity, Numbering } from "../../values/guards/identity.ts";
import { bareOf, isGuarded, numberingOf } from "../../values/guards/marks.ts";
import { QUERY_WRITES, WriteLog } from "../../values/guards/write-log.ts";
import { pathTo, type Search, withPath } from "../../values/refusal-path.ts";
import { ChangeWriter, type Step } from "../changes/change-writer.ts";
import { Copier } from "./copy.ts";

export class Transaction {
  readonly #log: WriteLog;
  readonly #numbering: Numbering;
  #copies: ReadonlyMap<object, object> | null = null;

  /**
   * Begins a transaction. Call either `commit` or `rollBack` before another transaction begins.
   *
   * @param holder has the guarded state. The end of the transaction may replace the state with a copy.
   * @param hasOldGuards see `WriteLog`. Such a transaction has no record.
   */
  constructor(
    readonly holder: { state: object },
    hasOldGuards = false,
  ) {
    this.#numbering = numberingOf(holder.state) ?? invariantViolated("a transaction's state is not guarded");
    this.#log = new WriteLog(this.#numbering, false, hasOldGuards);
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
   * Replaces the new values with guarded copies. Call `commit` next.
   *
   * @param isStrict if false, values that cannot be replicated stay in the state, without a guard
   * @throws TypeError if a new value cannot be replicated. The transaction must then be rolled back.
   */
  prepare(isStrict = true): void {
    const log = this.#log;
    noteReplacedValues(log);
    noteChangedLeaves(log);
    if (log.pending.size === 0) return;
    const copier = new Copier({ numbering: this.#numbering, isStrict });
    try {
      for (const change of log.pending.values()) change.adopt(copier.copyOf);
      copier.finish();
    } catch (error) {
      throw withPath(error, "state", this.#pathToRefused(copier));
    }
    if (log.hasFrozenNewValue) this.#copies = copier.copies;
  }

  /** Adds the net changes to `steps`, and returns their hash, which is 0 if nothing has changed. */
  commit(steps: Step[]): number {
    const { pending, hasOldGuards } = this.#log;
    const copies = this.#copies;
    this.#end(true);
    if (pending.size === 0) return 0;
    const writer = new ChangeWriter(this.#numbering, steps, copies);
    if (!hasOldGuards) {
      const targets = [...pending.keys()].sort((a, b) => Identity.numberOf(a) - Identity.numberOf(b));
      for (const target of targets) pending.get(target)!.write(writer);
      writer.finish();
    }
    if (copies !== null) this.#copyState((value) => copies.get(value) ?? value);
    return writer.hash;
  }

  rollBack(): void {
    const log = this.#log;
    noteReplacedValues(log);
    log.undo();
    restoreLeaves(log);
    this.#end(false);
    if (log.preserved.size > 0) this.#copyState((value) => log.preserved.get(bareOf(value)) ?? value);
  }

  /** In a large state, the path may begin at the container that has changed. */
  #pathToRefused({ refused, copies }: Copier): string | null {
    if (refused === undefined) return null;
    const { pending } = this.#log;
    const originals = new Map<unknown, object>(copies.entries().map(([original, copy]) => [copy, original]));
    const search: Search = {
      originalOf: (value) => originals.get(value) ?? value,
      isUnchanged: (value) => numberingOf(value) === this.#numbering && !pending.has(bareOf(value)),
    };
    const path = pathTo(refused, [this.holder.state], search);
    if (path !== null) return path;
    const end = pathTo(refused, [...pending.keys()], search);
    return end === null ? null : `…${end}`;
  }

  #end(isCommitted: boolean): void {
    for (const change of this.#log.pending.values()) change.end(isCommitted);
    WriteLog.current = null;
  }

  /** Replaces the state with a copy whose objects have the same numbers. */
  #copyState(resolve: (value: object) => object): void {
    const numbers = new Map<object, number>();
    const copier = new Copier({
      numbering: new Numbering(this.#numbering.last),
      isStrict: false,
      resolve(value) {
        const source = resolve(value);
        numbers.set(source, Identity.numberOf(bareOf(isGuarded(source) ? source : value)));
        return source;
      },
    });
    this.holder.state = copier.copyOf(this.holder.state) as object;
    copier.finish();
    for (const [source, copy] of copier.copies)
      if (isGuarded(copy)) Identity.setNumber(bareOf(copy), numbers.get(source)!);
  }
}

/**
 * Runs a function that may only read a guarded state.
 *
 * @throws TypeError if the function writes to the state, which then stays unchanged
 */
export function readOnly<T>(state: object, read: () => T): T {
  WriteLog.current = new WriteLog(undefined, true);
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
