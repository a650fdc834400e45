import { guardArray } from "./guarded-array.ts";
import { guardCollection } from "./guarded-collection.ts";
import { BuiltInDate, guardDate } from "./guarded-date.ts";
import { guardLeaf } from "./guarded-leaf.ts";
import { guardObject, isHidingKeys, watchObjects } from "./guarded-object.ts";
import { targetOf } from "./marks.ts";

/**
 * Guards an object to which nothing else refers yet, and returns the value that stands for the object in the state. The
 * object's contents are not guarded. `target` may still be filled afterwards.
 */
export function guard(target: object): object {
  if (Array.isArray(target)) return guardArray(target);
  if (target instanceof Map || target instanceof Set) return guardCollection(target);
  const prototype = Object.getPrototypeOf(target);
  if (prototype === null || prototype === Object.prototype) return guardObject(target);
  if (target instanceof BuiltInDate) return guardDate(target);
  watchObjects();
  return guardLeaf(target);
}

/** Returns the fastest object from which the contents of `value` can be read: its target, or else `value` itself. */
export function sourceOf(value: object): object {
  return isHidingKeys() && !Array.isArray(value) ? value : (targetOf(value) ?? value);
}
