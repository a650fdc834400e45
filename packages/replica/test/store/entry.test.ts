import * as fc from "fast-check";
import { expect, it } from "vitest";
import { DamageError } from "../../src/storage/database.ts";
import { dumpLines, encodeKey, entryBytes, SLICE_ENTRIES } from "../../src/store/entry.ts";
import { stateWith } from "./test-state.ts";

// A release that counted otherwise would refuse and evict other entries than the rest of its cluster.
it.each([
  { keyBytes: 10, valueBytes: 64, bytes: 176 },
  { keyBytes: 218, valueBytes: 0, bytes: 680 },
  { keyBytes: 219, valueBytes: 0, bytes: 1535 },
  { keyBytes: 1238, valueBytes: 0, bytes: 2728 },
  { keyBytes: 0, valueBytes: 957, bytes: 1072 },
  { keyBytes: 0, valueBytes: 958, bytes: 1186 },
  { keyBytes: 0, valueBytes: 1977, bytes: 2096 },
  { keyBytes: 10, valueBytes: 1_000_000, bytes: 1_004_094 },
])("counts an entry as format 2 does: %j", ({ keyBytes, valueBytes, bytes }) => {
  expect(entryBytes(Buffer.alloc(keyBytes), Buffer.alloc(valueBytes))).toBe(bytes);
});

it("finds the same entries in one search as one by one, up to the entry that reaches the size", async () => {
  const ttl = fc.option(fc.double({ min: 1, max: 1e13, noNaN: true }));
  const text = fc.oneof(fc.string({ unit: "binary" }), fc.constantFrom("", "\0", "x".repeat(3000)));
  const writes = fc.array(fc.tuple(text, text, ttl), { maxLength: 100, size: "max" });
  const property = fc.property(writes, fc.integer({ min: 1, max: 60_000 }), (entries, maxBytes) => {
    const { state, set } = stateWith();
    for (const entry of entries) set("m", ...entry);
    const expected = [];
    for (let bytes = 0; bytes < maxBytes;) {
      const entry = state.tables.find("id > ? ORDER BY id", expected.at(-1)?.id ?? 0);
      if (entry === undefined) break;
      expected.push(entry);
      bytes += entry.key.length + entry.value.length;
    }
    expect(JSON.stringify(state.tables.findAll(maxBytes, "id > ? ORDER BY id", 0))).toBe(
      JSON.stringify(expected),
    );
  });
  await fc.assert(property, { numRuns: 20 });
});

it("finds no more than a slice of entries in one search", () => {
  const { state, set } = stateWith();
  for (let i = 0; i <= SLICE_ENTRIES; i++) set("m", `${i}`);
  expect(state.tables.findAll(2 ** 20, "map = ? ORDER BY key", 1)).toHaveLength(SLICE_ENTRIES);
});

it.each(["value = x'77'", "value = x''", "value = NULL", "key = x'00'"])(
  "finds damage in a search: %s",
  (damage) => {
    const { state, set, database } = stateWith();
    set("m", "k");
    database.write(`UPDATE entries SET ${damage}`);
    expect(() => state.tables.findAll(1000, "id > ? ORDER BY id", 0)).toThrow(DamageError);
  },
);

it("refuses a row whose value has changed", () => {
  const { database, set, keysOf } = stateWith();
  set("m", "key");
  database.write("UPDATE entries SET value = ?", Buffer.from("other"));
  expect(() => keysOf("m")).toThrow(DamageError);
});

it("finds the keys with a prefix, and steps over one that is too new to be cleared", () => {
  const { run, set, keysOf } = stateWith();
  for (const key of ["a", "ac", "b", "ab"]) set("m", key);
  run("m", ["clear", ["a", ["a", 3]]]);
  expect(keysOf("m")).toEqual(["b", "ab"]);
});

it("dumps the entries that have not expired, with their expiry times", () => {
  const entry = { id: 1, mapId: 1, key: encodeKey("key"), revision: 1, value: Buffer.from("v"), checksum: 0 };
  const entries = [null, 10, 15].map((expiresAtMs) => ({ ...entry, expiresAtMs }));
  expect([...dumpLines(entries, 10)].map((line) => JSON.parse(line))).toEqual([
    { key: "key", value: "v", expiresAtMs: null },
    { key: "key", value: "v", expiresAtMs: 15 },
  ]);
});
