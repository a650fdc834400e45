import { BuiltInDate } from "./guards/built-ins.ts";
import { sourceOf } from "./guards/guard.ts";
import { hashOfPrimitive, hashOfReference, hashOfText, mix } from "./hash.ts";
import { stringifyLeaf } from "./leaf-text.ts";
import { containerKindOf, contentsOf, hasProperties, integrityOf } from "./value-kinds.ts";

export interface Digest {
  /** An unsigned 32-bit integer. */
  readonly hash: number;
  /** The number of keys and values that have been hashed. */
  readonly items: number;
}

/**
 * Hashes a value with everything that it contains. The order of an object's properties does not count, as in
 * `isDeepStrictEqual`. The order in a `Map` or a `Set` counts, and so does which references point to the same object.
 *
 * @param itemsMax the number of keys and values after which the walk enters no further object
 * @throws TypeError for most values that cannot be serialized
 */
export function digestOf(root: unknown, itemsMax = Number.POSITIVE_INFINITY): Digest {
  if (typeof root !== "object" || root === null) return { hash: hashOfPrimitive(root) >>> 0, items: 1 };
  const numbers = new Map<object, number>([[root, 0]]);
  let hash = 0;
  let items = 1;
  const add = (value: unknown): void => {
    const isObject = typeof value === "object" && value !== null;
    const part = isObject
      ? hashOfReference(numbers.getOrInsert(value, numbers.size))
      : hashOfPrimitive(value);
    hash = mix(hash, part);
  };
  // The loop also reaches the objects that `add` finds.
  for (const object of numbers.keys()) {
    if (items > itemsMax) break;
    const source = sourceOf(object);
    const kind = containerKindOf(source);
    hash = mix(hash, kind === undefined ? hashOfLeaf(source) : hashOfText(kind));
    hash = mix(hash, hashOfText(integrityOf(source) ?? ""));
    if (kind === undefined) continue;
    // A guard has already checked each property. `contentsOf` refuses a getter without running it.
    const isChecked = kind === "object" && source !== object;
    const contents = isChecked ? [] : contentsOf(source, kind);
    const keys = hasProperties(kind) ? Object.getOwnPropertyNames(source).sort() : null;
    const count = keys === null ? contents.length : 2 * keys.length;
    hash = mix(hash, count);
    items += count;
    if (keys === null) contents.forEach(add);
    else
      for (const key of keys) {
        add(key);
        add((source as Record<string, unknown>)[key]);
      }
  }
  return { hash: hash >>> 0, items };
}

function hashOfLeaf(leaf: object): number {
  const isDate = Object.getPrototypeOf(leaf) === BuiltInDate.prototype;
  return isDate ? hashOfPrimitive(Number(leaf)) : hashOfText(stringifyLeaf(leaf));
}
