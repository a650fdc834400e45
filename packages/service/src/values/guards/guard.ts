import { isTemporal } from "../temporal.ts";
import { BuiltInDate, wrapDates } from "./built-ins.ts";
import { guardArray } from "./guarded-array.ts";
import { guardCollection } from "./guarded-collection.ts";
import { guardLeaf } from "./guarded-leaf.ts";
import { guardObject, isHidingKeys, watchObjects } from "./guarded-object.ts";
import type { Stamp } from "./identity.ts";
import { Mark, NO_OVERRIDES, targetOf } from "./marks.ts";

/**
 * Guards an object to which nothing else refers yet, and returns the value that stands for the object in the state. The
 * object's contents are not guarded. A container may still be filled afterwards.
 */
export function guard(target: object, stamp: Stamp): object {
  if (Array.isArray(target)) return guardArray(target, stamp);
  if (target instanceof Map || target instanceof Set) return guardCollection(target, stamp);
  const prototype = Object.getPrototypeOf(target);
  if (prototype === null || prototype === Object.prototype) return guardObject(target, stamp);
  if (target instanceof BuiltInDate) {
    wrapDates();
    return new Mark(target, stamp, NO_OVERRIDES);
  }
  // Such a value cannot change, so its reads need not be watched.
  if (isTemporal(target)) return new Mark(target, stamp, NO_OVERRIDES);
  watchObjects();
  return guardLeaf(target, stamp);
}

/** Returns the fastest object from which the contents of `value` can be read: its target, or else `value` itself. */
export function sourceOf(value: object): object {
  return isHidingKeys() && !Array.isArray(value) ? value : (targetOf(value) ?? value);
}
