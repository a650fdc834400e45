/**
 * Guards a plain object with a proxy that records each write.
 *
 * A deleted property could not be put back at its position among the object's keys. So a `delete` only hides the
 * property until the transaction commits. A property that is added after a `delete` is listed last, as it would be.
 */
import { watch } from "./guarded-leaf.ts";
import { Identity, type Stamp } from "./identity.ts";
import { revealTarget, targetOf } from "./marks.ts";
import { assertReplicable } from "./replicable.ts";
import { type ChangeSink, type PendingChange, WriteLog } from "./write-log.ts";

export type Target = Record<PropertyKey, unknown>;
type Key = string | symbol;

/** The original value of a property or an element that did not exist. */
export const ABSENT: unique symbol = Symbol("absent");

class ObjectChange implements PendingChange {
  /** The original value of each key that has been assigned or deleted. Added keys are in the order of their addition. */
  readonly #originals = new Map<string, unknown>();
  /** The keys that have been deleted and added again, and so have moved to the end. */
  #moved: Set<string> | null = null;
  /** The keys that have been deleted, and the keys that have been added since the first `delete`, in order. */
  order: { readonly hidden: Set<Key>; readonly added: Set<Key> } | null = null;

  constructor(
    readonly log: WriteLog,
    readonly target: Target,
  ) {}

  /** Called before a property is assigned or deleted. @param exists false if the object lacks that property now */
  changing(key: string, exists: boolean): void {
    const originals = this.#originals;
    const original = originals.getOrInsert(key, exists ? this.target[key] : ABSENT);
    if (exists || this.order === null) return;
    originals.delete(key);
    originals.set(key, original);
    if (original === ABSENT) return;
    this.#moved ??= new Set();
    this.#moved.add(key);
  }

