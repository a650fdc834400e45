import { BuiltInDate, ORIGINALS } from "../../values/guards/built-ins.ts";
import { guard } from "../../values/guards/guard.ts";
import { replaceRange } from "../../values/guards/guarded-array.ts";
import { type Collection, remove, removeAll } from "../../values/guards/guarded-collection.ts";
import { setLeafBytes, setLeafText } from "../../values/guards/guarded-leaf.ts";
import { moveToEnd } from "../../values/guards/guarded-object.ts";
import { Identity, type Numbering } from "../../values/guards/identity.ts";
import { bareOf } from "../../values/guards/marks.ts";
import type { Verb } from "../../values/guards/write-log.ts";
import { parseLeaf } from "../../values/leaf-text.ts";
import type { ObjectTable } from "../../values/object-table.ts";
import { VALUES } from "../../values/serializer.ts";
import { createContainer, fillContainer, type Integrity, isContainerKind } from "../../values/value-kinds.ts";
import type { Step } from "./change-writer.ts";

/** Applies the steps of records to a state that is being loaded. None of the service's code runs. */
export class ChangeReader {
  /**
   * @param objects the objects of the state. A step that redefines a frozen or sealed one throws.
   * @param restrictions receives the objects that must be frozen or sealed after the last step
   */
  constructor(
    private readonly numbering: Numbering,
    private readonly objects: ObjectTable,
    private readonly restrictions: Map<object, Integrity>,
  ) {}

  /** @throws Error if a step is malformed */
  read(steps: readonly Step[]): void {
    // A step may name an object that a later step defines.
    for (const step of steps)
      if (isDefinition(step[1]) && this.objects.get(step[0]) === undefined) this.#create(step);
    for (const [number, verb, ...items] of steps) {
      const object = this.objects.get(number);
      // A command can change an object that left the state before the snapshot; see identity.ts.
      if (object === undefined) continue;
      this.#apply(
        bareOf(object),
        verb as Verb,
        items.map((item) => this.#valueOf(item)),
      );
    }
  }

  #create([number, verb, item, lastIndex]: Step): void {
    const { numbering } = this;
    let target: object;
    if (isContainerKind(verb)) target = createContainer(verb);
    else if (verb === "date") target = new BuiltInDate(this.#valueOf(item) as number);
    else target = parseLeaf(item as string) as object;
    if (target instanceof RegExp) target.lastIndex = lastIndex as number;
    const object = guard(target, numbering.stamp);
    Identity.setNumber(bareOf(object), number);
    numbering.last = Math.max(numbering.last, number);
    this.objects.add(number, object);
  }

  #apply(target: object, verb: Verb, values: unknown[]): void {
    const [first, second, third] = values as number[];
    switch (verb) {
      case "put":
        fillContainer(target, "object", values);
        break;
      case "unset":
        for (const key of values) Reflect.deleteProperty(target, key as string);
        break;
      case "last":
        for (const key of values) moveToEnd(target, key as string);
        break;
      case "splice":
        replaceRange(target as unknown[], first!, second!, values.slice(2));
        break;
      case "holes":
        replaceRange(target as unknown[], first!, second!, [], third);
        break;
      case "set":
      case "map":
        removeAll(target as Collection);
        fillContainer(target, verb, values);
        break;
      case "store":
        fillContainer(target, target instanceof Map ? "map" : "set", values);
        break;
      case "delete":
        for (const key of values) remove(target as Collection, key);
        break;
      case "time":
        ORIGINALS.setTime.call(target, first!);
        break;
      case "text":
        setLeafText(target, values[0] as string);
        break;
      case "bytes":
        for (let at = 0; at < values.length; at += 2)
          setLeafBytes(target, values[at] as number, values[at + 1] as string);
        break;
      case "restrict":
        this.restrictions.set(target, values[0] as Integrity);
        break;
      case "date":
      case "leaf":
        break;
      default:
        if (!isContainerKind(verb)) throw new RangeError(`a record has the unknown verb "${verb}"`);
        if (Array.isArray(target)) target.length = 0;
        for (const key of Object.keys(target)) Reflect.deleteProperty(target, key);
        fillContainer(target, verb, values);
    }
  }

  #valueOf(item: unknown): unknown {
    if (typeof item !== "object" || item === null) return item;
    if (!Array.isArray(item)) return VALUES.parse((item as { value: string }).value);
    const object = this.objects.get(item[0]);
    if (object === undefined) throw new RangeError("a record refers to an object that the journal lacks");
    return object;
  }
}

function isDefinition(verb: string): boolean {
  return isContainerKind(verb) || verb === "date" || verb === "leaf";
}
