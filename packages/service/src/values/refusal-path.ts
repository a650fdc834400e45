/**
 * Adds the path of a refused value to the error, as in `state.orders.get("a").lines[2].price`. The search runs only after
 * a refusal. Its result may differ between nodes, as the order of properties does, so only a message may depend on it.
 */
import { withoutWatching } from "./guards/guarded-leaf.ts";
import { type ContainerKind, containerKindOf, contentsOf, hasKeys } from "./value-kinds.ts";

/** The search enters no further unchanged containers after this many values, because all calls wait for it. */
const UNCHANGED_VALUES_MAX = 200_000;
const KEY_CHARACTERS_MAX = 60;
/** A longer path is shown with this many steps from each end. */
const END_STEPS = 10;
const IDENTIFIER = /^[A-Za-z_$][\w$]*$/;

export interface Search {
  /** Returns the value that the service's code has stored, if a copy has since taken its place. */
  readonly originalOf?: (value: unknown) => unknown;
  /** Returns true for a container that is neither new nor changed. Such containers are searched last. */
  readonly isUnchanged?: (value: object) => boolean;
}

/** A value, and how the search has reached it. */
interface Place {
  readonly value: unknown;
  readonly parent: Place | null;
  readonly kind: ContainerKind;
  /** The value's position in the contents of its container, and the item before it, which may be its key. */
  readonly at: number;
  readonly key: unknown;
}

/** Returns the steps from one of the roots to the value, or null if the search does not find the value. */
export function pathTo(wanted: unknown, roots: readonly unknown[], search: Search = {}): string | null {
  const found = withoutWatching(() => find(wanted, roots, search));
  if (found === null) return null;
  const steps: string[] = [];
  for (let place = found; place.parent !== null; place = place.parent) steps.push(stepTo(place));
  steps.reverse();
  if (steps.length > 2 * END_STEPS) steps.splice(END_STEPS, steps.length - 2 * END_STEPS, "…");
  return steps.join("");
}

/**
 * Returns an error like the given refusal, which names the value. Returns the same error if `path` is null.
 *
 * @param rootName the beginning of the path, such as "state"
 */
export function withPath(error: unknown, rootName: string, path: string | null): unknown {
  const subject = "The value ";
  if (path === null || !(error instanceof TypeError) || !error.message.startsWith(subject)) return error;
  const message = `${subject}at ${rootName}${path} ${error.message.slice(subject.length)}`;
  return new TypeError(message, { cause: error });
}

function find(wanted: unknown, roots: readonly unknown[], { originalOf, isUnchanged }: Search): Place | null {
  const seen = new Set<unknown>();
  const changed: Place[] = [];
  const unchanged: Place[] = [];
  let [nextChanged, nextUnchanged, count] = [0, 0, 0];
  let parent: Place | null = null;
  let kind: ContainerKind = "array";
  let items = roots;
  for (;;) {
    for (let at = 0; at < items.length; at++, count++) {
      const value = originalOf === undefined ? items[at] : originalOf(items[at]);
      if (value === wanted) return { value, parent, kind, at, key: items[at - 1] };
      if (typeof value !== "object" || value === null || seen.has(value)) continue;
      const queue = isUnchanged?.(value) ? unchanged : changed;
      if (queue === unchanged && count >= UNCHANGED_VALUES_MAX) continue;
      seen.add(value);
      queue.push({ value, parent, kind, at, key: items[at - 1] });
    }
    if (nextChanged < changed.length) parent = changed[nextChanged++]!;
    else if (nextUnchanged < unchanged.length && count < UNCHANGED_VALUES_MAX)
      parent = unchanged[nextUnchanged++]!;
    else return null;
    [kind, items] = itemsOf(parent.value as object);
  }
}

function itemsOf(object: object): [ContainerKind, unknown[]] {
  try {
    const kind = containerKindOf(object);
    if (kind !== undefined) return [kind, contentsOf(object, kind)];
  } catch {
    // This object would be refused too, but the error is about another value.
  }
  return ["array", []];
}

function stepTo({ kind, at, key }: Place): string {
  if (!hasKeys(kind)) return kind === "array" ? `[${at}]` : `.values().toArray()[${at}]`;
  if (kind !== "map") {
    if (kind === "sparse" && /^\d+$/.test(key as string)) return `[${key}]`;
    const isBare = IDENTIFIER.test(key as string) && (key as string).length <= KEY_CHARACTERS_MAX;
    return isBare ? `.${key}` : `[${keyText(key)}]`;
  }
  if (at % 2 === 0) return `.keys().toArray()[${at / 2}]`;
  return Object(key) === key ? `.values().toArray()[${(at - 1) / 2}]` : `.get(${keyText(key)})`;
}

function keyText(key: unknown): string {
  const text = typeof key === "bigint" ? `${key}n` : String(key);
  const shown = text.length > KEY_CHARACTERS_MAX ? `${text.slice(0, KEY_CHARACTERS_MAX)}…` : text;
  return typeof key === "string" ? JSON.stringify(shown) : shown;
}
