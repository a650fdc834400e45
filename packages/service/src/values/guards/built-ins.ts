/**
 * Wraps the built-in methods that could change a guarded object without passing its guard: the setters of `Date`, and
 * the writing methods of `Map` and `Set`, as in `Map.prototype.set.call(state.accounts, name, 0)`. The wrappers act only
 * on guarded objects.
 *
 * A service's own process installs the wrappers before it imports the service. Any other process installs them when it
 * first needs them, so a library may already have kept the originals there.
 */
import { Mark } from "./marks.ts";
import { type ChangeSink, type PendingChange, WriteLog } from "./write-log.ts";

type Method = (this: object, first?: unknown, second?: unknown) => unknown;

/** The real class. While a service's function runs, the global `Date` is a wrapper, and slower. */
export const BuiltInDate: DateConstructor = Date;

/** The methods without their wrappers. */
export const ORIGINALS = {
  setTime: Date.prototype.setTime,
  map: { set: Map.prototype.set, delete: Map.prototype.delete, clear: Map.prototype.clear },
  set: { add: Set.prototype.add, delete: Set.prototype.delete, clear: Set.prototype.clear },
} as const;

/** `isEarly` is true if no code of the service can have the originals. */
export const wrapping = { hasDates: false, hasCollections: false, isEarly: false };

/** Installs all wrappers. Call it before the service's module is imported. */
export function wrapBuiltIns(): void {
  wrapDates();
  wrapCollections();
  wrapping.isEarly = true;
}

/** Overriding the 16 setters in each date, as for a collection, would take longer than the rest of a typical command. */
export function wrapDates(): void {
  if (wrapping.hasDates) return;
  wrapping.hasDates = true;
  const { prototype } = BuiltInDate;
  const apply = (setter: () => number, date: Date, values: unknown[]): number => {
    if (Mark.isOn(Object(date))) WriteLog.forWrite(date).pending.getOrInsert(date, new DateChange(date));
    return Reflect.apply(setter, date, values);
  };
  for (const name of Object.getOwnPropertyNames(prototype))
    if (name.startsWith("set"))
      Reflect.set(prototype, name, new Proxy(Reflect.get(prototype, name), { apply }));
}

/**
 * Makes the built-in methods refuse a guarded collection. Passing such a write on to the guard would not help, because
 * the built-in methods that read would not see it until the command has returned.
 */
export function wrapCollections(): void {
  if (wrapping.hasCollections) return;
  wrapping.hasCollections = true;
  // The two most common methods have functions of their own, which V8 can inline into the rest of the program.
  // A guarded collection overrides them, and that is the faster test.
  Map.prototype.set = function set(key, value) {
    if (this.set !== set && Mark.isOnCollection(this)) refuse(Map, "set");
    return ORIGINALS.map.set.call(this, key, value);
  };
  Set.prototype.add = function add(key) {
    if (this.add !== add && Mark.isOnCollection(this)) refuse(Set, "add");
    return ORIGINALS.set.add.call(this, key);
  };
  for (const name of ["delete", "clear", "getOrInsert", "getOrInsertComputed"]) wrapMethod(Map, name);
  for (const name of ["delete", "clear"]) wrapMethod(Set, name);
}

function wrapMethod(type: MapConstructor | SetConstructor, name: string): void {
  const original: Method | undefined = Reflect.get(type.prototype, name);
  if (original === undefined) return;
  const wrapper: Method = function (first, second) {
    if (Mark.isOnCollection(this)) refuse(type, name);
    return original.call(this, first, second);
  };
  Object.defineProperties(wrapper, { name: { value: name }, length: { value: original.length } });
  Reflect.set(type.prototype, name, wrapper);
}

function refuse({ name: type }: MapConstructor | SetConstructor, name: string): void {
  if (WriteLog.current?.hasOldGuards) return;
  throw new TypeError(
    `${type}.prototype.${name} cannot change a ${type} in the state. Call ${name}() on the ${type} itself.`,
  );
}

class DateChange implements PendingChange {
  readonly #original: number;

  constructor(readonly date: Date) {
    this.#original = date.getTime();
  }

  adopt(): void {
    // A date holds no other values.
  }

  end(isCommitted: boolean): void {
    if (!isCommitted) ORIGINALS.setTime.call(this.date, this.#original);
  }

  write(sink: ChangeSink): void {
    const time = this.date.getTime();
    if (!Object.is(time, this.#original)) sink.inOrder(this.date, "time", [time]);
  }
}
