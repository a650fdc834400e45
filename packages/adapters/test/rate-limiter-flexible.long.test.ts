import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openTestCluster, type TestCluster } from "@corosync/embedded/testing";
import { waitFor } from "@corosync/lab-process";
import { RateLimiterMemory, RateLimiterRes, RateLimiterUnion } from "rate-limiter-flexible";
import { describe, it } from "vitest";
import type { RateLimiter, RateLimiterOptions } from "../src/rate-limiter-flexible.ts";
import { rateLimiter } from "./patient-adapters.ts";
import type { Three } from "./sessions.ts";

const TEN_A_MINUTE = { keyPrefix: "test", points: 10, duration: 60 };

async function open({ nodes }: TestCluster, options: Partial<RateLimiterOptions> = {}) {
  const limiters = await Promise.all(nodes.map((node) => rateLimiter(node, { ...TEN_A_MINUTE, ...options })));
  await Promise.all(limiters.map((limiter) => limiter.ready()));
  return limiters as Three<RateLimiter>;
}

describe("rateLimiter", () => {
  it("admits exactly the limit when all instances consume at once", async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    const limiters = await open(cluster);
    const outcomes = await Promise.allSettled(
      Array.from({ length: 90 }, (_, i) => limiters[i % 3]!.consume("ada")),
    );
    const admitted = outcomes.flatMap((outcome) => (outcome.status === "fulfilled" ? [outcome.value] : []));
    expect(admitted.map(({ remainingPoints }) => remainingPoints).sort()).toEqual([
      0, 1, 2, 3, 4, 5, 6, 7, 8, 9,
    ]);
    expect(admitted.filter(({ isFirstInDuration }) => isFirstInDuration)).toHaveLength(1);
    for (const outcome of outcomes)
      if (outcome.status === "rejected") expect(outcome.reason).toBeInstanceOf(RateLimiterRes);
    expect((await limiters[0].get("ada"))?.consumedPoints).toBe(90);
  });

  it("shares penalties, rewards, blocks, settings and deletions", async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    const [one, two, three] = await open(cluster);
    expect(await one.get("ada")).toBeNull();
    expect((await one.penalty("ada", 5)).consumedPoints).toBe(5);
    expect((await two.reward("ada", 2)).remainingPoints).toBe(7);
    expect((await three.get("ada"))?.msBeforeNext).toSatisfy((ms: number) => ms > 30_000 && ms <= 60_000);
    await three.block("ada", 600);
    expect((await one.consume("ada").catch((refusal) => refusal)).msBeforeNext).toBeGreaterThan(500_000);
    await two.set("ada", 9, 0);
    expect(await three.consume("ada")).toMatchObject({ remainingPoints: 0, msBeforeNext: -1 });
    expect([await one.delete("ada"), await two.delete("ada")]).toEqual([true, false]);
    expect((await three.consume("ada")).isFirstInDuration).toBe(true);
  });

  it("blocks only at blockOnConsumed, and for ever if asked", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const [limiter] = await open(cluster, { blockDuration: 600, blockOnConsumed: 12 });
    const waitMs = (points: number) =>
      limiter.consume("ada", points).catch((refusal) => refusal.msBeforeNext);
    expect(await waitMs(11)).toBeLessThanOrEqual(60_000);
    expect(await waitMs(1)).toBe(600_000);
    await limiter.block("ada", Number.POSITIVE_INFINITY);
    expect(await waitMs(1)).toBe(-1);
  });

  it("keeps numeric keys and invalid points from the insurance limiter", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const insuranceLimiter = new RateLimiterMemory(TEN_A_MINUTE);
    const [limiter] = await open(cluster, { keyPrefix: "", insuranceLimiter });
    await limiter.consume(42);
    expect((await limiter.consume("42")).consumedPoints).toBe(2);
    expect((await limiter.get(42))?.consumedPoints).toBe(2);
    expect(await limiter.delete(42)).toBe(true);
    await expect(limiter.consume(42, Number.NaN)).rejects.toThrow(TypeError);
    expect(await insuranceLimiter.get(42)).toBeNull();
  });

  it("takes points as a string of digits, and refuses other strings", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const [limiter] = await open(cluster);
    const consume = (points: unknown) => limiter.consume("ada", points as number);
    expect(await consume("2")).toMatchObject({ consumedPoints: 2, isFirstInDuration: true });
    expect(await consume("2")).toMatchObject({ consumedPoints: 4, isFirstInDuration: false });
    for (const points of ["2.0", "", "two"])
      await expect(consume(points)).rejects.toThrow("string of digits");
  });

  it("starts again after the duration, unless blockDuration is longer", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const [blocking] = await open(cluster, {
      points: 1,
      duration: 0.2,
      blockDuration: 600,
      keyPrefix: "login",
    });
    const [plain] = await open(cluster, { points: 1, duration: 0.2 });
    await expect(new RateLimiterUnion(blocking, plain).consume("ada", 2)).rejects.toHaveProperty("login");
    await waitFor(async () => expect(await plain.get("ada")).toBeNull());
    expect((await plain.consume("ada")).isFirstInDuration).toBe(true);
    await expect(blocking.consume("ada")).rejects.toBeInstanceOf(RateLimiterRes);
  });

  it("refuses a second limiter that could use the counters of the first", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const add = (options: object) => rateLimiter(cluster.nodes[0]!, { points: 10, duration: 60, ...options });
    const [unnamed, login] = [await add({}), await add({ keyPrefix: "app:login" })];
    const prefixes = ["", "app", "app:login:ip"].map((keyPrefix) => ({ keyPrefix }));
    const limits = [{ points: 11 }, { duration: 61 }].map((limit) => ({ keyPrefix: "app:login", ...limit }));
    for (const options of [{}, ...prefixes, ...limits])
      await expect(add(options)).rejects.toThrow("would share counters");
    await login.consume("ada");
    const usedBy = async (options: object) => (await (await add(options)).get("ada"))?.consumedPoints;
    expect(await usedBy({ keyPrefix: "app:login" })).toBe(1);
    expect(await usedBy({ keyPrefix: "app:login2" })).toBeUndefined();
    expect(await usedBy({ keyPrefix: "app:login", name: "other" })).toBeUndefined();
    await unnamed.close();
    expect(await usedBy({})).toBeUndefined();
  });

  it("fails without a majority, or asks the insurance limiter", async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    const [one, , three] = await open(cluster);
    const node = cluster.nodes[2]!;
    const insuranceLimiter = new RateLimiterMemory({ points: 3, duration: 60 });
    const insured = await rateLimiter(node, { ...TEN_A_MINUTE, waitMs: 300, insuranceLimiter });
    const impatient = await rateLimiter(node, { ...TEN_A_MINUTE, waitMs: 50 });
    await three.consume("ada");
    await cluster.cut(node);
    expect((await one.consume("ada")).remainingPoints).toBe(8);
    await expect(impatient.consume("bob")).rejects.toMatchObject({ name: "NotAppliedError" });
    expect((await insured.consume("cy")).remainingPoints).toBe(2);
    // Once the outage has lasted for waitMs, the answer comes before any timer.
    // biome-ignore lint/plugin: the timer is only compared with the answer
    const timer = () => new Promise((resolve) => setTimeout(resolve, 0, "timer"));
    await waitFor(async () => expect(await Promise.race([insured.get("dan"), timer()])).toBeNull());
    await cluster.heal();
    expect((await three.consume("ada")).remainingPoints).toBe(7);
    // A request that takes longer than waitMs still goes to the insurance limiter, which does not know this key.
    await waitFor(async () => expect((await insured.get("ada"))?.remainingPoints).toBe(7));
  });

  it("keeps its counters when one instance is killed, and with recover when two were", async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    const [one, two] = await open(cluster, { recover: true });
    await two.consume("ada");
    await cluster.kill(cluster.nodes[1]!);
    await expect(two.consume("ada")).rejects.toMatchObject({ code: "CS_ERR_BAD_HANDLE" });
    expect((await one.consume("ada")).consumedPoints).toBe(2);
    await cluster.kill(cluster.nodes[2]!);
    for (const node of cluster.nodes.slice(1)) await cluster.restart(node);
    const [, restarted] = await open(cluster, { recover: true });
    expect((await restarted.consume("ada")).consumedPoints).toBe(3);
  });

  it("with recover, counts with the others again after they have started anew without it", async ({
    expect,
  }) => {
    await using cluster = await openTestCluster(3);
    const [one] = await open(cluster, { recover: true });
    await one.consume("old");
    await cluster.cut(cluster.nodes[0]!);
    const others = cluster.nodes.slice(1);
    await Promise.all(others.map((node) => cluster.kill(node)));
    const [two, three] = await Promise.all(
      others.map(async (node) =>
        rateLimiter(await cluster.restart(node), { ...TEN_A_MINUTE, recover: true }),
      ),
    );
    await two!.consume("new");
    await cluster.heal();
    await waitFor(async () => {
      await Promise.all([one.ready(), two!.ready(), three!.ready()]);
    });
    const counts = [];
    for (const limiter of [one, two!, three!]) counts.push((await limiter.consume("ada")).consumedPoints);
    expect(counts).toEqual([1, 2, 3]);
  });

  it("goes on when one instance is down and another is killed and returns", async ({
    expect,
    onTestFinished,
  }) => {
    const stateDirectory = mkdtempSync(join(tmpdir(), "adapters-"));
    onTestFinished(() => rmSync(stateDirectory, { recursive: true }));
    await using cluster = await openTestCluster(3, { stateDirectory });
    await (await open(cluster))[0].consume("ada");
    for (const node of cluster.nodes.slice(1)) await cluster.kill(node);
    const restarted = await rateLimiter(await cluster.restart(cluster.nodes[1]!), TEN_A_MINUTE);
    expect((await restarted.consume("ada")).consumedPoints).toBe(2);
  });

  it("writes nothing to the state directory with storage: false", async ({ expect, onTestFinished }) => {
    const stateDirectory = mkdtempSync(join(tmpdir(), "adapters-"));
    onTestFinished(() => rmSync(stateDirectory, { recursive: true }));
    await using cluster = await openTestCluster(1, { stateDirectory });
    await (await open(cluster, { storage: false }))[0].consume("ada");
    expect(readdirSync(cluster.nodes[0]!.stateDirectory!)).toEqual([]);
  });
});
