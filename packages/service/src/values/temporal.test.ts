import { execFileSync } from "node:child_process";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { guarded, run } from "../../test/guarded-state.ts";
import { runIn } from "../machine/transaction/determinism.ts";
import { SeededRandom } from "../machine/transaction/seeded-random.ts";
import { Transaction } from "../machine/transaction/transaction.ts";
import { digestOf } from "./digest.ts";
import { Mark } from "./guards/marks.ts";
import { VALUES } from "./serializer.ts";
import { deserialize, serialize } from "./state-slices.ts";

const {
  Duration,
  Instant,
  PlainDate,
  PlainDateTime,
  PlainMonthDay,
  PlainTime,
  PlainYearMonth,
  ZonedDateTime,
} = Temporal;
const NANOSECONDS_MAX = 86n * 10n ** 20n;
const copy = <Value>(value: Value) => deserialize(serialize(value)) as Value;

/** Shows all that a value holds. Vitest and `isDeepStrictEqual` may not tell two such values apart. */
function fieldsOf(value: object): unknown[] {
  const prototype = Object.getPrototypeOf(value);
  const fields = Object.getOwnPropertyNames(prototype).map((name) => Reflect.get(value, name));
  return [prototype, (value as Temporal.PlainDate).toString({ calendarName: "always" }), ...fields];
}

const SIMILAR = [
  new Instant(0n),
  new Instant(1n),
  new ZonedDateTime(0n, "UTC"),
  new ZonedDateTime(0n, "+00:00"),
  new ZonedDateTime(0n, "UTC", "gregory"),
  new PlainDate(2027, 1, 8),
  new PlainDate(-2027, 1, 8),
  new PlainDate(2027, 1, 8, "hebrew"),
  new PlainDateTime(2027, 1, 8),
  new PlainDateTime(2027, 1, 8, 0, 0, 0, 0, 0, 1),
  new PlainTime(1),
  new PlainYearMonth(2027, 1),
  new PlainYearMonth(2027, 1, "iso8601", 8),
  new PlainMonthDay(1, 8),
  new PlainMonthDay(1, 8, "iso8601", 2027),
  Duration.from({ milliseconds: 1500 }),
  Duration.from({ seconds: 1, milliseconds: 500 }),
  Duration.from({ nanoseconds: -1e22 }),
];

it("keeps values that their strings would not tell apart, and hashes them differently", () => {
  expect(copy(SIMILAR).map(fieldsOf)).toEqual(SIMILAR.map(fieldsOf));
  const store = (value: object) => run(guarded<object[]>([]), (list) => list.push(value)).hash;
  for (const hashOf of [store, (value: object) => digestOf(value).hash])
    expect(new Set(SIMILAR.map(hashOf)).size).toBe(SIMILAR.length);
});

it("keeps any time in any zone and calendar", async () => {
  const property = fc.property(
    fc.bigInt(-NANOSECONDS_MAX, NANOSECONDS_MAX),
    fc.constantFrom("UTC", "-09:30", "Africa/Monrovia", "Europe/Berlin", "Etc/GMT+5"),
    fc.constantFrom("iso8601", "gregory", "hebrew", "japanese", "islamic-civil"),
    (nanoseconds, zone, calendar) => {
      const time = new ZonedDateTime(nanoseconds, zone, calendar);
      const values = [time, time.toInstant(), time.toPlainDate(), time.toPlainDateTime(), time.toPlainTime()];
      expect(copy(values).map(fieldsOf)).toEqual(values.map(fieldsOf));
    },
  );
  await fc.assert(property, { seed: 1 });
});

it("has the text that journals store, which no rule of a time zone can invalidate", () => {
  expect(serialize(ZonedDateTime.from("1970-01-01T01:00:01[Europe/Berlin]"))).toBe(
    '[[0,{"value":"Temporal.ZonedDateTime 1000000000n Europe/Berlin iso8601"}]]',
  );
});

it("refuses a subclass, and a text that names no class", () => {
  expect(() => serialize(new (class Birthday extends PlainDate {})(2027, 1, 8))).toThrow("Birthday");
  expect(() => deserialize('[[0,{"value":"Temporal.Now 1"}]]')).toThrow("not a class of Temporal");
});

it("a replicated map still refuses the values, because earlier releases cannot read them", () => {
  expect(() => VALUES.stringify(new Instant(0n))).toThrow("would lose its class");
});

it("a stored value takes no properties, and does not slow down the reads of the state", () => {
  const holder = guarded({ due: new Instant(0n) });
  expect(() => run(holder, ({ due }) => Object.assign(due, { a: 1 }))).toThrow("Cannot add property");
  expect(Mark.isOnLeaf(holder.state.due)).toBe(false);
});

it("a command of an old journal fails as it did when it first ran", () => {
  const holder = guarded<object[]>([]);
  const transaction = new Transaction(holder, true);
  const world = { nowMs: 0, random: new SeededRandom("") };
  expect(() => runIn(world, () => Temporal.Now.instant())).toThrow(TypeError);
  holder.state.push(new Instant(0n));
  expect(() => transaction.prepare()).toThrow("would lose its class");
  transaction.rollBack();
});

it("a runtime without Temporal runs a service's functions, and says why it cannot read such a value", () => {
  const url = (path: string) => JSON.stringify(new URL(path, import.meta.url));
  const program = `delete globalThis.Temporal;
    const { runIn } = await import(${url("../../dist/machine/transaction/determinism.js")});
    const { deserialize, serialize } = await import(${url("../../dist/values/state-slices.js")});
    console.log(runIn({ nowMs: 7 }, () => deserialize(serialize(new Date())).getTime()));
    try { deserialize(process.argv[1]); } catch (error) { console.log(error.message); }`;
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", program, serialize(SIMILAR)]);
  expect(`${output}`).toBe("7\nA Temporal.Instant cannot be read, because this runtime has no Temporal.\n");
});
