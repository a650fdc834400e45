/** The record of the changes that the running function has made to a guarded state; see transaction.ts. */

import { Identity, type Numbering } from "./identity.ts";

/** The verbs of the steps in a record; see change-writer.ts. */
export type Verb =
  | ("array" | "sparse" | "object" | "bare" | "map" | "set" | "date" | "leaf" | "restrict")
  | ("put" | "unset" | "last" | "splice" | "holes" | "store" | "delete" | "time" | "text" | "bytes");

/** Takes the net changes of a committed transaction. */
export interface ChangeSink {
  inOrder(target: object, verb: Verb, values: readonly unknown[]): void;
  /** Takes keys, or alternating keys and values, whose order does not count in the checksum. */
  inAnyOrder(target: object, verb: Verb, values: readonly unknown[], width: 1 | 2): void;
  /** Takes a step that does not count in the checksum at all. */
  uncounted(target: object, verb: Verb, keys: readonly string[]): void;
  /** Takes the whole contents of an object. */
  whole(target: object): void;
}

/** What a transaction has done to one object, and the work that is left for the end of the transaction. */
export interface PendingChange {
  /** Replaces the new values in the container with their guarded copies. The transaction may still be rolled back. */
  adopt(copyOf: (value: unknown) => unknown): void;
  /** Applies the deferred changes if `isCommitted` is true, and discards them otherwise. */
  end(isCommitted: boolean): void;
  /** Describes the difference between the object before the transaction and the object after the commit. */
  write(sink: ChangeSink): void;
}

const OTHER_COPY =
  "This object is no longer a part of the state, because the node has replaced its copy of the state. Do not keep the state's objects in variables of the module.";

export const QUERY_WRITES =
  "A query must not change the state. Use a command, or change a copy: for example, toSorted() instead of sort().";

export class WriteLog {
  /** The log of the function that is running, or null if none of the service's functions is running. */
  static current: WriteLog | null = null;

  /** The pending change of each object that has one. */
  readonly pending = new Map<object, PendingChange>();
  /** The original contents of each leaf, such as a buffer, that the function has read; see guarded-leaf.ts. */
  readonly leaves = new Map<object, Uint8Array | string>();
  /** The map, the key and the value of each call of `get` that is compared at the end; see guarded-collection.ts. */
  readonly reads: unknown[] = [];
  /** For each target with a change that cannot be undone, such as `Object.freeze`, a copy from before that change. */
  readonly preserved = new Map<object, object>();
  /** True if a frozen object has a new value, which therefore cannot be replaced with its guarded copy. */
  hasFrozenNewValue = false;
  readonly #steps: { readonly target: object; readonly undo: (target: never) => void }[] = [];

  /** @param hasOldGuards true while a command from a journal of format 4 or 5 runs again; see old-entries.ts */
  constructor(
    readonly numbering: Numbering | undefined,
    readonly isReadOnly: boolean,
    readonly hasOldGuards = false,
  ) {}

  /**
   * Returns the log for a write that is about to be made to `target`.
   *
   * @throws TypeError if the state must not be changed now
   */
  static forWrite(target: object): WriteLog {
    const log = WriteLog.current;
    if (log === null)
      throw new TypeError("The state can be changed only while a command or callback is running.");
    if (log.isReadOnly) throw new TypeError(QUERY_WRITES);
    if (Identity.stampOf(target)?.numbering !== log.numbering && !log.hasOldGuards)
      throw new TypeError(OTHER_COPY);
    log.numbering?.beforeWrite(target);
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