  adopt(copyOf: (value: unknown) => unknown): void {
    const { log, target } = this;
    for (const key of log.preserved.has(target) ? Object.keys(target) : this.#originals.keys())
      adoptProperty(log, target, key, copyOf);
  }

  write(sink: ChangeSink): void {
    const { target } = this;
    if (this.log.preserved.has(target)) {
      sink.whole(target);
      return;
    }
    const [assigned, deleted, atEnd]: [unknown[], string[], string[]] = [[], [], []];
    for (const [key, original] of this.#originals) {
      const value = Object.hasOwn(target, key) ? target[key] : ABSENT;
      if (value !== ABSENT && this.#moved !== null && (original === ABSENT || this.#moved.has(key)))
        atEnd.push(key);
      if (Object.is(value, original)) continue;
      if (value === ABSENT) deleted.push(key);
      else assigned.push(key, value);
    }
    if (deleted.length > 0) sink.inAnyOrder(target, "unset", deleted, 1);
    if (assigned.length > 0) sink.inAnyOrder(target, "put", assigned, 2);
    if (atEnd.length > 0) sink.uncounted(target, "last", atEnd);
  }

  end(isCommitted: boolean): void {
    if (isCommitted) this.applyOrder();
    hideKeys(false);
  }

  applyOrder(): void {
    const { target, order } = this;
    if (order === null) return;
    this.order = null;
    for (const key of order.hidden) delete target[key];
    for (const key of order.added) moveToEnd(target, key);
  }
}

/** Makes a property the last one of its object. */
export function moveToEnd(target: object, key: Key): void {
  const value = (target as Target)[key];
  delete (target as Target)[key];
  put(target, key, value);
}

/** Replaces the value of a property with its guarded copy, if the value is new. */
export function adoptProperty(
  log: WriteLog,
  target: Target,
  key: PropertyKey,
  copyOf: (value: unknown) => unknown,
): void {
  if (!Object.hasOwn(target, key) || orderOf(target)?.hidden.has(key as Key)) return;
  const value = target[key];
  const copy = copyOf(value);
  if (!Object.is(copy, value) && !Reflect.set(target, key, copy)) log.hasFrozenNewValue = true;
}

/** Creates or changes an own property, even one that is named `__proto__`. */
export function put(target: object, key: PropertyKey, value: unknown): void {
  if (key === "__proto__" && !Object.hasOwn(target, key))
    Object.defineProperty(target, key, { value, writable: true, enumerable: true, configurable: true });
  else (target as Target)[key] = value;
}

/** Assigns a value to an own property, and records how to undo that. */
export function assign(log: WriteLog, target: Target, key: Key, value: unknown): void {
  const isOwn = Object.hasOwn(target, key);
  const old = isOwn ? target[key] : undefined;
  put(target, key, value);
  log.record(target, isOwn ? (object) => put(object, key, old) : (object) => delete object[key]);
}

/** Called before a change that cannot be undone. A rollback then continues with a copy of the object. */
export function preserve(log: WriteLog, target: object): void {
  if (log.preserved.has(target)) return;
  const copy = Array.isArray(target) ? [] : Object.create(Object.getPrototypeOf(target));
  Object.defineProperties(copy, Object.getOwnPropertyDescriptors(target));
  log.preserved.set(target, Object.isExtensible(target) ? copy : Object.preventExtensions(copy));
  // A proxy may not hide the properties of a frozen object.
  const change = log.pending.get(target);
  if (change instanceof ObjectChange) change.applyOrder();
}

/**
 * Returns the traps that objects and arrays share.
 *
 * @param write assigns a value to an own property
 * @param changeOf returns the pending change of an object, and creates it if necessary
 */
export function writeTraps(
  write: (log: WriteLog, target: Target, key: Key, value: unknown) => void,
  changeOf: (log: WriteLog, target: Target) => PendingChange,
): ProxyHandler<Target> {
  const refusePrototype = (): never => {
    throw new TypeError(
      'The prototype of an object in the state cannot be changed. Use a Map if a key may be "__proto__".',
    );
  };
  return {
    isExtensible: revealTarget,
    setPrototypeOf: refusePrototype,
    set(target, key, value, receiver) {
      // The receiver is another object if that object inherits from the state's object.
      if (targetOf(receiver) !== target) return Reflect.set(target, key, value, receiver);
      if (key === "__proto__" && key in target && !Object.hasOwn(receiver, key)) refusePrototype();
      if (typeof key === "symbol") assertReplicable(target, key, {});
      write(WriteLog.forWrite(target), target, key, value);
      return true;
    },
    defineProperty(target, key, descriptor) {
      const log = WriteLog.forWrite(target);
      const old = isHidden(target, key) ? undefined : Object.getOwnPropertyDescriptor(target, key);
      const property = { ...old, ...descriptor };
      const { value } = property;
      assertReplicable(target, key, property);
      if (property.writable && Object.isExtensible(target)) {
        write(log, target, key, value);
        return true;
      }
      changeOf(log, target);
      preserve(log, target);
      return Reflect.defineProperty(target, key, descriptor);
    },
    preventExtensions(target) {
      if (!Object.isExtensible(target)) return true;
      const log = WriteLog.forWrite(target);
      changeOf(log, target);
      preserve(log, target);
      return Reflect.preventExtensions(target);
    },
  };
}

function changeOf(log: WriteLog, target: Target): ObjectChange {
  let change = log.pending.get(target) as ObjectChange | undefined;
  if (change === undefined) {
    change = new ObjectChange(log, target);
    log.pending.set(target, change);
  }
  return change;
}

function orderOf(target: object): ObjectChange["order"] {
  if (!isHidingKeys()) return null;
  const change = WriteLog.current?.pending.get(target);
  return change instanceof ObjectChange ? change.order : null;
}

function write(log: WriteLog, target: Target, key: Key, value: unknown): void {
  const change = changeOf(log, target);
  const exists = Object.hasOwn(target, key) && !change.order?.hidden.delete(key);
  if (!exists) change.order?.added.add(key);
  change.changing(key as string, exists);
  assign(log, target, key, value);
}

function deleteProperty(target: Target, key: Key): boolean {
  const log = WriteLog.forWrite(target);
  if (!Object.hasOwn(target, key)) return true;
  const change = changeOf(log, target);
  if (!Object.isExtensible(target)) preserve(log, target);
  if (log.preserved.has(target)) return Reflect.deleteProperty(target, key);
  change.changing(key as string, true);
  change.order ??= { hidden: new Set(), added: new Set() };
  change.order.hidden.add(key);
  change.order.added.delete(key);
  // Reads have no trap, so the hidden property holds the value that a read would otherwise inherit.
  assign(log, target, key, Reflect.get(prototypeOf(target), key, target));
  hideKeys(true);
  return true;
}

const isHidden = (target: Target, key: Key): boolean => orderOf(target)?.hidden.has(key) === true;

const HIDING_TRAPS: ProxyHandler<Target> = {
  has: (target, key) => key in (isHidden(target, key) ? prototypeOf(target) : target),
  getOwnPropertyDescriptor: (target, key) =>
    isHidden(target, key) ? undefined : Object.getOwnPropertyDescriptor(target, key),
  ownKeys(target) {
    const keys = Reflect.ownKeys(target);
    const order = orderOf(target);
    if (order === null) return keys;
    // An object sorts the keys that are integers, as the target will.
    const sorted: Target = Object.create(null);
    for (const key of keys) if (!order.hidden.has(key) && !order.added.has(key)) sorted[key] = true;
    for (const key of order.added) sorted[key] = true;
    return Reflect.ownKeys(sorted);
  },
};
const NO_HIDING_TRAPS = { has: undefined, getOwnPropertyDescriptor: undefined, ownKeys: undefined };
const NO_PROTOTYPE: object = Object.create(null);

function prototypeOf(target: Target): object {
  return Object.getPrototypeOf(target) ?? NO_PROTOTYPE;
}

/** The handler of all objects. It has traps for reads only while they are needed, because each trap slows them down. */
const HANDLER: ProxyHandler<Target> = { ...writeTraps(write, changeOf), deleteProperty };

function hideKeys(isHiding: boolean): void {
  if (isHiding !== isHidingKeys()) Object.assign(HANDLER, isHiding ? HIDING_TRAPS : NO_HIDING_TRAPS);
}

/** Returns true while the proxy of some object may show other keys than its target has. */
export function isHidingKeys(): boolean {
  return HANDLER.ownKeys !== undefined;
}

/** Makes all objects report the leaves that are read from them. */
export function watchObjects(): void {
  HANDLER.get ??= (target, key) => watch(target[key]);
}

export function guardObject(target: object, stamp: Stamp): object {
  return new Proxy(new Identity(target, stamp) as unknown as Target, HANDLER);
}
