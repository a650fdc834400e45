/** Tests the store's limits on disk space, memory and waiting. Tests that need their own volume are in tools/lab. */

import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { service as lockService } from "@corosync/lock";
import {
  LockLostError,
  NotAppliedError,
  OutcomeUnknownError,
  type ReplicatedMap,
  replicatedMap,
  TooLargeError,
} from "@corosync/replica";
import { afterEach, assert, expect, it, vi } from "vitest";
import type { EmbeddedCluster } from "../src/index.ts";
import { openTestCluster } from "../src/testing.ts";
import { Instances } from "./instances.ts";

const MIB = 2 ** 20;
const LARGE = "x".repeat(100_000);
const PATIENTLY = { timeoutMs: 30_000 };

afterEach(() => vi.restoreAllMocks());

const range = (count: number) => Array.from({ length: count }, (_, i) => i);

/** Opens the map on all nodes. The result has a first element, because there is always a node. */
async function openAll(nodes: readonly EmbeddedCluster[]) {
  const [first, ...others] = await Promise.all(nodes.map((node) => replicatedMap<string>(node, "map")));
  assert(first);
  return [first, ...others] as const;
}

async function fill(map: ReplicatedMap<string>, prefix: string, count: number, value: string): Promise<void> {
  const step = Math.min(1000, Math.floor(400_000 / value.length));
  for (let first = 0; first < count; first += step) {
    const batchSize = Math.min(step, count - first);
    const keys = range(batchSize).map((i) => `${prefix}${first + i}`);
    await map.update({ set: Object.fromEntries(keys.map((key) => [key, value])) });
  }
}

function largestFileIn(directory: string) {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  const files = names.flatMap((name) => statSync(join(directory, name), { throwIfNoEntry: false }) ?? []);
  const [largest] = files.sort((a, b) => b.size - a.size);
  return largest ?? expect.unreachable(`${directory} is empty`);
}

it("refuses a write that is too large before it reaches any disk, and names the limit", async () => {
  await using instances = new Instances(3);
  const [one, two] = await openAll(await instances.startAll({ maxStoreBytes: 8 * MIB }));
  assert(two);
  const error = await one.set("upload", "x".repeat(26e6)).catch((reason) => reason);
  expect(largestFileIn(instances.directory).size).toBeLessThan(8 * MIB);
  expect(error).toBeInstanceOf(TooLargeError);
  expect(error.message).toMatch(/1(\.0)? MiB|1048576/);
  await two.set("session", "ada");
  expect([...two.keys()]).toEqual(["session"]);
});

it("keeps its limit and its caches when an instance with a lower limit joins or restarts", async () => {
  vi.spyOn(process, "emitWarning").mockReturnValue();
  await using instances = new Instances(3);
  const [sessions] = await openAll(await instances.startAll({ maxStoreBytes: 64 * MIB }));
  const cache = await replicatedMap<string>(instances.nodes[0]!, "cache", { evict: true });
  for (const map of [sessions, cache]) await fill(map, "", 20, LARGE);
  for (const at of [3, 2]) {
    await replicatedMap(await instances.start(at, { maxStoreBytes: MIB }), "map");
    await sessions.set(`login ${at}`, "ada");
    expect(cache.size).toBe(20);
    expect(cache.replicated.usage.limitBytes).toEqual(64 * MIB);
  }
  await cache.replicated.setLimit(3 * MIB);
  await waitFor(() => expect(cache.size).toBeLessThan(12));
  const again = await replicatedMap(await instances.start(1, { maxStoreBytes: 64 * MIB }), "map");
  await waitFor(() => {
    expect(again.size).toBe(22);
    expect(again.replicated.usage.limitBytes).toEqual(3 * MIB);
  });
});

it("answers health checks and renews leases during a burst, and completes all of it", async () => {
  await using instances = new Instances(3);
  const nodes = await instances.startAll();
  const [one] = await openAll(nodes);
  let written = 0;
  const write = async (i: number) => {
    await one.set(`${i}`, LARGE);
    written++;
  };
  const burst = Promise.all(range(500).map(write));
  await waitFor(() => written > 0);
  expect((await nodes[0]!.health(PATIENTLY)).ready).toBe(true);
  expect(written).toBeLessThan(250);
  // The locks are taken only now, because issuing the burst blocks this thread, in which their holders run.
  const locks = await Promise.all(nodes.map((node, at) => node.service(lockService).acquire(`${at}`)));
  await burst;
  expect(locks.map(({ held }) => held)).toEqual([true, true, true]);
});

