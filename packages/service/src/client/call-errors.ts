/** The errors that calls of services and of the store share: one class for each thing that a caller does differently. */
// The remote client uses these classes, and must not import the parts of the package that need Node.
import { CsError } from "@corosync/ipc/internal/errors";
import { brandError } from "@corosync/support";

/**
 * Thrown when a call or write is known not to have been applied, because it timed out before it could run or because
 * the queue was full. It is safe to retry. The error's `code` is CS_ERR_TRY_AGAIN.
 */
export class NotAppliedError extends CsError {
  override readonly name = "NotAppliedError";

  constructor(operation: string, advice: string) {
    super("CS_ERR_TRY_AGAIN", operation, { advice });
  }
}
brandError(NotAppliedError, "NotAppliedError");

/**
 * Thrown when a command or write was sent, but it is not known whether it was applied or still will be. Read the state
 * to find out, or retry if a repetition is harmless. The error's `code` is CS_ERR_LIBRARY.
 */
export class OutcomeUnknownError extends CsError {
  override readonly name = "OutcomeUnknownError";

  constructor(operation: string, advice: string, options?: ErrorOptions) {
    super("CS_ERR_LIBRARY", operation, { advice, ...options });
  }
}
brandError(OutcomeUnknownError, "OutcomeUnknownError");

/**
 * Thrown when a write or the argument of a call exceeds a size limit, which the error's message states. Nothing was
 * sent. The error's `code` is CS_ERR_TOO_BIG.
 */
export class TooLargeError extends CsError {
  override readonly name = "TooLargeError";

  constructor(operation: string, advice: string) {
    super("CS_ERR_TOO_BIG", operation, { advice });
  }
}
brandError(TooLargeError, "TooLargeError");

/**
 * Thrown by a service's client when the command or query itself threw an error. `message`, `code` and `data` are copied
 * from the original error, and `cause` holds the original stack trace. The trace names the service's source files and
 * lines if its module has a source map, as a project from `create-service` does.
 *
 * `instanceof` works for this class and the other errors of calls even if a linked or bundled service has its own copy
 * of the classes.
 */
export class ServiceError extends Error {
  override readonly name = "ServiceError";
  /** The `code` property of the original error, if it was a string or a number. */
  readonly code: string | number | undefined;
  /** The `data` property of the original error, such as the amount that is missing. Undefined if it had none. */
  readonly data: unknown;

  constructor(thrown: {
    message: string;
    code: string | number | undefined;
    stack: string | undefined;
    data?: unknown;
  }) {
    super(thrown.message, { cause: thrown.stack });
    this.code = thrown.code;
    this.data = thrown.data;
  }
}
brandError(ServiceError, "ServiceError");
