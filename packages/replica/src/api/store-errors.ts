/** One class for each thing that a caller does differently. With all but `OutcomeUnknownError`, a write has had no effect. */
import { CsError } from "@corosync/engine";
import { brandError } from "@corosync/support";

export { NotAppliedError, OutcomeUnknownError, TooLargeError } from "@corosync/service";

/**
 * Thrown when a write is refused because the store has reached its size limit, or because a disk is full. The write was
 * not applied. Reads and deletes still work.
 */
export class StoreFullError extends CsError {
  override readonly name = "StoreFullError";

  constructor(operation: string, advice: string) {
    super("CS_ERR_NO_SPACE", operation, { advice });
  }
}
brandError(StoreFullError, "StoreFullError");

/**
 * Thrown when a write with the option `lock` is refused, because the lock is no longer held, a later holder of the lock
 * has already written with that option, or the write has waited for ten minutes. The write was not applied.
 */
export class LockLostError extends CsError {
  override readonly name = "LockLostError";

  constructor(operation: string, advice: string) {
    super("CS_ERR_ACCESS", operation, { advice });
  }
}
brandError(LockLostError, "LockLostError");

/**
 * Thrown by the iterator of `ReplicatedMap.changes` when it has missed changes. To recover, call `changes()` again, and
 * then read the map again.
 */
export class ChangesLostError extends CsError {
  override readonly name = "ChangesLostError";

  constructor(operation: string, advice: string) {
    super("CS_ERR_QUEUE_FULL", operation, { advice });
  }
}
brandError(ChangesLostError, "ChangesLostError");

/**
 * Thrown when a map is closed, or when this program's member of the store has stopped permanently or could not start.
 * `code` gives the reason:
 *
 * - CS_ERR_BAD_HANDLE: the map was closed, or the connection to the cluster engine was lost.
 * - CS_ERR_FAILED_OPERATION: the disk has failed.
 * - CS_ERR_EXIST: this member's copy has writes that the other members lack.
 *
 * `replicatedMap` lists further codes that occur when a map is opened.
 */
export class ClosedError extends CsError {
  override readonly name = "ClosedError";

  constructor({ code, message, cause }: Pick<CsError, "code" | "message" | "cause">) {
    // CS_ERR_LIBRARY is reserved for a write whose outcome is unknown.
    super(code === "CS_ERR_LIBRARY" ? "CS_ERR_BAD_HANDLE" : code, "", cause === undefined ? {} : { cause });
    this.message = message.replace(code, this.code);
  }
}
brandError(ClosedError, "ClosedError");
