/**
 * Returns the sentence for a refusal, without its full stop: "The value has 20000 bytes, but the limit is 16384 bytes".
 * @param bytes the actual size, or null if only a part has been read, as from an endless stream
 */
export function overLimit(subject: string, bytes: number | null, maxBytes: number): string {
  return `${subject} has ${bytes ?? `more than ${maxBytes}`} bytes, but the limit is ${maxBytes} bytes`;
}
