import { openTestCluster } from "@corosync/embedded/testing";
import { replicatedMap, StoreFullError } from "@corosync/replica";
import { RateLimiterMemory, RateLimiterRes } from "rate-limiter-flexible";
import { describe, it } from "vitest";
import type { RateLimiter } from "../src/rate-limiter-flexible.ts";
import { keyvStore, rateLimiter } from "./patient-adapters.ts";
import { fill } from "./sessions.ts";

const STORE_BYTES = 2 ** 20;
const ONE_A_DAY = { keyPrefix: "login", points: 1, duration: 86_400, maxStoreBytes: STORE_BYTES };
const COUNTERS = "rate-limiter-flexible:default";

const attempt = (limiter: RateLimiter, key: string) =>
  limiter.consume(key).then(
    () => "allowed",
    (refusal) => (refusal instanceof RateLimiterRes ? "blocked" : refusal.name),
  );

const flood = (limiter: RateLimiter, count: number, keyOf: (index: number) => string) =>
  Promise.all(Array.from({ length: count }, (_, index) => attempt(limiter, keyOf(index))));

describe("the counters of rate limiters", () => {
  it("take less than a quarter of the store, whatever their keys and names, and none is lost", async ({
    expect,
  }) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    const limiter = await rateLimiter(node, ONE_A_DAY);
    await limiter.consume("ada");
    const outcomes = [
      ...(await flood(limiter, 200, (i) => `${i}`.padStart(20_000))),
      ...(await flood(await rateLimiter(node, { ...ONE_A_DAY, name: "api" }), 600, (i) => `${i}`.padEnd(58))),
    ];
    expect(outcomes.filter((outcome) => outcome === "allowed")).toHaveLength(511);
    expect(await attempt(limiter, "ada")).toBe("blocked");
    expect(await attempt(limiter, "7".padStart(20_000))).toBe("blocked");
    await expect(limiter.block("bob", 60)).rejects.toThrow(/limit of 512 counters.*maxCounters/);

    const filler = await fill(node);
    const valueBytes = filler.entries().reduce((sum, [, value]) => sum + value.length, 0);
    expect(valueBytes).toBeGreaterThan(0.7 * STORE_BYTES);
  });

  it("stay below twice maxCounters when all instances add keys at once", async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    const limiters = await Promise.all(
      cluster.nodes.map((node) => rateLimiter(node, { ...ONE_A_DAY, maxCounters: 30 })),
    );
    await Promise.all(limiters.map((limiter) => limiter.ready()));
    await limiters[0]!.consume("ada");
    const outcomes = await Promise.all(
      limiters.map((limiter, at) => flood(limiter, 100, (i) => `${at} ${i}`)),
    );
    const allowed = outcomes.flat().filter((outcome) => outcome === "allowed").length;
    expect(allowed).toSatisfy((count: number) => count >= 10 && count < 59);
    for (const limiter of limiters) expect(await attempt(limiter, "ada")).toBe("blocked");
  });

  it("make room for a new key when one is deleted", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const limiter = await rateLimiter(cluster.nodes[0]!, { ...ONE_A_DAY, maxCounters: 1 });
    const long = "ada".repeat(100);
    expect(await flood(limiter, 3, (i) => (i < 2 ? long : "bob"))).toEqual([
      "allowed",
      "blocked",
      "StoreFullError",
    ]);
    expect((await limiter.get(long))?.consumedPoints).toBe(2);
    expect(await limiter.delete(long)).toBe(true);
    expect(await attempt(limiter, "bob")).toBe("allowed");
  });

  it("outlast a cache, also in a map that was created as a cache", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    const earlier = await replicatedMap(node, COUNTERS, { evict: true, maxStoreBytes: STORE_BYTES });
    const long = "bob".repeat(100);
    await earlier.update({ set: { "login:ada": 2, [`login:${long}`]: 2 }, ttlMs: 600_000 });
    const limiter = await rateLimiter(node, ONE_A_DAY);
    await limiter.ready();
    const cache = await keyvStore(node);
    for (let i = 0; i < 15; i++) await cache.set(`${i}`, "x".repeat(100_000));
    expect(await attempt(limiter, "cy")).toBe("allowed");
    await fill(node);
    for (const key of ["ada", long, "cy"]) expect(await attempt(limiter, key)).toBe("blocked");
  });

  it("let no request pass in a full store, even with an insurance limiter", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    const insuranceLimiter = new RateLimiterMemory({ points: 10, duration: 60 });
    const limiter = await rateLimiter(node, { ...ONE_A_DAY, insuranceLimiter });
    // With one of these lengths, another digit makes the counter take more room.
    const keys = Array.from({ length: 58 }, (_, i) => "x".repeat(i + 1));
    await Promise.all(keys.map((key) => limiter.set(key, 9, 600)));
    await fill(node);
    const outcomes = await Promise.all(keys.map((key) => limiter.consume(key, 1e12).catch((no) => no)));
    for (const outcome of outcomes) expect(outcome).toBeInstanceOf(RateLimiterRes);
    expect(outcomes.map(({ consumedPoints }) => consumedPoints)).toContain(9);
    await expect(limiter.consume("bob")).rejects.toThrow(StoreFullError);
    await expect(limiter.penalty("bob")).rejects.toThrow(StoreFullError);
    expect(await insuranceLimiter.get(keys.at(-1)!)).toBeNull();
  });

  it("give way to other data with evict: true", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    const limiter = await rateLimiter(node, { ...ONE_A_DAY, evict: true, maxCounters: 1 });
    expect(await flood(limiter, 2, String)).toEqual(["allowed", "allowed"]);
    await fill(node);
    expect(await limiter.get("0")).toBeNull();
  });
});
