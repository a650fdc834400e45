/**
 * The format in which defined services serialize their states, arguments, results and events.
 *
 * A state can be too large for one string, and must be written a little at a time. It can also be deeply nested, and a
 * recursive serializer could overflow the stack on some nodes but not on others. So a value is a series of slices.
 *
 * Objects get their *index* in the order in which the slices name them, so shared references and cycles are preserved.
 * A slice is a JSON array of runs. A run is the index of a container, followed by some of that container's items. For a
 * map, an object or a sparse array, the items are alternating keys and values. Container 0 is an array that holds the
 * serialized value itself.
 *
 * Example: `{ a: [7] }` becomes `[[0,["object"]],[1,"a",["array"]],[2,7]]`. Container 0 holds a new object, which gets
 * the index 1. The object's key "a" holds a new array, which gets the index 2, and that array holds 7.
 */
import type { ContainerKind, Integrity } from "./value-kinds.ts";

export const ROOT_INDEX = 0;

/** A value that holds no others and is no JSON primitive, such as a date or a `bigint`, as text. */
export interface TextItem {
  readonly value: string;
  readonly integrity?: Integrity | undefined;
  readonly id?: number | undefined;
  readonly lastIndex?: number | undefined;
}

/**
 * A plain object with all its values, which gets no index. The first such item with these keys in a slice lists the keys.
 * Later items give the position of that list among the slice's lists.
 */
export type RecordItem = [keys: readonly string[] | number, id: number, ...values: unknown[]];

/**
 * One serialized value. A JSON primitive stands for itself, `[kind]` creates a container, and `[index]` refers to an
 * earlier object.
 *
 * In a capture of a state, each object of the author's state also has its `id`, which is the number by which the journal
 * names the object (identity.ts). Only a capture has records, and it refers to an earlier object as `[-id]`.
 */
export type Item =
  | string
  | number
  | boolean
  | null
  | [kindOrIndex: ContainerKind | number, integrity?: Integrity]
  | [kind: ContainerKind, id: number, integrity?: Integrity]
  | RecordItem
  | TextItem;
