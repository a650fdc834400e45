/** Classifies objects for the serializer, and rejects every object that could not be restored exactly. */

import { sourceOf } from "./guards/guard.ts";
import { store } from "./guards/guarded-collection.ts";
import { put } from "./guards/guarded-object.ts";
import { Mark } from "./guards/marks.ts";
import { assertReplicable, refusal } from "./guards/replicable.ts";
import { hasOnlyElements } from "./serializer.ts";

/**
 * The kinds of object that can hold other values. `sparse` is an array with holes, undefined elements or named
 * properties. `bare` is an object without a prototype.
 */
export type ContainerKind = "array" | "sparse" | "object" | "bare" | "map" | "set";
/**
 * Says whether an object is frozen, sealed or not extensible, by the name of the `Object` function that makes it so. If
 * this were not replicated, a command that changes the object could throw on some nodes only.
 */
export type Integrity = "freeze" | "seal" | "preventExtensions";

const KINDS = new Map<unknown, ContainerKind>([
  [Array.prototype, "array"],
  [Object.prototype, "object"],
  [null, "bare"],
  [Map.prototype, "map"],
  [Set.prototype, "set"],
]);

const CREATE: Readonly<Record<ContainerKind, () => object>> = {
  array: () => [],
  sparse: () => [],
  object: () => ({}),
  bare: () => Object.create(null),
  map: () => new Map(),
  set: () => new Set(),
};

const RESTRICT = new Map<unknown, (value: object) => object>([
  ["freeze", Object.freeze],
  ["seal", Object.seal],
  ["preventExtensions", Object.preventExtensions],
]);

export function isContainerKind(name: unknown): name is ContainerKind {
  return typeof name === "string" && Object.hasOwn(CREATE, name);
}

export function createContainer(kind: ContainerKind): object {
  return CREATE[kind]();
}

/** Adds the items from the index `start` to a container. The items have the form that `contentsOf` returns. */
export function fillContainer(
  container: object,
  kind: ContainerKind,
  items: readonly unknown[],
  start = 0,
): void {
  const step = hasKeys(kind) ? 2 : 1;
  for (let at = start; at < items.length; at += step) {
    if (kind === "array") (container as unknown[]).push(items[at]);
    else if (kind === "set") store(container as Set<unknown>, items[at], undefined);
    else if (kind === "map") store(container as Map<unknown, unknown>, items[at], items[at + 1]);
    else put(container, String(items[at]), items[at + 1]);
  }
}

export function restrict(value: object, integrity: Integrity | undefined): void {
  RESTRICT.get(integrity)?.(value);
}

/** Returns true if the value is a primitive that survives a round trip through JSON unchanged. */
export function isJsonPrimitive(value: unknown): value is string | number | boolean | null {
  if (typeof value === "number") return Number.isFinite(value) && !Object.is(value, -0);
  return typeof value === "string" || typeof value === "boolean" || value === null;
}

/**
 * Returns the kind of container that an object is. Returns undefined for an object that holds no other values, such as
 * a date, and for an instance of any other class.
 */
export function containerKindOf(value: object): ContainerKind | undefined {
  const source = sourceOf(value);
  const kind = KINDS.get(Object.getPrototypeOf(source));
  if (kind !== "array") return kind;
  // `includes` finds holes too. An array that really holds undefined is also written as a sparse one.
  const array = source as unknown[];
  return array.includes(undefined) || !hasOnlyElements(array) ? "sparse" : "array";
}

export function integrityOf(value: object): Integrity | undefined {
  if (Object.isExtensible(value) || Mark.isOn(value)) return undefined;
  // V8 calls an empty, sealed array frozen although its length can change, but not if the array is behind a proxy.
  const canResize = Array.isArray(value) && Object.getOwnPropertyDescriptor(value, "length")?.writable;
  if (Object.isFrozen(value) && !canResize) return "freeze";
  return Object.isSealed(value) ? "seal" : "preventExtensions";
}

/** Returns true if `contentsOf` lists this kind of container as alternating keys and values. */
export function hasKeys(kind: ContainerKind): boolean {
  return kind !== "array" && kind !== "set";
}

/** Returns true if the keys of this kind of container are the names of properties. */
export function hasProperties(kind: ContainerKind): boolean {
  return hasKeys(kind) && kind !== "map";
}

/**
 * Returns the current contents of a container as a flat list: its elements, or alternating keys and values.
 *
 * @throws TypeError if the container has a property that the list cannot represent, such as a getter
 */
export function contentsOf(container: object, kind: ContainerKind): unknown[] {
  if (kind === "array") return (sourceOf(container) as unknown[]).slice();
  if (kind !== "map" && kind !== "set") return propertiesOf(sourceOf(container));
  refuseProperties(container, Mark.propertyKeysOf(container));
  if (kind === "set") return [...(container as Set<unknown>)];
  const map = container as Map<unknown, unknown>;
  // Preallocate the array. Calls are blocked during this copy, and growing a long array takes longer than filling it.
  const contents = new Array<unknown>(2 * map.size);
  let at = 0;
  map.forEach((value, key) => {
    contents[at++] = key;
    contents[at++] = value;
  });
  return contents;
}

function propertiesOf(container: object): unknown[] {
  const contents: unknown[] = [];
  // These two calls are twice as fast as `Reflect.ownKeys`.
  for (const key of Object.getOwnPropertySymbols(container)) assertReplicable(container, key, {});
  for (const key of Object.getOwnPropertyNames(container)) {
    const property = Object.getOwnPropertyDescriptor(container, key)!;
    assertReplicable(container, key, property);
    contents.push(key, property.value);
  }
  return contents;
}

/**
 * Checks that an object that is not a container, such as a date or a typed array, has no extra properties.
 *
 * @throws TypeError if serializing the object would lose a property
 */
export function assertOnlyValue(value: object): void {
  if (ArrayBuffer.isView(value)) {
    if (!hasOnlyElements(value as Uint8Array) || integrityOf(value) !== undefined)
      throw refusal(`an instance of ${value.constructor.name} has named properties, or is not extensible`);
    return;
  }
  // A regular expression in a state keeps its `lastIndex`, because a command that uses the flag g changes it.
  const keepsLastIndex = value instanceof RegExp && (value.lastIndex === 0 || Mark.isOn(value));
  // A URL keeps its parts under symbols in some versions of Node.
  const keys = value instanceof URL ? Object.getOwnPropertyNames(value) : Mark.propertyKeysOf(value);
  refuseProperties(value, keepsLastIndex ? keys.slice(1) : keys);
}

function refuseProperties(value: object, [key]: readonly PropertyKey[]): void {
  if (key !== undefined)
    throw refusal(`the property "${String(key)}" of an instance of ${value.constructor.name} would be lost`);
}
