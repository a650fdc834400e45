/**
 * Guards a plain object with a proxy that records each write.
 *
 * A deleted property could not be put back at its position among the object's keys. So a `delete` only hides the
 * property until the transaction commits. A property that is added after a `delete` is listed last, as it would be.
 */
import { watch } from "./guarded-leaf.ts";
import { isNew, revealTarget, targetOf } from "./marks.ts";
import { assertReplicable } from "./replicable.ts";
import { type PendingChange, WriteLog } from "./write-log.ts";

export type Target = Record<PropertyKey, unknown>;
type Key = string | symbol;

class ObjectChange implements PendingChange {
  /** The keys to which new values have been assigned. */
  readonly newKeys: Key[] = [];
  /** The keys that have been deleted, and the keys that have been added since the first `delete`, in order. */
  order: { readonly hidden: Set<Key>; readonly added: Set<Key> } | null = null;

  constructor(
    readonly log: WriteLog,
    readonly target: Target,
  ) {}

  adopt(copyOf: (value: unknown) => unknown): void {
    for (const key of this.newKeys) adoptProperty(this.log, this.target, key, copyOf);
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
    for (const key of order.added) {
      const value = target[key];
      delete target[key];
      put(target, key, value);
    }
  }
}

/** Replaces the value of a property with its guarded copy, if the value is new. */
export function adoptProperty(
  log: WriteLog,
  target: Target,
  key: PropertyKey,
  copyOf: (value: unknown) => unknown,
): void {
  const value = Object.getOwnPropertyDescriptor(target, key)?.value;
  if (!isNew(value) || orderOf(target)?.hidden.has(key as Key)) return;
  if (!Reflect.set(target, key, copyOf(value))) log.hasFrozenNewValue = true;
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
 * @param noteNew notes that a property has been given a new value in another way
 */
export function writeTraps(
  write: (log: WriteLog, target: Target, key: Key, value: unknown) => void,
  noteNew: (log: WriteLog, target: Target, key: Key) => void,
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
      write(WriteLog.forWrite(), target, key, value);
      return true;
    },
    defineProperty(target, key, descriptor) {
      const log = WriteLog.forWrite();
      const old = isHidden(target, key) ? undefined : Object.getOwnPropertyDescriptor(target, key);
      const property = { ...old, ...descriptor };
      const { value } = property;
      assertReplicable(target, key, property);
      if (property.writable && Object.isExtensible(target)) {
        write(log, target, key, value);
        return true;
      }
      preserve(log, target);
      if (isNew(value)) noteNew(log, target, key);
      return Reflect.defineProperty(target, key, descriptor);
    },
    preventExtensions(target) {
      if (Object.isExtensible(target)) preserve(WriteLog.forWrite(), target);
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

function noteNew(log: WriteLog, target: Target, key: Key): void {
  changeOf(log, target).newKeys.push(key);
}

function write(log: WriteLog, target: Target, key: Key, value: unknown): void {
  const order = orderOf(target);
  if (order !== null && (order.hidden.delete(key) || !Object.hasOwn(target, key))) order.added.add(key);
  assign(log, target, key, value);
  if (isNew(value)) noteNew(log, target, key);
}

function deleteProperty(target: Target, key: Key): boolean {
  const log = WriteLog.forWrite();
  if (!Object.hasOwn(target, key)) return true;
  if (!Object.isExtensible(target)) preserve(log, target);
  if (log.preserved.has(target)) return Reflect.deleteProperty(target, key);
  const change = changeOf(log, target);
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
const HANDLER: ProxyHandler<Target> = { ...writeTraps(write, noteNew), deleteProperty };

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

export function guardObject(target: object): object {
  return new Proxy(target as Target, HANDLER);
}
