/** Says why a call has failed, and whether a command may have been applied all the same. */
import { CsError, type CsErrorName, OutcomeUnknownError, ServiceError } from "@corosync/client";
import { ToolFailure } from "../tool-failure.ts";
import { EXIT } from "./subcommand.ts";
import { valueLine } from "./values/write-value.ts";

/** The errors after which a command has certainly not run. After any other, the outcome is unknown. */
const NOT_APPLIED: readonly CsErrorName[] = [
  "CS_ERR_TRY_AGAIN",
  "CS_ERR_TOO_BIG",
  "CS_ERR_INVALID_PARAM",
  "CS_ERR_NOT_SUPPORTED",
  "CS_ERR_INIT",
];

export class CallFailure extends ToolFailure {
  /** The fields of the JSON output. They may hold any value of the service. */
  readonly details: object;

  constructor(message: string, code: CsErrorName, mayBeApplied: boolean, details: object = {}) {
    super(message, code, mayBeApplied ? EXIT.mayBeApplied : EXIT.failed);
    this.details = { reason: message, mayBeApplied, ...details };
  }
}

export interface FailedCall {
  readonly operation: string;
  readonly kind: "command" | "query";
  readonly hasKey: boolean;
}

/** Returns the failure for an error of a service's client or of `explainWait`. Any other error is returned as it is. */
export function callFailureOf(error: unknown, { operation, kind, hasKey }: FailedCall): unknown {
  const subject = `The ${kind} ${operation}`;
  if (error instanceof ServiceError) {
    const { message, code, data } = error;
    const codeText = code === undefined ? "" : ` (code ${code})`;
    const dataText = data === undefined ? "" : ` (data ${valueLine(data)})`;
    const thrown = { message, ...(code !== undefined && { code }), ...(data !== undefined && { data }) };
    const text = `${subject} has thrown an error: ${message}${codeText}${dataText}`;
    return new CallFailure(text, "CS_ERR_FAILED_OPERATION", false, { thrown });
  }
  if (error instanceof ToolFailure) {
    const outcome = kind === "command" ? ` ${subject} has not run.` : "";
    return new CallFailure(error.message + outcome, error.code, false);
  }
  if (!(error instanceof CsError)) return error;
  const { code, cause, message } = error;
  if (code === "CS_ERR_INVALID_PARAM" && Array.isArray(cause))
    return new CallFailure(`The argument is invalid. ${message}`, code, false, { issues: cause });
  if (kind === "query" || NOT_APPLIED.includes(code)) return new CallFailure(message, code, false);
  // This command has run, and only its result is missing.
  if (code === "CS_ERR_MESSAGE_ERROR") return new CallFailure(message, code, true);
  const outcome = error instanceof OutcomeUnknownError ? "" : " The command may have been applied.";
  const advice = hasKey
    ? "Within 10 minutes, it is safe to repeat the call with the same --key."
    : "Look at the state before you repeat the call. A call with --key is safe to repeat.";
  if (cause instanceof DOMException && cause.name === "TimeoutError") {
    const text = `Timed out waiting for the answer. ${subject} may have been applied. ${advice}`;
    return new CallFailure(text, "CS_ERR_TIMEOUT", true);
  }
  return new CallFailure(`${message.replace(/\.?$/, ".")}${outcome} ${advice}`, code, true);
}
