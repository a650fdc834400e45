/**
 * Serializes the values of `Temporal`, as the name of the class and the arguments of its constructor.
 *
 * Their own strings would not do. A duration of 1500 ms would come back as 1 s and 500 ms. The string of a
 * `ZonedDateTime` has an offset, so it cannot be parsed once the rules of its time zone have changed, and nodes with
 * different rules would get different hashes.
 *
 * Examples: `Temporal.PlainDate 2027 1 8 hebrew`, `Temporal.ZonedDateTime 1000000000n Europe/Berlin iso8601`. The numbers
 * of a date are always those of the ISO calendar.
 */

export const TEMPORAL_PREFIX = "Temporal.";

type Argument = string | number | bigint;
type Dated = Temporal.PlainDate | Temporal.PlainDateTime | Temporal.PlainYearMonth | Temporal.PlainMonthDay;

const DATE_UNITS = ["years", "months", "weeks", "days"] as const;
const TIME_UNITS = ["hour", "minute", "second", "millisecond", "microsecond", "nanosecond"] as const;
const DURATION_UNITS = [...DATE_UNITS, ...TIME_UNITS.map((unit) => `${unit}s` as const)];

function isoDateOf(value: Dated): [year: number, month: number, day: number] {
  // Only this form shows the reference day of a `PlainYearMonth`, and the reference year of a `PlainMonthDay`.
  const [, year, month, day] = /^([+-]?\d+)-(\d+)-(\d+)/.exec(value.toString({ calendarName: "always" }))!;
  return [Number(year), Number(month), Number(day)];
}

const timeOf = (value: Temporal.PlainTime | Temporal.PlainDateTime) => TIME_UNITS.map((unit) => value[unit]);

const ARGUMENTS = {
  Instant: (value: Temporal.Instant) => [value.epochNanoseconds],
  ZonedDateTime: (value: Temporal.ZonedDateTime) => [
    value.epochNanoseconds,
    value.timeZoneId,
    value.calendarId,
  ],
  PlainDate: (value: Temporal.PlainDate) => [...isoDateOf(value), value.calendarId],
  PlainTime: timeOf,
  PlainDateTime: (value: Temporal.PlainDateTime) => [...isoDateOf(value), ...timeOf(value), value.calendarId],
  PlainYearMonth(value: Temporal.PlainYearMonth) {
    const [year, month, day] = isoDateOf(value);
    return [year, month, value.calendarId, day];
  },
  PlainMonthDay(value: Temporal.PlainMonthDay) {
    const [year, month, day] = isoDateOf(value);
    return [month, day, value.calendarId, year];
  },
  Duration: (value: Temporal.Duration) => DURATION_UNITS.map((unit) => value[unit]),
} satisfies Record<string, (value: never) => Argument[]>;

type ClassName = keyof typeof ARGUMENTS;

/** The name of each class by its prototype. Some runtimes have no `Temporal`. */
const NAMES = new Map<unknown, ClassName>(
  (globalThis.Temporal ? (Object.keys(ARGUMENTS) as ClassName[]) : []).map((name) => [
    Temporal[name].prototype,
    name,
  ]),
);

/** Returns true for an instance of one of the classes of `Temporal`, but not of a subclass. */
export function isTemporal(value: object): boolean {
  return NAMES.has(Object.getPrototypeOf(value));
}

/** @param value a value for which `isTemporal` is true */
export function stringifyTemporal(value: object): string {
  const name = NAMES.get(Object.getPrototypeOf(value))!;
  const words = ARGUMENTS[name](value as never).map((word) => (typeof word === "bigint" ? `${word}n` : word));
  return `${TEMPORAL_PREFIX}${name} ${words.join(" ")}`;
}

/** @throws Error if the text is malformed, or if this runtime lacks `Temporal`, the calendar or the time zone */
export function parseTemporal(text: string): object {
  const [name = "", ...words] = text.slice(TEMPORAL_PREFIX.length).split(" ");
  if (!Object.hasOwn(ARGUMENTS, name)) throw new TypeError(`"${name}" is not a class of Temporal`);
  if (NAMES.size === 0)
    throw new TypeError(`A Temporal.${name} cannot be read, because this runtime has no Temporal.`);
  return Reflect.construct(Temporal[name as ClassName], words.map(argumentOf));
}

/** A time zone that is an offset has a colon, so no name looks like a number. */
function argumentOf(word: string): Argument {
  if (/^-?\d+n$/.test(word)) return BigInt(word.slice(0, -1));
  return Number.isNaN(Number(word)) ? word : Number(word);
}
