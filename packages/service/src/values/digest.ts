import { hashOfPrimitive, hashOfReference, hashOfText, mix } from "./hash.ts";
import { VALUES } from "./serializer.ts";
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
    const kind = containerKindOf(object);
    const contents = kind === undefined ? [] : contentsOf(object, kind);
    hash = mix(hash, hashOfText(kind ?? VALUES.stringify(object)));
    hash = mix(mix(hash, contents.length), hashOfText(integrityOf(object) ?? ""));
    items += contents.length;
    if (kind === undefined || !hasProperties(kind)) contents.forEach(add);
    else
      for (const at of sortedKeyIndexes(contents as string[])) {
        add(contents[at]);
        add(contents[at + 1]);
      }
  }
  return { hash: hash >>> 0, items };
}

/** Returns the indexes of the keys in a list of alternating keys and values, in the order of those keys. */
function sortedKeyIndexes(contents: readonly string[]): number[] {
  const indexes: number[] = [];
  for (let at = 0; at < contents.length; at += 2) indexes.push(at);
  return indexes.sort((a, b) => (contents[a]! < contents[b]! ? -1 : 1));
}
