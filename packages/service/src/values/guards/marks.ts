/**
 * Recognizes the objects of a guarded state. A `WeakMap` would do the same, but with an entry for each object it would
 * need more memory than the guards themselves, and would slow down every garbage collection.
 */

import { Identity, type Numbering, type Stamp } from "./identity.ts";

let probed: object | null = null;

/** The `isExtensible` trap of all guards, through which `targetOf` learns the target. */
export function revealTarget(target: object): boolean {
  probed = target;
  return Object.isExtensible(target);
}

/** Returns the object or array behind a guard's proxy, or null if `value` is not such a proxy. */
export function targetOf(value: object): object | null {
  probed = null;
  Object.isExtensible(value);
  const target = probed;
  probed = null;
  return target;
}

/** Returns the target of a guard's proxy, and any other object as it is. */
export function bareOf(value: object): object {
  return targetOf(value) ?? value;
}

/** The non-enumerable properties that override the methods of a collection. */
export type Overrides = ReadonlyMap<PropertyKey, PropertyDescriptor>;
export const NO_OVERRIDES: Overrides = new Map();

/**
 * An invisible mark on a guarded object that has no proxy: a collection, a date, a Temporal value, or a leaf such as a
 * buffer. Such an object is not extensible, because nothing could undo or replicate a mistake such as
 * `map[key] = value`.
 */
export class Mark extends Identity {
  readonly #overrides: Overrides | null;

  /** @param overrides the properties that the object gets, or null for a leaf */
  constructor(value: object, stamp: Stamp, overrides: Overrides | null) {
    super(value, stamp);
    this.#overrides = overrides;
    overrides?.forEach((override, name) => void Object.defineProperty(value, name, override));
    Object.preventExtensions(value);
  }

  static isOn(value: object): boolean {
    return #overrides in value;
  }

  /** The same as `isOn`. V8 makes this check faster, because it sees only maps and sets. */
  static isOnCollection(value: object): boolean {
    return #overrides in value;
  }

  static isOnLeaf(value: object): boolean {
    return targetOf(value) === null && #overrides in value && value.#overrides === null;
  }

  /** Returns the keys of an object's properties. A guarded collection or date has none but its overrides. */
  static propertyKeysOf(value: object): PropertyKey[] {
    return #overrides in value && value.#overrides !== null ? [] : Reflect.ownKeys(value);
  }
}

export function isGuarded(value: object): boolean {
  return targetOf(value) !== null || Mark.isOn(value);
}

/** Returns the numbering of the state to which an object belongs, or undefined if the object is not guarded. */
export function numberingOf(value: object): Numbering | undefined {
  return Identity.stampOf(bareOf(value))?.numbering;
}
