/** Decides what a caller is told about an error. Only the service's own messages and the schemas' issues are passed on. */
import { CsError } from "@corosync/ipc";
import { OutcomeUnknownError, ServiceError } from "../client/call-errors.ts";
import type { ErrorBody } from "../remote/wire.ts";

/** An error response. The gateway throws it to refuse a request. */
export class Failure {
  readonly body: ErrorBody;

  constructor(
    readonly status: number,
    type: ErrorBody["type"],
    message: string,
    details: Partial<ErrorBody> = {},
  ) {
    this.body = { type, outcome: "notApplied", message, ...details };
  }
}

export const UNAVAILABLE = new Failure(503, "Unavailable", "The service is not available.");
export const GATEWAY_FAULT = new Failure(500, "Unavailable", "The gateway has failed.");
export const UNSENDABLE = new Failure(
  500,
  "ResultUnsendable",
  "The call has run, but its result cannot be sent.",
  { outcome: "applied" },
);
export const NOT_REPEATED = new Failure(409, "NotRepeated", "The command cannot be repeated safely.", {
  outcome: "unknown",
});
const MAY_BE_APPLIED = ["The command may have been applied.", { outcome: "unknown" }] as const;
const INTERRUPTED = new Failure(504, "Interrupted", ...MAY_BE_APPLIED);
/** A repetition would not help, or would do harm, as with a command that has hung the service's process. */
const OUTCOME_UNKNOWN = new Failure(500, "OutcomeUnknown", ...MAY_BE_APPLIED);
const BUG = new Failure(500, "ServiceError", "The service has failed with an internal error.");

/** The local client rejects with these codes only if it has not sent the call, or if the node has refused it. */
const UNAVAILABLE_CODES: readonly string[] = [
  "CS_ERR_TRY_AGAIN",
  "CS_ERR_INIT",
  "CS_ERR_LIBRARY",
  "CS_ERR_BAD_HANDLE",
  "CS_ERR_NOT_EXIST",
  "CS_ERR_ACCESS",
];

/** Takes an error of the local client, other than the reason of the call's signal. */
export function failureOfCall(error: unknown, isQuery: boolean): Failure {
  if (error instanceof ServiceError) return failureOfThrown(error);
  // Such an error has a cause if the wait or the connection has ended, and none if it is the node's answer.
  if (error instanceof OutcomeUnknownError)
    return isQuery ? UNAVAILABLE : "cause" in error ? INTERRUPTED : OUTCOME_UNKNOWN;
  switch (error instanceof CsError && error.code) {
    case "CS_ERR_MESSAGE_ERROR":
      return UNSENDABLE;
    case "CS_ERR_TOO_BIG":
      return new Failure(413, "TooLarge", "The argument is too large for the service.");
    case "CS_ERR_NOT_SUPPORTED":
      return new Failure(501, "NotSupported", "The service does not support this operation yet.");
    case "CS_ERR_INVALID_PARAM":
      return failureOfInvalid((error as CsError).cause);
    default:
      return isQuery || (error instanceof CsError && UNAVAILABLE_CODES.includes(error.code))
        ? UNAVAILABLE
        : INTERRUPTED;
  }
}

/** The start of the stack of an error that JavaScript or Node throws for a mistake in the code. */
const STACK_OF_BUG = /^((Type|Range|Reference|Syntax|URI)Error\b|\w+ \[ERR_)/;

function failureOfThrown({ message, code, data, cause: stack }: ServiceError): Failure {
  if (
    (typeof stack === "string" && STACK_OF_BUG.test(stack)) ||
    message.includes("(The error's data cannot be sent.")
  )
    return BUG;
  // The stored reply of an idempotency key has only the start of the stack. A value that is no Error has none.
  return new Failure(422, "ServiceError", stack === undefined ? "The call has failed." : message, {
    code,
    data,
  });
}

function failureOfInvalid(cause: unknown): Failure {
  if (!Array.isArray(cause))
    return new Failure(400, "Invalid", "The argument contains a value that a service does not accept.");
  const issues: { message: string; path?: unknown[] }[] = cause;
  // The node reports a schema that throws or hangs as an issue.
  if (issues.some(({ message }) => /^The schema( has thrown| of \S+ did not return|'s output)/.test(message)))
    return new Failure(500, "Invalid", "The service has failed to validate the argument.");
  const texts = issues.map(({ path, message }) => (path?.length ? `${path.join(".")}: ${message}` : message));
  return new Failure(400, "Invalid", texts.join("; "), { issues });
}
