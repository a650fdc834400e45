/**
 * Recognizes the objects of a guarded state. A `WeakMap` would do the same, but with an entry for each object it would
 * need more memory than the guards themselves, and would slow down every garbage collection.
 */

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

/** Makes its argument the `this` of a subclass, which then adds its private fields to an existing object. */
function existing(value: object): object {
  return value;
}

/** An invisible mark on a guarded object that has no proxy: a collection, or a leaf such as a date. */
export class Mark extends (existing as unknown as new (value: object) => object) {
  readonly #isLeaf: boolean;

  constructor(value: object, isLeaf: boolean) {
    super(value);
    this.#isLeaf = isLeaf;
  }

  static isOn(value: object): boolean {
    return #isLeaf in value;
  }

  static isOnLeaf(value: object): boolean {
    return targetOf(value) === null && #isLeaf in value && value.#isLeaf;
  }
}

export function isGuarded(value: object): boolean {
  return targetOf(value) !== null || Mark.isOn(value);
}

/** Returns true if a value that is being stored in the state must be checked and copied when the transaction commits. */
export function isNew(value: unknown): boolean {
  if (typeof value === "object") return value !== null && !isGuarded(value);
  return typeof value === "function" || typeof value === "symbol";
}
