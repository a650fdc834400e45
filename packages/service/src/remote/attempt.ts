/** Sends one request to one gateway, and says what the answer proves. */
import { CsError } from "@corosync/ipc/internal/errors";
import { OutcomeUnknownError, ServiceError, TooLargeError } from "../client/call-errors.ts";
import {
  decodeResult,
  type ErrorBody,
  mediaTypeOf,
  type Repeatability,
  type ResponseBody,
  TYPED_JSON,
} from "./wire.ts";

export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

export type AttemptEnd = { readonly repeatable?: Repeatability | undefined } & (
  | { readonly kind: "result"; readonly value: unknown }
  | {
      /**
       * - `failed`: the error is the outcome of the whole call, whatever other attempts have done.
       * - `refused`: this attempt has not run, and another one would be refused too.
       * - `notRepeated`: this attempt has not run, because an earlier one may have.
       * - `unavailable`: this attempt has not run, but another one may.
       * - `interrupted`: this attempt may have run.
       */
      readonly kind: "failed" | "refused" | "notRepeated" | "unavailable" | "interrupted";
      readonly error: Error;
    }
);

const REFUSALS = {
  Forbidden: "CS_ERR_ACCESS",
  NotSupported: "CS_ERR_NOT_SUPPORTED",
  Invalid: "CS_ERR_INVALID_PARAM",
} as const;

/** Never rejects. @param operation the name for the messages of errors */
export async function attempt(
  fetch: Fetch,
  url: string,
  init: Pick<RequestInit, "headers" | "body" | "signal">,
  operation: string,
): Promise<AttemptEnd> {
  let body: ResponseBody;
  try {
    // After a redirect, a refused connection would prove nothing. With these two options, fetch also copies no body.
    const response = await fetch(url, { ...init, method: "POST", redirect: "error", window: null });
    body = await bodyOf(response);
  } catch (cause) {
    const error = new Error(`${new URL(url).origin}: ${reasonOf(cause)}`, { cause });
    return { kind: isUnsent((cause as Error | undefined)?.cause) ? "unavailable" : "interrupted", error };
  }
  const { repeatable, result, error } = body;
  try {
    if (error === undefined) return { kind: "result", value: decodeResult(result), repeatable };
    return { ...failureOf(error, operation), repeatable };
  } catch (cause) {
    const advice = "The call has run, but this runtime cannot decode its result.";
    return { kind: "failed", error: new CsError("CS_ERR_MESSAGE_ERROR", operation, { advice, cause }) };
  }
}

async function bodyOf(response: Response): Promise<ResponseBody> {
  if (mediaTypeOf(response.headers) === TYPED_JSON) {
    const body: ResponseBody | null = JSON.parse(await response.text());
    if (body?.result !== undefined || typeof body?.error?.type === "string") return body;
  } else response.body?.cancel().catch(() => undefined);
  throw new Error(`The response with status ${response.status} is not from a service's gateway.`);
}

function failureOf({ type, message, code, data, issues }: ErrorBody, operation: string): AttemptEnd {
  switch (type) {
    case "ServiceError": {
      const thrown = { message, code, stack: undefined, data: decodedData(data) };
      return { kind: "failed", error: new ServiceError(thrown) };
    }
    case "ResultUnsendable":
      return { kind: "failed", error: new CsError("CS_ERR_MESSAGE_ERROR", operation, { advice: message }) };
    case "OutcomeUnknown":
      return { kind: "failed", error: new OutcomeUnknownError(operation, message) };
    case "TooLarge":
      return { kind: "refused", error: new TooLargeError(operation, message) };
    case "Forbidden":
    case "NotSupported":
    case "Invalid": {
      const options = { advice: message, ...(issues && { cause: issues }) };
      return { kind: "refused", error: new CsError(REFUSALS[type], operation, options) };
    }
    case "NotRepeated":
      return { kind: "notRepeated", error: new Error(message) };
    case "Unavailable":
      return { kind: "unavailable", error: new Error(message) };
    default:
      return { kind: "interrupted", error: new Error(message) };
  }
}

/** The caller must learn that the command threw, even if this runtime cannot represent the error's data. */
function decodedData(data: unknown): unknown {
  try {
    return data === undefined ? undefined : decodeResult(data);
  } catch {
    return undefined;
  }
}

/** Returns true if the cause of a failed fetch shows that no connection was made. Browsers give no cause. */
function isUnsent(cause: unknown): boolean {
  if (cause instanceof AggregateError) return cause.errors.length > 0 && cause.errors.every(isUnsent);
  const { syscall, code } = Object(cause);
  return syscall === "connect" || syscall === "getaddrinfo" || code === "UND_ERR_CONNECT_TIMEOUT";
}

function reasonOf(error: unknown): string {
  const { cause, message } = Object(error);
  return cause?.message || cause?.code || message || String(error);
}
