/**
 * Gives each object of a guarded state a number, by which the journal names the object. All members give an object the
 * same number, and the object keeps that number for life.
 *
 * A variable of the service's module can hold an object that has left the state, and a command can store that object
 * again. If a snapshot has been taken meanwhile, the journal no longer has the object. So each object also has a
 * *stamp*, which names the last snapshot that has reached it. A record repeats the contents of an object whose stamp
 * is outdated. The stamp also shows whether the object belongs to this copy of the state at all.
 */

export interface Stamp {
  readonly numbering: Numbering;
  /** How many snapshots of this copy had been begun when the object was last written out. */
  readonly snapshot: number;
}

/** Follows the changes of a state; see capture.ts. */
export interface Observer {
  /** Called before each write to an object. At the first call in a transaction, the object is still unchanged. */
  beforeWrite(target: object): void;
  /** Called when a record names an object as a value, without defining the object. */
  referenced(target: object): void;
}

/** The numbers of one copy of a state in memory. */
export class Numbering {
  /** The stamp of the last snapshot that has been begun, which new objects get too. */
  stamp: Stamp = { numbering: this, snapshot: 0 };
  /** The last snapshot that has reached all objects. A stamp from before that snapshot is outdated. */
  completeSnapshot = 0;
  observers: Observer[] = [];

  /** @param last the highest number that has been given out. It is a part of the replicated state. */
  constructor(public last = 0) {}

  /** Returns the stamp for the objects of a new snapshot. */
  beginSnapshot(): Stamp {
    this.stamp = { numbering: this, snapshot: this.stamp.snapshot + 1 };
    return this.stamp;
  }

  beforeWrite(target: object): void {
    for (const observer of this.observers) observer.beforeWrite(target);
  }
}

/** The number of an object that has not been numbered yet. */
export const NO_NUMBER = 0;

/** Makes its argument the `this` of a subclass, which then adds its private fields to an existing object. */
function existing(value: object): object {
  return value;
}

/** The invisible fields of a guarded object. An object with a proxy has them on the proxy's target. */
export class Identity extends (existing as unknown as new (value: object) => object) {
  #number = NO_NUMBER;
  #stamp: Stamp;

  constructor(target: object, stamp: Stamp) {
    super(target);
    this.#stamp = stamp;
  }

  static numberOf(target: object): number {
    return #number in target ? target.#number : NO_NUMBER;
  }

  /** Returns null for an object that is not guarded. */
  static stampOf(target: object): Stamp | null {
    return #stamp in target ? target.#stamp : null;
  }

  static setNumber(target: object, number: number): void {
    (target as Identity).#number = number;
  }

  static setStamp(target: object, stamp: Stamp): void {
    (target as Identity).#stamp = stamp;
  }
}

/**
 * A constructor of plain objects for each number of properties up to 8. V8 sizes a constructor's objects by its first
 * few, so they have room for the fields of `Identity`. Those fields then take 16 bytes, instead of 40 in a spread copy.
 */
const SIZED = Array.from({ length: 9 }, () => {
  function PlainObject(): void {
    // The caller adds the properties.
  }
  PlainObject.prototype = Object.prototype;
  return PlainObject as unknown as new () => object;
});

/** Returns an empty plain object, which is about to get an `Identity` and this many properties. */
export function createForIdentity(propertyCount: number): object {
  const Sized = SIZED[propertyCount];
  return Sized === undefined ? {} : new Sized();
}

/** Returns a shallow copy of a plain object, which is about to get an `Identity`. */
export function copyForIdentity(object: object): object {
  const Sized = Object.hasOwn(object, "__proto__") ? undefined : SIZED[Object.keys(object).length];
  return Sized === undefined ? { ...object } : Object.assign(new Sized(), object);
}
