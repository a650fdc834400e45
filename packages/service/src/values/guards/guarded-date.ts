/**
 * Guards a `Date`. Overriding its 16 setters in each date, as for a collection, would take longer than the rest of a
 * typical command. So the built-in setters get wrappers, which act only on guarded dates.
 */
import { Mark, NO_OVERRIDES } from "./marks.ts";
import { WriteLog } from "./write-log.ts";

/** The real class. While a service's function runs, the global `Date` is a wrapper, and slower. */
export const BuiltInDate = Date;
const { prototype } = BuiltInDate;
const { setTime } = prototype;
let hasWrappers = false;

function wrapSetter(name: string): void {
  const apply = (setter: () => number, date: Date, values: unknown[]): number => {
    if (Mark.isOn(Object(date))) {
      const old = date.getTime();
      WriteLog.forWrite().record(date, () => setTime.call(date, old));
    }
    return Reflect.apply(setter, date, values);
  };
  Reflect.set(prototype, name, new Proxy(Reflect.get(prototype, name), { apply }));
}

export function guardDate(date: Date): object {
  if (!hasWrappers)
    for (const name of Object.getOwnPropertyNames(prototype)) if (name.startsWith("set")) wrapSetter(name);
  hasWrappers = true;
  return new Mark(date, NO_OVERRIDES);
}
