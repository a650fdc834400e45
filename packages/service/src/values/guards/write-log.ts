/** The record of the changes that the running function has made to a guarded state; see transaction.ts. */

/** The work that one changed container has left for the end of the transaction. */
export interface PendingChange {
  /** Replaces the new values in the container with their guarded copies. The transaction may still be rolled back. */
  adopt(copyOf: (value: unknown) => unknown): void;
  /** Applies the deferred changes if `isCommitted` is true, and discards them otherwise. */
  end(isCommitted: boolean): void;
}

export const QUERY_WRITES =
  "A query must not change the state. Use a command, or change a copy: for example, toSorted() instead of sort().";

export class WriteLog {
  /** The log of the function that is running, or null if none of the service's functions is running. */
  static current: WriteLog | null = null;

  /** The pending change of each container that has one. */
  readonly pending = new Map<object, PendingChange>();
  /** The original contents of each leaf, such as a buffer, that the function has read; see guarded-leaf.ts. */
  readonly leaves = new Map<object, unknown>();
  /** For each target with a change that cannot be undone, such as `Object.freeze`, a copy from before that change. */
  readonly preserved = new Map<object, object>();
  /** True if a frozen object has a new value, which therefore cannot be replaced with its guarded copy. */
  hasFrozenNewValue = false;
  readonly #steps: { readonly target: object; readonly undo: (target: never) => void }[] = [];

  constructor(readonly isReadOnly: boolean) {}

  /**
   * Returns the log for a write that is about to be made.
   *
   * @throws TypeError if the state must not be changed now
   */
  static forWrite(): WriteLog {
    const log = WriteLog.current;
    if (log === null)
      throw new TypeError("The state can be changed only while a command or callback is running.");
    if (log.isReadOnly) throw new TypeError(QUERY_WRITES);
    return log;
  }

  /** Records how to undo a change of `target`. */
  record<T extends object>(target: T, undo: (target: T) => void): void {
    if (this.preserved.size === 0 || !this.preserved.has(target)) this.#steps.push({ target, undo });
  }

  /** Undoes the recorded changes, newest first. A preserved copy takes the place of its target. */
  undo(): void {
    for (const { target, undo } of this.#steps.reverse())
      undo((this.preserved.get(target) ?? target) as never);
  }
}
