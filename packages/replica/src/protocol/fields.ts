/** Byte strings in a row, each after its length. Messages, entries, commands and snapshots are all made of them. */

const LENGTH_BYTES = 4;

/** Strings are written as UTF-8. */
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

/** Returns views of the fields, or null if the lengths do not add up. */
export function splitFields(bytes: Buffer): Buffer[] | null {
  const fields: Buffer[] = [];
  for (let at = 0; at < bytes.length; ) {
    const start = at + LENGTH_BYTES;
    if (start > bytes.length) return null;
    at = start + bytes.readUInt32LE(at);
    if (at > bytes.length) return null;
    fields.push(bytes.subarray(start, at));
  }
  return fields;
}
