import { expect, it } from "vitest";
import { DamageError } from "../../src/storage/database.ts";
import { dumpLines, encodeKey, entryBytes } from "../../src/store/entry.ts";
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

it("dumps the entries that have not expired, with the time that they have left", () => {
  const entry = { id: 1, mapId: 1, key: encodeKey("key"), revision: 1, value: Buffer.from("v"), checksum: 0 };
  const entries = [null, 10, 15].map((expiresAtMs) => ({ ...entry, expiresAtMs }));
  expect([...dumpLines(entries, 10)].map((line) => JSON.parse(line))).toEqual([
    { key: "key", value: "v", ttlMs: null },
    { key: "key", value: "v", ttlMs: 5 },
  ]);
});
