/** A result with shared references can be far longer as JSON than in the service's own format. */
const CHARACTERS_MAX = 16 * 1024 * 1024;

/**
 * Writes a value as JSON, including the types that `JSON.stringify` would drop or refuse.
 * @throws if the value is cyclic, or if its text would be too long
 */
export function plainJsonOf(value: unknown): string {
  let characters = 0;
  return JSON.stringify(value, function (this: Record<string, unknown>, key, converted: unknown) {
    const replaced = replacementOf(this[key], converted);
    characters += key.length + (typeof replaced === "string" ? replaced.length : 0) + 1;
    if (characters > CHARACTERS_MAX) throw new RangeError("The result is too long as JSON.");
    return replaced;
  });
}

/** @param converted the result of the value's `toJSON`, if it has that method */
function replacementOf(value: unknown, converted: unknown): unknown {
  if (typeof value === "number") return Number.isFinite(value) ? value : String(value);
  if (typeof value === "bigint" || value instanceof RegExp) return String(value);
  if (typeof value !== "object") return value;
  if (value instanceof Map || value instanceof Set) return [...value];
  if (value instanceof ArrayBuffer) return new Uint8Array(value).toBase64();
  if (value instanceof Uint8Array) return value.toBase64();
  return ArrayBuffer.isView(value) ? Array.from(value as Int32Array) : converted;
}
