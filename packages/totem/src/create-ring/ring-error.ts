/** Names and numbers as in Corosync's `cs_error_t`. */
const NUMBERS = {
  CS_ERR_LIBRARY: 2,
  CS_ERR_TIMEOUT: 5,
  CS_ERR_TRY_AGAIN: 6,
  CS_ERR_INVALID_PARAM: 7,
  CS_ERR_NO_MEMORY: 8,
  CS_ERR_BAD_HANDLE: 9,
  CS_ERR_BUSY: 10,
  CS_ERR_TOO_BIG: 26,
} as const;

/** The possible values of `RingError.code`. The names are those of C Corosync's error codes (`cs_error_t`). */
export type RingErrorCode = keyof typeof NUMBERS;

/** The error with which a method of `JoinedRing` fails, or with which a ring ends. `code` identifies the cause. */
export class RingError extends Error {
  override readonly name = "RingError";
  /** The numeric value of `code` in C Corosync's `cs_error_t`, such as 6 for CS_ERR_TRY_AGAIN. */
  readonly number: number;

  constructor(
    readonly code: RingErrorCode,
    text: string,
    options?: ErrorOptions,
  ) {
    super(`${text}: ${code}`, options);
    this.number = NUMBERS[code];
  }
}
