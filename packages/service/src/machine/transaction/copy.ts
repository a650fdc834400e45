import { BuiltInDate } from "../../values/guards/built-ins.ts";
import { guard, sourceOf } from "../../values/guards/guard.ts";
import { guardArray } from "../../values/guards/guarded-array.ts";
import { guardObject } from "../../values/guards/guarded-object.ts";
import { copyForIdentity, Numbering, type Stamp } from "../../values/guards/identity.ts";
import { numberingOf } from "../../values/guards/marks.ts";
import { isOrdinaryObject, refusal } from "../../values/guards/replicable.ts";
import { parseLeaf, stringifyLeaf } from "../../values/leaf-text.ts";
import { pathTo, withPath } from "../../values/refusal-path.ts";
import {
  assertOnlyValue,
  type ContainerKind,
  containerKindOf,
  contentsOf,
  createContainer,
  fillContainer,
  type Integrity,
  integrityOf,
  restrict,
} from "../../values/value-kinds.ts";
import { ChangeWriter } from "../changes/change-writer.ts";

export interface CopyOptions {
  /** The state to which the copies belong, or null if they are not guarded. An object of that state is not copied. */
  readonly numbering: Numbering | null;
  /** If true, a value that cannot be replicated causes a TypeError. Otherwise such a value is not copied. */
  readonly isStrict: boolean;
  /** Returns the object whose contents the copy of `value` gets. Defaults to `value` itself. */
  readonly resolve?: (value: object) => object;
}

interface Unfilled {
  readonly target: object;
  readonly kind: ContainerKind;
  readonly contents: unknown[];
  readonly integrity: Integrity | undefined;
}

/** Copies values with their shared and cyclic references. It does not recurse, because a state may be deeply nested. */
export class Copier {
  /** The copy of each object that has been copied. */
  readonly copies = new Map<object, object>();
  /** The value for which a strict copy has thrown. */
  refused: unknown;
  readonly #unfilled: Unfilled[] = [];
  /** The shallow copies of ordinary objects and arrays, which still hold the original's values. */
  readonly #shallow: object[] = [];

  constructor(readonly options: CopyOptions) {}

  /** Returns the copy of a value. A copied container is incomplete until `finish` is called. */
  readonly copyOf = (value: unknown): unknown => {
    const { numbering, isStrict, resolve } = this.options;
    if (isStrict && (typeof value === "function" || typeof value === "symbol")) {
      this.refused = value;
      throw refusal(`the state cannot hold a ${typeof value}`);
    }
    if (typeof value !== "object" || value === null || numberingOf(value) === numbering) return value;
    const source = resolve?.(value) ?? value;
    let copy = this.copies.get(source);
    if (copy !== undefined) return copy;
    try {
      copy = this.#begin(source);
    } catch (error) {
      this.refused = value;
      if (isStrict) throw error;
      copy = value;
    }
    this.copies.set(source, copy);
    return copy;
  };

  finish(): void {
    while (this.#shallow.length > 0 || this.#unfilled.length > 0) {
      const target = this.#shallow.pop() as Record<string, unknown> | undefined;
      if (target === undefined) this.#fill(this.#unfilled.pop()!);
      else if (Array.isArray(target))
        for (let at = 0; at < target.length; at++) target[at] = this.copyOf(target[at]);
      else
        for (const key of Object.keys(target))
          if (!isPrimitive(target[key])) target[key] = this.copyOf(target[key]);
    }
  }

  #fill({ target, kind, contents, integrity }: Unfilled): void {
    fillContainer(target, kind, contents.map(this.copyOf));
    restrict(target, integrity);
  }

  #begin(source: object): object {
    const fastest = sourceOf(source);
    const { numbering } = this.options;
    if (isOrdinaryObject(fastest))
      return this.#beginShallow(numbering === null ? { ...fastest } : copyForIdentity(fastest), guardObject);
    const kind = containerKindOf(source);
    const integrity = integrityOf(source);
    if (kind === "array" && integrity === undefined)
      return this.#beginShallow(contentsOf(source, kind), guardArray);
    const target = kind === undefined ? copyLeaf(source) : createContainer(kind);
    if (kind !== undefined)
      this.#unfilled.push({ target, kind, contents: contentsOf(source, kind), integrity });
    // A plain copy starts at 0, as a clone does.
    if (numbering !== null && target instanceof RegExp) target.lastIndex = (source as RegExp).lastIndex;
    const copy = numbering === null ? target : guard(target, numbering.stamp);
    if (kind === undefined) restrict(target, integrity);
    return copy;
  }

  #beginShallow<T extends object>(target: T, guardOf: (target: T, stamp: Stamp) => object): object {
    const { numbering } = this.options;
    this.#shallow.push(target);
    return numbering === null ? target : guardOf(target, numbering.stamp);
  }
}

function isPrimitive(value: unknown): boolean {
  return typeof value !== "object" && typeof value !== "function" && typeof value !== "symbol";
}

/** @throws TypeError if the object cannot be replicated */
function copyLeaf(leaf: object): object {
  const prototype = Object.getPrototypeOf(leaf);
  // The two most common kinds are copied directly. The serializer checks and copies all others.
  const copy =
    prototype === BuiltInDate.prototype
      ? new BuiltInDate(leaf as Date)
      : prototype === Buffer.prototype
        ? Buffer.from(leaf as Buffer)
        : parseLeaf(stringifyLeaf(leaf));
  assertOnlyValue(leaf);
  return copy as object;
}

function copy<T>(value: T, options: CopyOptions): T {
  const copier = new Copier(options);
  try {
    const result = copier.copyOf(value);
    copier.finish();
    return result as T;
  } catch (error) {
    throw withPath(error, "state", pathTo(copier.refused, [value]));
  }
}

/** Returns a deep copy of a value, without guards. Anything that cannot be replicated is shared instead of copied. */
export function plainCopyOf<T>(value: T): T {
  return copy(value, { numbering: null, isStrict: false });
}

/**
 * Returns a deep, guarded copy of a state. Equal states get equal numbers.
 *
 * @throws TypeError if the state has a value that cannot be replicated
 */
export function guardedCopyOf(state: object): object {
  const numbering = new Numbering();
  const guarded = copy(state, { numbering, isStrict: true });
  new ChangeWriter(numbering, null).numberAll(guarded);
  return guarded;
}
