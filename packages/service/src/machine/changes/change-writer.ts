/**
 * Turns the net changes of a transaction into the steps of a record, and hashes them.
 *
 * A step is `[number, verb, ...items]`, where `number` names the object that changes. An item is a JSON primitive,
 * `[number]` for an object, or `{ value }` for any other primitive. A new object gets the next free number, and a step
 * that defines it. docs/protocol/defined-services.md lists the verbs.
 *
 * Example: `state.orders.push({ id: 7 })` on an empty array with the number 2 becomes
 * `[2, "splice", 0, 0, [3]], [3, "object", "id", 7]`.
 *
 * Nodes that have reached the same state in different ways must give the same numbers and get the same hash. So the
 * changed objects are visited in the order of their numbers, new objects are numbered in the order of their keys, and
 * the hash does not depend on the order of an object's properties.
 */
import { BuiltInDate } from "../../values/guards/built-ins.ts";
import { Identity, NO_NUMBER, type Numbering } from "../../values/guards/identity.ts";
import { bareOf } from "../../values/guards/marks.ts";
import type { ChangeSink, Verb } from "../../values/guards/write-log.ts";
import { hashOfPrimitive, hashOfReference, hashOfText, mix, mixInAnyOrder } from "../../values/hash.ts";
import { stringifyLeaf } from "../../values/leaf-text.ts";
import { VALUES } from "../../values/serializer.ts";
import {
  containerKindOf,
  contentsOf,
  hasProperties,
  integrityOf,
  isJsonPrimitive,
} from "../../values/value-kinds.ts";

export type Step = [number: number, verb: string, ...items: unknown[]];

export class ChangeWriter implements ChangeSink {
  /** The hash of the changes. It is 0 if nothing has changed. */
  hash = 0;
  /** The objects that need a definition. */
  readonly #undefined: object[] = [];
  readonly #firstNewNumber: number;
  /** The hash of the last item. */
  #itemHash = 0;

  /**
   * @param steps receives the steps, or is null if only the numbers are needed
   * @param copies the guarded copy of each new value, if a frozen object still holds such a value itself
   */
  constructor(
    private readonly numbering: Numbering,
    private readonly steps: Step[] | null,
    private readonly copies: ReadonlyMap<object, object> | null = null,
  ) {
    this.#firstNewNumber = numbering.last + 1;
  }

  inOrder(target: object, verb: Verb, values: readonly unknown[]): void {
    const step: Step = [Identity.numberOf(target), verb];
    let hash = values.length;
    for (const value of values) {
      step.push(this.#itemOf(value));
      hash = mix(hash, this.#itemHash);
    }
    this.#add(step, hash);
  }

  inAnyOrder(target: object, verb: Verb, values: readonly unknown[], width: 1 | 2): void {
    if (width === 2) this.#numberByKeys(values);
    const step: Step = [Identity.numberOf(target), verb];
    let sum = 0;
    for (let at = 0; at < values.length; at += width) {
      step.push(this.#itemOf(values[at]));
      const keyHash = this.#itemHash;
      if (width === 2) step.push(this.#itemOf(values[at + 1]));
      sum = mixInAnyOrder(sum, mix(keyHash, this.#itemHash));
    }
    this.#add(step, sum);
  }

  uncounted(target: object, verb: Verb, keys: readonly string[]): void {
    this.steps?.push([Identity.numberOf(target), verb, ...keys]);
  }

  whole(target: object): void {
    const kind = containerKindOf(target);
    if (kind === undefined) this.#defineLeaf(target);
    else if (kind === "object") this.inAnyOrder(target, kind, propertiesOf(target), 2);
    else if (hasProperties(kind)) this.inAnyOrder(target, kind, contentsOf(target, kind), 2);
    else this.inOrder(target, kind, kind === "array" ? (target as unknown[]) : contentsOf(target, kind));
    const integrity = integrityOf(target);
    if (integrity !== undefined) this.inOrder(target, "restrict", [integrity]);
  }

  /** Numbers a state that has no numbers yet. */
  numberAll(state: object): void {
    this.#numberOf(state);
    this.finish();
  }

  /** Defines the objects that the steps have named, and that the journal lacks. */
  finish(): void {
    // The loop also reaches the objects that the definitions name.
    for (const target of this.#undefined) {
      const { hash } = this;
      this.whole(target);
      // Whether an old object needs a definition depends on this node's snapshots.
      if (Identity.numberOf(target) < this.#firstNewNumber) this.hash = hash;
    }
  }

  #defineLeaf(leaf: object): void {
    if (leaf instanceof BuiltInDate) this.inOrder(leaf, "date", [leaf.getTime()]);
    else
      this.inOrder(leaf, "leaf", [stringifyLeaf(leaf), ...(leaf instanceof RegExp ? [leaf.lastIndex] : [])]);
  }

  #add(step: Step, hash: number): void {
    this.steps?.push(step);
    this.hash = mix(mix(mix(this.hash, hashOfReference(step[0])), hashOfText(step[1])), hash);
  }

  #itemOf(value: unknown): unknown {
    if (typeof value === "object" && value !== null) {
      const number = this.#numberOf(value);
      this.#itemHash = hashOfReference(number);
      return [number];
    }
    this.#itemHash = hashOfPrimitive(value);
    return isJsonPrimitive(value) ? value : { value: VALUES.stringify(value) };
  }

  #targetOf(value: object): object {
    return bareOf(this.copies?.get(value) ?? value);
  }

  #numberOf(value: object): number {
    const { numbering } = this;
    const target = this.#targetOf(value);
    let number = Identity.numberOf(target);
    if (number === NO_NUMBER) {
      number = ++numbering.last;
      Identity.setNumber(target, number);
    } else if (Identity.stampOf(target)!.snapshot >= numbering.completeSnapshot) {
      for (const observer of numbering.observers) observer.referenced(target);
      return number;
    }
    Identity.setStamp(target, numbering.stamp);
    this.#undefined.push(target);
    return number;
  }

  /** Numbers the new values in a list of alternating keys and values, in the order of their keys. */
  #numberByKeys(values: readonly unknown[]): void {
    const found: [order: string, value: object][] = [];
    for (let at = 1; at < values.length; at += 2) {
      const value = values[at];
      if (
        typeof value === "object" &&
        value !== null &&
        Identity.numberOf(this.#targetOf(value)) === NO_NUMBER
      )
        found.push([orderOf(values[at - 1]), value]);
    }
    if (found.length < 2) return;
    for (const [, value] of found.sort((a, b) => (a[0] < b[0] ? -1 : 1))) this.#numberOf(value);
  }
}

/** Returns a text by which keys are sorted. A key that is an object is already in the state, and so has a number. */
function orderOf(key: unknown): string {
  if (typeof key === "string") return `string ${key}`;
  return `${typeof key} ${typeof key === "object" && key !== null ? Identity.numberOf(bareOf(key)) : key}`;
}

/** Like `contentsOf`, but faster, because the guards have already checked each property. */
function propertiesOf(target: object): unknown[] {
  const contents: unknown[] = [];
  for (const key of Object.keys(target)) contents.push(key, (target as Record<string, unknown>)[key]);
  return contents;
}
