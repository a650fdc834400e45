import nodeCrypto, {
  encapsulate,
  generateKeyPairSync,
  getRandomValues,
  randomBytes,
  randomFillSync,
  randomInt,
  randomUUID,
} from "node:crypto";
import { setInterval as importedSetInterval } from "node:timers";
import { describe, expect, it } from "vitest";
import { guardedCopyOf } from "./copy.ts";
import { runIn } from "./determinism.ts";
import { SeededRandom } from "./seeded-random.ts";

function agreed<T>(work: () => T, seed = "a"): T {
  return runIn({ nowMs: 1_000_000, random: new SeededRandom(seed) }, work);
}

describe.each<[string, () => unknown]>([
  ["Math.random", () => Math.random()],
  ["the global crypto.randomUUID", () => crypto.randomUUID()],
  ["the global crypto.getRandomValues", () => crypto.getRandomValues(new Uint32Array(4))],
  ["randomUUID", () => randomUUID()],
  ["getRandomValues", () => getRandomValues(new Uint8Array(16))],
  ["randomBytes", () => randomBytes(1000)],
  ["randomFillSync", () => randomFillSync(Buffer.alloc(32), 8, 16)],
  ["randomInt", () => randomInt(2 ** 47)],
])("%s", (_, draw) => {
  it("depends only on the seed, and differs between calls", () => {
    const twice = () => [draw(), draw()];
    const [first, second] = agreed(twice);
    expect(agreed(twice)).toEqual([first, second]);
    expect(second).not.toEqual(first);
    expect(agreed(draw, "b")).not.toEqual(first);
  });

  it("is random again in a query, and after the function", () => {
    agreed(draw);
    expect(runIn(null, draw)).not.toEqual(runIn(null, draw));
    expect(draw()).not.toEqual(draw());
  });
});

it("the values of a seed are pinned, because journals are replayed with them", () => {
  const draw = () => [Math.random(), randomUUID(), randomInt(5, 1000), randomBytes(300).toString("hex", 296)];
  expect(agreed(draw)).toMatchInlineSnapshot(`
    [
      0.24463161527256783,
      "bafc3a02-3e2e-46bb-a878-ca2cf192d426",
      167,
      "8dde2e5e",
    ]
  `);
});

it("small requests use every byte of the keystream, because journals are replayed with them", () => {
  const pieces = agreed(() => Array.from({ length: 64 }, () => randomBytes(8)));
  expect(Buffer.concat(pieces)).toEqual(agreed(() => randomBytes(512)));
});

