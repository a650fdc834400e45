import { type ReplicatedMap, replicatedMap } from "@corosync/replica";
import { afterAll, beforeAll, expect, it } from "vitest";
import { type EmbeddedCluster, openCluster } from "../src/index.ts";

let cluster: EmbeddedCluster;
let map: ReplicatedMap<number>;
beforeAll(async () => {
  cluster = await openCluster();
  map = await replicatedMap(cluster, "map");
  await map.set("kept", 1);
});
afterAll(() => cluster.close());

/** What a program without types can pass. */
const wrong = (value: unknown) => value as never;

it.each<[message: string, call: () => unknown]>([
  ["name must be a string", () => replicatedMap(cluster, wrong(undefined))],
  ['"ttlMs" is not an option', () => replicatedMap(cluster, "other", wrong({ ttlMs: 1 }))],
  ["evict must be true or false", () => replicatedMap(cluster, "other", wrong({ evict: "false" }))],
  ["storage: is undefined", () => replicatedMap(cluster, "other", wrong({ storage: undefined }))],
  ["key must be a string", () => map.get(wrong(1))],
  ["key must be a string", () => map.has(wrong(undefined))],
  ["key must be a string", () => map.set(wrong({ id: 1 }), 1)],
  ["key must be a string", () => map.delete(wrong(["kept"]))],
  ["key must be a string", () => map.compareAndSet(wrong(null), undefined, 1)],
  ['"ttl" is not an option', () => map.set("a", 1, wrong({ ttl: 5 }))],
  ["options must be an object", () => map.set("a", 1, wrong(5000))],
  ["ttlMs must be", () => map.set("a", 1, wrong({ ttlMs: "5" }))],
  // An inherited option escapes the check of options. If this one reached the log, it would stop every member.
  ["the command is malformed", () => map.set("a", 1, Object.create({ ttlMs: "5" }))],
  ["ttlMs must be", () => map.touch("kept", wrong(undefined))],
  ["lock must be", () => map.set("a", 1, wrong({ lock: null }))],
  ["must be a", () => map.increment("a", wrong("1"))],
  ["options must be an object", () => map.clear(wrong("prefix"))],
  ['"startsWith" is not an option', () => map.clear(wrong({ startsWith: "a" }))],
  ['"expected" is not an option', () => map.update(wrong({ expected: { kept: 2 }, delete: ["kept"] }))],
  ["set must be", () => map.update(wrong({ set: new Map([["a", 1]]) }))],
  ["expect must be", () => map.update(wrong({ expect: new Map([["kept", 2]]), delete: ["kept"] }))],
  ["delete must be", () => map.update(wrong({ delete: "kept" }))],
  ['"timeout" is not an option', () => map.read("a", wrong({ timeout: 5 }))],
  ['"timeout" is not an option', () => map.sync(wrong({ timeout: 5 }))],
  ["prefix must be a string", () => [...map.keys(wrong({ prefix: "a" }))]],
  ["options must be an object", () => map.changes(wrong("a"))],
  ["must be an integer", () => map.replicated.setLimit(wrong("1Gi"))],
])("refuses call %#: %s", async (message, call) => {
  await expect(async () => call()).rejects.toMatchObject({
    name: "TypeError",
    message: expect.stringContaining(message),
  });
  expect([...map]).toEqual([["kept", 1]]);
});
