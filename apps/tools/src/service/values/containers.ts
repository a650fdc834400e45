/** The values that hold other values. */

/** `sparse` is an array with holes or named properties. */
export type Kind = "array" | "sparse" | "object" | "map" | "set";

export function isContainer(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  const prototype = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === null) return true;
  return Array.isArray(value) || value instanceof Map || value instanceof Set;
}

export function kindOf(container: object): Kind {
  if (container instanceof Map) return "map";
  if (container instanceof Set) return "set";
  if (!Array.isArray(container)) return "object";
  // Indexes are listed first, so the last key shows whether there are named properties.
  const keys = Object.keys(container);
  const { length } = container;
  return keys.length === length && (length === 0 || keys.at(-1) === `${length - 1}`) ? "array" : "sparse";
}

/** Lists the elements of an array or a set. For the other kinds, lists alternating keys and values. */
export function itemsOf(container: object, kind: Kind): readonly unknown[] {
  if (kind === "array") return container as unknown[];
  if (kind === "set") return [...(container as Set<unknown>)];
  const items: unknown[] = kind === "sparse" ? ["length", (container as unknown[]).length] : [];
  if (kind === "map") for (const [key, value] of container as Map<unknown, unknown>) items.push(key, value);
  else for (const key of Object.keys(container)) items.push(key, (container as Record<string, unknown>)[key]);
  return items;
}

/** Repetition may multiply the size of the output by this factor, or increase it by `FREE_SIZE`. */
const GROWTH_MAX = 10;
const FREE_SIZE = 1_000_000;

/**
 * Returns the containers that must be printed once and then referred to. Usually there are none: a container that
 * occurs twice is printed twice, as `JSON.stringify` does. That never ends for a cycle, and takes 2^40 steps for 40
 * arrays that each hold the next one twice. In such values, all containers that occur several times are returned.
 */
export function sharedContainers(root: unknown): ReadonlySet<object> {
  const shared = new Set<object>();
  /** The approximate length of each container's output with repetition. It is infinite while the container is open. */
  const sizes = new Map<object, number>();
  const stack = [{ container: {}, items: [root] as readonly unknown[], at: 0, size: 0 }];
  let sizeWithoutRepetition = 0;
  for (;;) {
    const top = stack.at(-1)!;
    if (top.at === top.items.length) {
      stack.pop();
      const parent = stack.at(-1);
      if (parent === undefined)
        return top.size > GROWTH_MAX * sizeWithoutRepetition + FREE_SIZE ? shared : new Set();
      sizes.set(top.container, top.size);
      parent.size += top.size;
      continue;
    }
    const item = top.items[top.at++];
    const ownSize = sizeOf(item);
    top.size += ownSize;
    sizeWithoutRepetition += ownSize;
    if (!isContainer(item)) continue;
    const knownSize = sizes.get(item);
    if (knownSize === undefined) {
      sizes.set(item, Number.POSITIVE_INFINITY);
      stack.push({ container: item, items: itemsOf(item, kindOf(item)), at: 0, size: 0 });
    } else {
      shared.add(item);
      top.size += knownSize;
    }
  }
}

function sizeOf(item: unknown): number {
  if (typeof item === "string") return 4 + item.length;
  return 4 + (ArrayBuffer.isView(item) || item instanceof ArrayBuffer ? item.byteLength : 0);
}