it("random values have the form that Node documents", () => {
  agreed(() => {
    const dice = new Set(Array.from({ length: 200 }, () => randomInt(1, 7)));
    expect([...dice].sort()).toEqual([1, 2, 3, 4, 5, 6]);
    expect(randomUUID()).toMatch(/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
    expect(randomFillSync(Buffer.alloc(8), 2, 4).toString("hex")).toMatch(/^0000(?!0{8}).{8}0000$/);
    expect([...randomFillSync(new Uint32Array(4), 1, 2)].map(Boolean)).toEqual([false, true, true, false]);
    expect([...randomFillSync(new Uint32Array(3), 1)].map(Boolean)).toEqual([false, true, true]);
    expect(randomInt(3, 4)).toBe(3);
    for (const [min, max] of [
      [3, 3],
      [0.5, 3],
      [0, 2.5],
      [0, 2 ** 48],
    ] as const)
      expect(() => randomInt(min, max)).toThrow(RangeError);
  });
});

// Node 26.0 lacks this function.
it.runIf("randomUUIDv7" in nodeCrypto)(
  "randomUUIDv7 has the agreed time, and depends only on the seed",
  () => {
    const twice = () => [nodeCrypto.randomUUIDv7(), nodeCrypto.randomUUIDv7()];
    const [first, second] = agreed(twice);
    expect(first).toMatch(/^0000000f-4240-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
    expect(second).not.toBe(first);
    expect(agreed(twice)).toEqual([first, second]);
  },
);

it("randomInt does not favour small results in a large range", () => {
  const third = 2 ** 46;
  const draws = agreed(() => Array.from({ length: 3000 }, () => randomInt(3 * third)));
  // Taking the remainder of 48 random bits would give one half.
  expect(draws.filter((value) => value < third).length / draws.length).toBeCloseTo(1 / 3, 1);
});

it("Date has the agreed time, and makes ordinary dates", () => {
  const [now, date, text, given] = agreed(() => [Date.now(), new Date(), Date(), new Date(2020, 1)]);
  expect([now, date, text, given]).toStrictEqual([1e6, new Date(1e6), `${new Date(1e6)}`, new Date(2020, 1)]);
  expect(agreed(() => [date instanceof Date, date.constructor === Date, Date.UTC(1970)])).toEqual([
    true,
    true,
    0,
  ]);
});

it("Temporal.Now has the agreed time in any time zone, and the real time in a query", () => {
  const { Now } = Temporal;
  const zone = "Asia/Tokyo";
  const read = () => [
    Now.instant(),
    Now.zonedDateTimeISO(zone),
    Now.plainDateTimeISO(zone),
    Now.plainDateISO("-01:00"),
    Now.plainTimeISO(zone),
  ];
  expect(agreed(read).map(String)).toEqual([
    "1970-01-01T00:16:40Z",
    "1970-01-01T09:16:40+09:00[Asia/Tokyo]",
    "1970-01-01T09:16:40",
    "1969-12-31",
    "09:16:40",
  ]);
  expect(agreed(() => Now.zonedDateTimeISO()).timeZoneId).toBe(Now.timeZoneId());
  expect(runIn(null, () => Now.instant()).epochMilliseconds).toBeGreaterThan(1e12);
});

it("Intl formats the agreed time by default, and the real time outside the function", () => {
  const years = new Intl.DateTimeFormat("en", { year: "numeric", timeZone: "UTC" });
  const format = (date?: number) => [years.format(date), years.formatToParts(date)[0]!.value];
  expect(agreed(() => [format(), format(1e12)])).toEqual([
    ["1970", "1970"],
    ["2001", "2001"],
  ]);
  expect(format()).not.toContain("1970");
});

it.each<[string, () => unknown]>([
  ["setTimeout", () => setTimeout(() => undefined)],
  ["setInterval", () => importedSetInterval(() => undefined).unref()],
  ["setInterval", () => setInterval(() => undefined).unref()],
  ["fetch", () => fetch("data:,")],
  ["performance.now", () => performance.now()],
  ["process.hrtime", () => process.hrtime()],
  ["process.hrtime.bigint", () => process.hrtime.bigint()],
  ["process.uptime", () => process.uptime()],
  ["crypto.generateKeyPairSync", () => generateKeyPairSync("ed25519")],
])("%s throws, except in a query", (name, call) => {
  expect(() => agreed(call)).toThrow(`${name}() cannot be called here`);
  expect(() => runIn(null, call)).not.toThrow();
});

it("crypto.encapsulate throws, except in a query", () => {
  const { publicKey } = generateKeyPairSync("x25519");
  expect(() => agreed(() => encapsulate(publicKey))).toThrow("crypto.encapsulate() cannot be called here");
  expect(runIn(null, () => encapsulate(publicKey))).toHaveProperty("sharedKey");
});

it("a logger may defer its work, which then sees the real clock", async () => {
  const deferred = agreed(() => [new Promise(setImmediate), new Promise<void>(queueMicrotask)]);
  for (const turn of deferred) expect(await turn.then(Date.now)).toBeGreaterThan(1e12);
});

it("a random function refuses a callback", () => {
  expect(() => agreed(() => randomBytes(4, () => undefined))).toThrow("must be synchronous");
  expect(() => agreed(() => randomInt(4, () => undefined))).toThrow("must be synchronous");
});

it("the application gets its own globals back, even after an exception", () => {
  const globals = () => [
    Date,
    Math.random,
    setTimeout,
    structuredClone,
    performance.now,
    Date.prototype.constructor,
  ];
  const before = globals();
  expect(() => agreed(() => setTimeout(() => undefined))).toThrow();
  for (const [index, value] of globals().entries()) expect(value).toBe(before[index]);
});

it("structuredClone copies a part of the state", () => {
  const plain = { list: [{ at: new Date(1) }], map: new Map([[1, { a: 1 }]]) };
  expect(agreed(() => structuredClone(guardedCopyOf(plain)))).toStrictEqual(plain);
});
