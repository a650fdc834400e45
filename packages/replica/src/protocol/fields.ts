/**
 * Encodes a sequence of byte strings ("fields"), each prefixed with its length as a 32-bit little-endian integer.
 * Messages, log entries, commands and snapshots all use this encoding.
 */

const LENGTH_BYTES = 4;

/** Concatenates the fields into one buffer, each prefixed with its length. Strings are encoded as UTF-8. */
export function joinFields(fields: readonly (Uint8Array | string)[]): Buffer {
  let total = 0;
  for (const field of fields) total += LENGTH_BYTES + Buffer.byteLength(field);
  const bytes = Buffer.allocUnsafe(total);
  let at = 0;
  for (const field of fields) {
    const start = at + LENGTH_BYTES;
    if (typeof field !== "string") bytes.set(field, start);
    const length = typeof field === "string" ? bytes.write(field, start) : field.length;
    at = bytes.writeUInt32LE(length, at) + length;
  }
  return bytes;
}

/**
 * Splits a buffer that `joinFields` produced. The returned fields share memory with `bytes`. Returns null if the length
 * prefixes do not match the size of the buffer.
 */
export function splitFields(bytes: Buffer): Buffer[] | null {
  const fields: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const start = at + LENGTH_BYTES;
    if (start > bytes.length) return null;
    at = start + bytes.readUInt32LE(at);
    if (at > bytes.length) return null;
    fields.push(bytes.subarray(start, at));
  }
  return fields;
}
