import { brandError } from "@corosync/support";

/** `cs_error_t` of Corosync: numbers and names that C programmers know (spec services-cpg-sam section 7). */
export const CS_ERROR_NAMES = {
  2: "CS_ERR_LIBRARY",
  3: "CS_ERR_VERSION",
  4: "CS_ERR_INIT",
  5: "CS_ERR_TIMEOUT",
  6: "CS_ERR_TRY_AGAIN",
  7: "CS_ERR_INVALID_PARAM",
  8: "CS_ERR_NO_MEMORY",
  9: "CS_ERR_BAD_HANDLE",
  10: "CS_ERR_BUSY",
  11: "CS_ERR_ACCESS",
  12: "CS_ERR_NOT_EXIST",
  13: "CS_ERR_NAME_TOO_LONG",
  14: "CS_ERR_EXIST",
  15: "CS_ERR_NO_SPACE",
  16: "CS_ERR_INTERRUPT",
  17: "CS_ERR_NAME_NOT_FOUND",
  18: "CS_ERR_NO_RESOURCES",
  19: "CS_ERR_NOT_SUPPORTED",
  20: "CS_ERR_BAD_OPERATION",
  21: "CS_ERR_FAILED_OPERATION",
  22: "CS_ERR_MESSAGE_ERROR",
  23: "CS_ERR_QUEUE_FULL",
  24: "CS_ERR_QUEUE_NOT_AVAILABLE",
  25: "CS_ERR_BAD_FLAGS",
  26: "CS_ERR_TOO_BIG",
  27: "CS_ERR_NO_SECTIONS",
  28: "CS_ERR_CONTEXT_NOT_FOUND",
  30: "CS_ERR_TOO_MANY_GROUPS",
  100: "CS_ERR_SECURITY",
} as const;

/** The numeric value of a Corosync error code (`cs_error_t`), such as 6 for CS_ERR_TRY_AGAIN. */
export type CsErrorCode = keyof typeof CS_ERROR_NAMES;
/** The name of a Corosync error code (`cs_error_t`), such as "CS_ERR_TRY_AGAIN". */
export type CsErrorName = (typeof CS_ERROR_NAMES)[CsErrorCode];

/** The code for success in a response. */
export const CS_OK = 1;

const CODES = new Map<CsErrorName, CsErrorCode>(
  Object.entries(CS_ERROR_NAMES).map(([code, name]) => [name, Number(code) as CsErrorCode]),
);

/** An unknown number counts as CS_ERR_LIBRARY. */
function csErrorName(code: number): CsErrorName {
  return CS_ERROR_NAMES[code as CsErrorCode] ?? "CS_ERR_LIBRARY";
}

/** The number of an error name, for responses. */
export function csErrorCode(name: CsErrorName): CsErrorCode {
  // The map has every name, because both it and the type are derived from `CS_ERROR_NAMES`.
  return CODES.get(name)!;
}

/**
 * Thrown when the daemon or another server answers with an error, or cannot be reached. `code` holds Corosync's name
 * for the error, such as "CS_ERR_TRY_AGAIN", and `number` holds its numeric value.
 */
export class CsError extends Error {
  override readonly name: string = "CsError";
  readonly code: CsErrorName;
  readonly number: number;

  /**
   * @param operation the operation that failed, for the message, such as `"cpg join"`
   * @param options may include `advice` on fixing the problem, which is appended to the message
   */
  constructor(
    error: CsErrorName | number,
    operation: string,
    options: ErrorOptions & { readonly advice?: string } = {},
  ) {
    const code = typeof error === "string" ? error : csErrorName(error);
    const { advice } = options;
    const summary = `${operation}: ${code}`;
    super(advice === undefined ? summary : `${summary}. ${advice}`, options);
    this.code = code;
    this.number = typeof error === "string" ? csErrorCode(error) : error;
  }
}
brandError(CsError, "CsError");
