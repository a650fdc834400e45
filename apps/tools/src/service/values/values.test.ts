import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { DEPTH_MAX, parseValue } from "./parse-value.ts";
import { valueLine, writeValue } from "./write-value.ts";

const json = (value: unknown) => [...writeValue(value, "json")].join("");
const text = (value: unknown) => [...writeValue(value, "text")].join("");

const anyValue = fc.anything({
  key: fc.oneof(fc.constantFrom("$type", "value", "id", "__proto__"), fc.string({ unit: "binary" })),
  stringUnit: "binary",
  withBigInt: true,
  withDate: true,
  withMap: true,
  withSet: true,
  withSparseArray: true,
  withTypedArray: true,
  maxDepth: 3,
});

describe("the JSON form of a value", () => {
  it("is one line without control characters, and is read back as the same value", async () => {
    const property = fc.property(anyValue, (value) => {
      expect(json(value)).toMatch(/^[^\p{Cc}\p{Bidi_Control}]+\n$/u);
      expect(text(value)).not.toMatch(/[^\P{Cc}\n]/u);
      expect(json(parseValue(json(value)))).toBe(json(value));
      expect(parseValue(json(value))).toEqual(value);
    });
    await fc.assert(property, { seed: 1, numRuns: 300 });
  });

  it("is what the manual page shows", () => {
    const page = readFileSync(new URL("../../../man/corosync-service.8.md", import.meta.url), "utf8");
    const examples = page.match(/(?<=^ {4})\{"\$type".*\n/gm)!;
    expect(examples.map((example) => json(parseValue(example)))).toEqual(examples);
    expect(examples.map((example) => valueLine(parseValue(example)))).toEqual([
      "undefined",
      "12345678901234567890n",
      "NaN",
      "2027-01-08T12:00:00.000Z",
      'Map { "a" => 1, "b" => 2 }',
      'Set { "a", "b" }',
      "Buffer <68656c6c6f>",
      "/^a+$/i",
      'URL "https://example.com/"',
      'Temporal.ZonedDateTime "2027-01-08T13:00:00+01:00[Europe/Berlin]"',
      'Array { length: 3, "2": "c" }',
      '{ $type: "mine" }',
      "<*1> { self: <ref *1> }",
    ]);
  });

  it.each([
    ["Instant", "2027-01-08T12:00:00.000000001Z"],
    ["PlainDate", "2027-01-08[u-ca=hebrew]"],
    ["PlainTime", "12:00:00"],
    ["PlainDateTime", "2027-01-08T12:00:00"],
    ["PlainYearMonth", "2027-01"],
    ["PlainMonthDay", "01-08"],
    ["Duration", "-P1DT90M"],
  ])("has the string of a Temporal.%s", (name, value) => {
    const form = `${JSON.stringify({ $type: `Temporal.${name}`, value })}\n`;
    expect(json(parseValue(form))).toBe(form);
    expect(valueLine([parseValue(form)])).toBe(`[ Temporal.${name} "${value}" ]`);
  });

  it("repeats a shared object, unless the output would grow exponentially", () => {
    const shared = { a: 1 };
    expect(json([shared, shared])).toBe('[{"a":1},{"a":1}]\n');
    let doubled: unknown[] = [];
    for (let level = 0; level < 60; level++) doubled = [doubled, doubled];
    expect(json(doubled).length).toBeLessThan(5000);
    const [left, right] = parseValue(json(doubled)) as unknown[];
    expect(left).toBe(right);
  });

  it("keeps a cycle through a map, a set and an array", () => {
    const map = new Map();
    map.set(map, new Set([[map]]));
    expect(valueLine(parseValue(json(map)))).toBe("<*1> Map { <ref *1> => Set { [ <ref *1> ] } }");
  });

  it.each([
    ["9007199254740993", "would become 9007199254740992"],
    ["1e999", "would become Infinity"],
    ['{"$type":"map","value":[]}', "must be one of undefined, Map"],
    ['{"$type":"Map","value":[[1]]}', "pairs"],
    ['{"$type":"Set","value":[],"more":1}', 'no field "more"'],
    ['{"$type":"Date","value":"2027-01-08 12:00"}', "needs a time and a time zone"],
    ['{"$type":"Date","value":"2027-02-30T00:00Z"}', "of a Date is invalid"],
    ['{"$type":"Temporal.PlainDate","value":"2027-02-30"}', "of a Temporal.PlainDate is invalid"],
    ['{"$type":"BigInt","value":""}', "decimal integer"],
    ['{"$type":"BigInt","value":7}', "needs a string"],
    ['{"$type":"Buffer","value":"no base64!"}', "of a Buffer is invalid"],
    ['{"$type":"Ref","id":1}', "an earlier"],
  ])("refuses %s", (input, reason) => {
    expect(() => parseValue(input)).toThrow(reason);
  });

  it("is read up to a limit of depth", () => {
    const nested = (depth: number) => `${"[".repeat(depth)}${"]".repeat(depth)}\n`;
    expect(json(parseValue(nested(DEPTH_MAX)))).toBe(nested(DEPTH_MAX));
    for (const depth of [DEPTH_MAX + 1, 100_000])
      expect(() => parseValue(nested(depth))).toThrow("levels deep");
  });
});

it("the readable form is indented, with short containers in one line", () => {
  expect(text({ jobs: new Map([[7, { title: "a\n\u009b", tags: [] }]]), "a b": [1, -0] })).toBe(`{
  jobs: Map {
    7 => {
      title: "a\\n\\u009b",
      tags: []
    }
  },
  "a b": [ 1, -0 ]
}
`);
});

it.each(["json", "text"] as const)("a deep value is written as %s in chunks, in linear space", (style) => {
  let list = {};
  for (let depth = 0; depth < 50_000; depth++) list = { next: list };
  const lengths = [...writeValue(list, style)].map((chunk) => chunk.length);
  expect(Math.max(...lengths)).toBeLessThan(70_000);
  expect(lengths.length).toBeLessThan(10);
});
