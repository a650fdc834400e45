/** Guards a `Date`. Like a collection, the date stays a real one, and gets properties that override its setters. */
import { Mark, overridesOf } from "./marks.ts";
import { WriteLog } from "./write-log.ts";

const { setTime } = Date.prototype;

function recording(builtIn: (...values: unknown[]) => number): (this: Date, ...values: unknown[]) => number {
  return function (...values) {
    const old = this.getTime();
    WriteLog.forWrite().record(this, (date) => setTime.call(date, old));
    return builtIn.apply(this, values);
  };
}

const SETTERS = Object.getOwnPropertyNames(Date.prototype).filter((name) => name.startsWith("set"));
const OVERRIDES = overridesOf(SETTERS.map((name) => [name, recording(Reflect.get(Date.prototype, name))]));

export function guardDate(date: Date): object {
  return new Mark(date, OVERRIDES);
}
