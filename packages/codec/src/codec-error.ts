/**
 * Thrown when data does not match its layout. Only cold paths throw it; hot paths do their own bounds checks and count
 * the bad packet instead.
 */
export class CodecError extends Error {
  override readonly name = "CodecError";

  /**
   * @param struct name of the structure being read or written
   * @param field name of the field at fault
   */
  constructor(
    readonly struct: string,
    readonly field: string,
    reason: string,
  ) {
    super(`${struct}.${field}: ${reason}`);
  }
}
