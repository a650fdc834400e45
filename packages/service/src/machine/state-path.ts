import { containerKindOf, contentsOf, hasKeys } from "../values/value-kinds.ts";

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
    const { keys, values } = childrenOf(value);
    let at = keys.indexOf(step);
    if (at === -1) at = keys.findIndex((key) => isPrimitive(key) && String(key) === step);
    if (at === -1) {
      const parent = depth === 0 ? "The state" : `The value at ${path.slice(0, depth).join(".")}`;
      throw new RangeError(`${parent} has no key ${JSON.stringify(step)}. ${describeKeys(keys)}`);
    }
    value = values[at];
  }
  return value;
}

function childrenOf(value: unknown): { keys: unknown[]; values: unknown[] } {
  const kind = isPrimitive(value) ? undefined : containerKindOf(value as object);
  if (kind === undefined) return { keys: [], values: [] };
  const contents = contentsOf(value as object, kind);
  if (!hasKeys(kind)) return { keys: contents.map((_, at) => at), values: contents };
  return {
    keys: contents.filter((_, at) => at % 2 === 0),
    values: contents.filter((_, at) => at % 2 === 1),
  };
}

function isPrimitive(value: unknown): boolean {
  return typeof value !== "object" || value === null;
}

function describeKeys(keys: readonly unknown[]): string {
  const names = keys.filter(isPrimitive);
  if (names.length === 0) return "It has no keys that a path can name.";
  const listed = names.slice(0, LISTED_KEYS_MAX).map((key) => String(key).slice(0, KEY_CHARACTERS_MAX));
  const rest = names.length - listed.length;
  return `Its keys are ${listed.join(", ")}${rest > 0 ? `, and ${rest} more` : ""}.`;
}
