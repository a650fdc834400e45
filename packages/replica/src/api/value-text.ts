/**
 * Turns a map's values into the text that the store keeps.
 *
 * The serializer recurses, and the depth that fits into the stack depends on how far the code has been optimized. A
 * program that has run for a while could therefore write a value which a new process cannot restore. A fixed limit
 * prevents that: a new process of Node 26 handles about 1,800 levels.
 */
import { VALUES } from "@corosync/service/internal";

const MAX_LEVELS = 1000;
/** An object with the key `__proto__` is serialized as a wrapper around a list of pairs. */
const PROTO_LEVELS = 3;

/** @throws TypeError if a map cannot hold the value */
export function serialize(key: string, value: unknown): string {
  if (value === undefined)
    throw new TypeError(`set "${key}": the value must not be undefined; use delete to remove a key`);
  if (isTooDeep(value))
    throw new TypeError(
      `set "${key}": the value is nested more than ${MAX_LEVELS} levels deep. Flatten the value, or store it as a string.`,
    );
  return VALUES.stringify(value);
}

/** Returns the text to store for a value in a dump. @throws if the text is not that of a value */
export function restoredText(key: string, text: string): string {
  const value = VALUES.parse(text);
  // A store of an earlier release may hold a deeper value, and its dump must not be lost because of that.
  if (isTooDeep(value) && text.isWellFormed()) return text;
  // `compareAndSet` needs equal text for equal values, also if someone has edited the dump.
  return serialize(key, value);
}

/** Visits each object once, in the order in which the serializer does. */
function isTooDeep(value: unknown, levelsAbove = 0, seen?: Set<object>): boolean {
  if (typeof value !== "object" || value === null || seen?.has(value)) return false;
  const levels = levelsAbove + (Object.hasOwn(value, "__proto__") ? PROTO_LEVELS : 1);
  if (levels > MAX_LEVELS) return true;
  const visited = (seen ?? new Set()).add(value);
  for (const child of childrenOf(value)) if (isTooDeep(child, levels, visited)) return true;
  return false;
}

function childrenOf(value: object): Iterable<unknown> {
  if (value instanceof Map) return [...value].flat();
  if (value instanceof Set) return value;
  return ArrayBuffer.isView(value) ? [] : Object.values(value);
}
