// @module-tag slow
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import type { Cluster } from "@corosync/client";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type ReplicatedMap, replicatedMap, TooLargeError } from "../src/index.ts";
import { InProcessDaemons } from "./in-process-daemons.ts";

/** Format 1 has no checksum, so a test can write its lines by hand. */
const [DUMP_START, DUMP_END] = ['{"format":1}', '{"end":true}'];

const daemons = new InProcessDaemons(1);
let cluster: Cluster;
beforeAll(async () => {
  ({ cluster } = await daemons.start(1));
  await replicatedMap(cluster, "keeps the store open", { storage: false, maxStoreBytes: 8 * 2 ** 20 });
});
afterAll(() => daemons.stop());

const open = (name: string) => replicatedMap<unknown>(cluster, name);
const fileOf = async (map: ReplicatedMap<unknown>) =>
  Buffer.from((await Array.fromAsync(map.dump(), (line) => `${line}\n`)).join(""));
const line = (key: string, value: string) => JSON.stringify({ key, value });

function nest(levels: number, wrap: (inner: unknown) => unknown): unknown {
  let value: unknown = "leaf";
  for (let level = 0; level < levels; level++) value = wrap(value);
  return value;
}

const unit = fc.constantFrom(..."a\0\n\r\"'\\\u0085\u2028\u2029\ufeff\ufffd\uffffé😀", "\ud800", "\udc00");
const text = fc.oneof(
  fc.string({ unit, maxLength: 3 }),
  fc.constantFrom("__proto__", "constructor", DUMP_END),
);
const value = fc
  .anything({
    key: text,
    values: [
      text,
      fc.double(),
      fc.boolean(),
      fc.constantFrom(-0, null, undefined),
      fc.uint8Array().map(Buffer.from),
    ],
    withBigInt: true,
    withDate: true,
    withMap: true,
    withSet: true,
    withTypedArray: true,
    withSparseArray: true,
    withNullPrototype: true,
  })
  .filter((each) => each !== undefined);
const ttlMs = fc.option(
  fc.oneof(fc.double({ min: 1e7, max: Number.MAX_VALUE, noNaN: true }), fc.constant(2 ** 63)),
);

it("reads, dumps and restores whatever a map accepts, and keeps different names and keys apart", async () => {
  const names = fc.uniqueArray(text, { minLength: 2, maxLength: 2 });
  const entries = fc.uniqueArray(fc.tuple(text, value, ttlMs), { selector: ([key]) => key });
  await fc.assert(
    fc.asyncProperty(names, entries, async ([one, other], entries) => {
      const [map, copy] = await Promise.all([open(one!), open(other!)]);
      await Promise.all(entries.map(([key, value, ttlMs]) => map.set(key, value, { ttlMs })));
      const expected = entries
        .map(([key, value]) => [key, value])
        .sort(([a], [b]) => (`${a}` < `${b}` ? -1 : 1));
      expect([...map]).toEqual(expected);
      expect(copy.size).toBe(0);
      const file = await fileOf(map);
      // A program may read a dump with readline.
      const lines = await Array.fromAsync(createInterface({ input: Readable.from([file]) }));
      expect(lines).toHaveLength(entries.length + 2);
      expect(await copy.restore([file])).toBe(entries.length);
      expect([...copy]).toEqual(expected);
      for (const [key, , ttlMs] of entries) {
        const [before, after] = [map, copy].map((each) => each.getEntry(key)!.expiresAtMs);
        if (ttlMs === null) expect(after).toBeNull();
        else expect(after! / before!).toBeCloseTo(1, 6);
      }
      await Promise.all([map.drop(), copy.drop()]);
    }),
    { numRuns: 40 },
  );
});

it.each<[string, number, (inner: unknown) => unknown]>([
  ["objects", 1000, (inner) => ({ inner })],
  ["arrays", 1000, (inner) => [inner]],
  ["keys of maps", 1000, (inner) => new Map([[inner, 1]])],
  ["values of maps", 1000, (inner) => new Map([[1, inner]])],
  ["sets", 1000, (inner) => new Set([inner])],
  ["objects with the key __proto__", 333, (inner) => ({ ["__proto__"]: inner })],
])("restores %s that are nested %i levels deep, and refuses one more level", async (name, levels, wrap) => {
  await using map = await open(name);
  await map.set("key", nest(levels, wrap));
  const deeper = nest(levels + 1, wrap);
  await expect(map.set("key", deeper)).rejects.toThrow("nested more than 1000 levels deep");
  await expect(map.update({ set: { key: deeper } })).rejects.toThrow("nested more than 1000 levels deep");
  expect(await map.restore([await fileOf(map)])).toBe(1);
  expect(await map.compareAndSet("key", nest(levels, wrap), 1)).toBe(true);
});

it("restores, reads and dumps a deeper value that an earlier release has accepted", async () => {
  await using map = await open("deep");
  const items = Array.from({ length: 20_000 }, (_, i) => ({ inner: i + 1 }));
  const stored = JSON.stringify([...items, "leaf"]);
  await map.restore([DUMP_START, line("key", stored), DUMP_END]);
  expect(Object.keys(map.get("key")!)).toEqual(["inner"]);
  expect(JSON.parse([...map.dumpLocal()][1]!).value).toBe(stored);
  await map.drop();
});

it("restores the largest value with a longer time to live, also into a map with a longer name", async () => {
  const [map, copy] = await Promise.all([open("m"), open("m".repeat(200))]);
  const { maxWriteBytes } = map.replicated.usage;
  let length = maxWriteBytes;
  const isRefused = (error: unknown) => error instanceof TooLargeError || Promise.reject(error);
  while ((await map.set("key", "\0".repeat(length)).catch(isRefused)) === true) length--;
  expect(length).toBeGreaterThan(maxWriteBytes - 128);
  await map.touch("key", Number.MAX_VALUE);
  const file = await fileOf(map);
  // Earlier releases restore an entry with a plain set, which must fit as well.
  const head = JSON.stringify(["map:m", ["set", ["key", Number.MAX_VALUE]]]);
  expect(head.length + `'`.length + length).toBeLessThanOrEqual(maxWriteBytes);
  await copy.restore([file]);
  expect(copy.get("key")).toHaveLength(length);
  await Promise.all([map.drop(), copy.drop()]);
});

it("writes nothing of a large dump unless all of it can be restored", async () => {
  await using map = await open("large");
  const lines = Array.from({ length: 30 }, (_, i) => line(`${i}`, `'${i}\u2028`.padEnd(100_000)));
  const restore = (...tail: string[]) => map.restore([DUMP_START, ...lines, ...tail].values());
  await expect(restore()).rejects.toThrow("incomplete: it ends at line 31");
  await expect(restore("{", DUMP_END)).rejects.toThrow("Line 32 of the dump is not valid");
  await expect(restore(line("a", "'".padEnd(2 ** 20)), DUMP_END)).rejects.toThrow(
    /line 32 .* limit for one write/,
  );
  await map.sync();
  expect(map.size).toBe(0);
  expect(await restore(DUMP_END)).toBe(30);
  expect([...map].map(([key, value]) => `${value}`.trim() === key)).toEqual(Array(30).fill(true));
  await map.drop();
});

it("refuses the name of a store that would be confused with another", async () => {
  await expect(replicatedMap(cluster, "m", { store: "\ud800" })).rejects.toThrow("without lone surrogates");
});
