import { sourceOf } from "../values/guards/guard.ts";

const LISTED_KEYS_MAX = 10;
const KEY_CHARACTERS_MAX = 60;

/**
 * Returns a part of a state. Each step of `path` is the name of a property, the key of a `Map`, or the index of an
 * element of an array or a `Set`. The step "7" finds the key `"7"`, or else the key `7` or `7n`.
 *
 * @throws RangeError that names the missing step, and some of the steps that exist
 */
export function valueAt(state: unknown, path: readonly string[]): unknown {
  let value = state;
  for (const [depth, step] of path.entries()) {
    const parent = isContainer(value) ? sourceOf(value) : {};
    const found = childOf(parent, step);
    if (found.length === 0) {
      const name = depth === 0 ? "The state" : `The value at ${path.slice(0, depth).join(".")}`;
      throw new RangeError(`${name} has no key ${JSON.stringify(step)}. ${describeKeys(parent)}`);
    }
    [value] = found;
  }
  return value;
}

/** Returns a list with the child, or an empty list. Calls wait meanwhile, so no container is copied. */
function childOf(parent: object, step: string): unknown[] {
  if (parent instanceof Map) {
    const keys = [step, Number(step), /^-?\d+$/.test(step) && BigInt(step), true, false, null, undefined];
    return keys.filter((key) => String(key) === step && parent.has(key)).map((key) => parent.get(key));
  }
  if (parent instanceof Set)
    return /^(0|[1-9]\d{0,9})$/.test(step) ? parent.values().drop(Number(step)).take(1).toArray() : [];
  return Object.prototype.propertyIsEnumerable.call(parent, step) ? [Reflect.get(parent, step)] : [];
}

function isContainer(value: unknown): value is object {
  return typeof value === "object" && value !== null && !ArrayBuffer.isView(value);
}

function describeKeys(parent: object): string {
  const { keys, count } = keysOf(parent);
  const listed = Iterator.from(keys)
    .filter((key) => typeof key !== "object" || key === null)
    .take(LISTED_KEYS_MAX)
    .map((key) => String(key).slice(0, KEY_CHARACTERS_MAX))
    .toArray();
  if (listed.length === 0) return "It has no keys that a path can name.";
  const rest = count - listed.length;
  return `Its keys are ${listed.join(", ")}${rest > 0 ? `, and ${rest} more` : ""}.`;
}

function keysOf(parent: object): { keys: Iterable<unknown>; count: number } {
  if (parent instanceof Map) return { keys: parent.keys(), count: parent.size };
  if (parent instanceof Set) return { keys: parent.values().map((_, at) => at), count: parent.size };
  if (Array.isArray(parent)) return { keys: parent.keys(), count: parent.length };
  const keys = Object.keys(parent);
  return { keys, count: keys.length };
}