it("never applies the part of an aborted burst that it has not sent", async () => {
  await using instances = new Instances(3);
  const [one] = await openAll(await instances.startAll());
  const aborter = new AbortController();
  const { signal } = aborter;
  const writeThenAbort = (i: number) => one.set(`${i}`, LARGE, { signal }).then(() => aborter.abort());
  const writes = range(500).map(writeThenAbort);
  const errors = await Promise.all(writes.map((write) => write.catch((error) => error)));
  const unsent = range(500).filter((i) => errors[i] === signal.reason);
  const unknown = errors.filter((error) => error?.code === "CS_ERR_LIBRARY");
  expect(unknown.length).toBeLessThan(100);
  for (const error of unknown) expect(error).toBeInstanceOf(OutcomeUnknownError);
  expect(unsent.length).toBeGreaterThan(300);
  await one.set("last", "");
  expect(unsent.filter((i) => one.has(`${i}`))).toEqual([]);
});

it("lets only so many writes wait for a majority", async () => {
  await using cluster = await openTestCluster(3);
  const [one] = await openAll(cluster.nodes);
  await cluster.cut(cluster.nodes[0]!);
  const errors: unknown[] = [];
  for (const i of range(1000)) one.set(`${i}`, LARGE).catch((error) => errors.push(error));
  await waitFor(() => expect(errors.length).toBeGreaterThan(250));
  expect(errors[0]).toBeInstanceOf(NotAppliedError);
});

it("uses the room of deleted entries again, without rewriting the rest", async () => {
  await using instances = new Instances(1);
  const [map] = await openAll(await instances.startAll({ maxStoreBytes: 32 * MIB }));
  await fill(map, "kept", 80, LARGE);
  await fill(map, "old", 160, LARGE);
  const before = largestFileIn(instances.directory);
  for (const _round of range(4)) {
    expect(await map.clear({ prefix: "old" })).toBe(160);
    await fill(map, "old", 160, LARGE);
    const after = largestFileIn(instances.directory);
    expect(after.ino).toEqual(before.ino);
    expect(after.birthtimeMs).toEqual(before.birthtimeMs);
    expect(after.size).toBeLessThan(2 * 32 * MIB);
  }
});

it("takes other writes during a large clear, which a watcher of other keys does not notice", async () => {
  await using instances = new Instances(1);
  const [map] = await openAll(await instances.startAll());
  await fill(map, "session ", 20_000, "x".repeat(2000));
  const changes = map.changes({ prefix: "config" });
  const clearing = map.clear({ prefix: "session " });
  await map.set("config", "during");
  expect(map.size).toBeGreaterThan(1);
  expect(await clearing).toBe(20_000);
  await map.set("config", "after");
  for (const value of ["during", "after"]) expect((await changes.next()).value).toMatchObject({ value });
});

it("reads no values to list keys", async () => {
  await using instances = new Instances(1);
  const [map] = await openAll(await instances.startAll());
  await fill(map, "", 400, LARGE);
  const usedBytes = () => process.memoryUsage().heapUsed + process.memoryUsage().external;
  const growths = range(3).map(() => {
    const before = usedBytes();
    expect(map.keys().next().value).toBe("0");
    return usedBytes() - before;
  });
  expect(Math.max(...growths)).toBeLessThan(4 * MIB);
});

it("does not let a touch bring back a key that was read as expired", async () => {
  await using instances = new Instances(3);
  const [one, two] = await openAll(await instances.startAll());
  assert(two);
  const revived: string[] = [];
  let mixedRounds = 0;
  let spacingMs = 1;
  while (mixedRounds < 5) {
    // These expire one after the other, so some do while the touches are under way.
    const keys = range(1000).map((i) => `${mixedRounds}.${i}`);
    await Promise.all(keys.map((key, i) => one.set(key, "", { ttlMs: i * spacingMs })));
    // biome-ignore lint/plugin: entries expire by the clock of the store's thread
    await sleep(30);
    const touching = Promise.all(keys.map((key) => one.touch(key, 3_600_000)));
    const values = await Promise.all(keys.map((key) => two.read(key)));
    await touching;
    revived.push(...keys.filter((key, i) => values[i] === undefined && one.has(key)));
    // On a slow machine, all of them may have expired before the first touch.
    if (!values.includes("")) spacingMs *= 2;
    else if (values.includes(undefined)) mixedRounds++;
  }
  expect(revived).toEqual([]);
});

it("refuses the write of a lock's former holder once its successor has written", async () => {
  await using cluster = await openTestCluster(3);
  const [one, two] = await openAll(cluster.nodes);
  assert(two);
  const former = await cluster.nodes[0]!.service(lockService).acquire("account");
  // The lock as its holder saw it before a pause.
  const stale = { ...former };
  await one.set("balance", "0", { lock: former });
  await former.release();
  await using lock = await cluster.nodes[1]!.service(lockService).acquire("account");
  await two.set("balance", "10", { lock });
  const errors = await Promise.all(
    [stale, former].map((old) => one.set("balance", "1", { lock: old }).catch((error) => error)),
  );
  expect(await two.read("balance")).toBe("10");
  for (const error of errors) expect(error).toBeInstanceOf(LockLostError);
});
