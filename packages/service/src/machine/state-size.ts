/**
 * Estimates the serialized size of a state, in short steps between which commands may change the state. The
 * estimate does not read the characters of strings, and need not be the same on all nodes.
 */
import type { SizeStep } from "../protocol/tasks.ts";
import { sourceOf } from "../values/guards/guard.ts";

/** The number of values that one step visits, which takes about 2 ms. */
const STEP_VALUES = 20_000;
/** The approximate number of characters that the serializer writes for an object, without its contents. */
const OBJECT_CHARACTERS = 18;
/** The same for a repeated reference, and for a small integer or another short value. */
const VALUE_CHARACTERS = 6;
/** The same for any other number, and for the contents of an object such as a date. */
const NUMBER_CHARACTERS = 16;
const SPECIAL_CHARACTERS = 30;
const QUOTES_AND_COMMA = 3;
const BASE64_GROWTH = 4 / 3;

export function* sizeSteps(state: object): Generator<SizeStep, undefined, undefined> {
  const objects = new Set<object>([state]);
  let bytes = 0;
  let visited = 0;
  const add = (value: unknown): void => {
    visited++;
    if (typeof value === "string") bytes += value.length + QUOTES_AND_COMMA;
    else if (typeof value === "number" && (value | 0) !== value) bytes += NUMBER_CHARACTERS;
    else if (typeof value !== "object" || value === null || objects.has(value)) bytes += VALUE_CHARACTERS;
    else objects.add(value);
  };
  // The loop also reaches the objects that `add` finds.
  for (const guarded of objects) {
    const object = sourceOf(guarded);
    bytes += OBJECT_CHARACTERS;
    if (ArrayBuffer.isView(object) || object instanceof ArrayBuffer) {
      bytes += Math.ceil(BASE64_GROWTH * object.byteLength);
      continue;
    }
    const isCollection = object instanceof Map || object instanceof Set || Array.isArray(object);
    if (!isCollection && Object.getPrototypeOf(object) !== Object.prototype) bytes += SPECIAL_CHARACTERS;
    const items = isCollection ? object : Object.keys(object);
    // Commands may keep adding items between the steps, so stop after as many items as there are now.
    let left = Array.isArray(items) ? items.length : items.size;
    for (const item of items) {
      if (left-- === 0) break;
      if (object instanceof Map) for (const part of item) add(part);
      else add(item);
      if (!isCollection) add((object as Record<string, unknown>)[item]);
      if (visited < STEP_VALUES) continue;
      visited = 0;
      yield { bytes, isLast: false };
    }
  }
  yield { bytes, isLast: true };
}
