/**
 * Thrown when bytes or values do not match the declared layout of a structure. Performance-critical code does not throw
 * this error: it checks bounds itself, and counts a bad packet instead.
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
