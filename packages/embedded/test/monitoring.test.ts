import type { Health, MetricsRegistry } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { replicatedMap } from "@corosync/replica";
import type { OpenTransport } from "@corosync/totem";
import { type OpenMetricsContentType, openMetricsContentType, Registry } from "@prometheus-io/client";
import { Registry as PromClientRegistry } from "prom-client";
import { afterEach, beforeEach, describe, expect, expectTypeOf, it, onTestFinished, vi } from "vitest";
import { openCluster } from "../src/index.ts";
import { memoryRing } from "./memory-ring.ts";

const READY = { live: true, ready: true, reasons: [], services: [] };
const patiently = { timeoutMs: 20_000 };
let ring: ReturnType<typeof memoryRing>;
/** Makes node 2 stop sending to these nodes. */
let block: (nodeIds: number[]) => void;

beforeEach(() => {
  ring = memoryRing(2);
});
afterEach(() => vi.restoreAllMocks());

async function open(nodeId: number) {
  const transport: OpenTransport = async (input) => {
    const opened = await ring.options.transport(input);
    if (nodeId === 2) block = (nodeIds) => opened.block(nodeIds);
    return opened;
  };
  const settings = { tokenTimeoutMs: 5000, tokenRetransmitMs: 50, holdMs: 30 };
  return await ring.open(nodeId, { transport, settings });
}

async function openBoth() {
  const both = await Promise.all([open(1), open(2)]);
  for (const cluster of both)
    await waitFor(async () => expect(await cluster.health(patiently)).toEqual(READY));
  return both;
}

/** The first reason of a node that is alone is the lack of quorum. */
const reasonsBesidesQuorum = ({ reasons }: Health) => reasons.slice(1);

describe("health", () => {
  it("is live but not ready without quorum, and says who is absent", async () => {
    const one = await open(1);
    expect(await one.health(patiently)).toEqual({
      live: true,
      ready: false,
      reasons: ["there is no quorum; waiting for node 2"],
      services: [],
    });
  });

  it("adds the problems that the node has noticed, but only when it is not ready", async () => {
    const one = await open(1);
    await one.cmap.set("runtime.problems.secret", "str", "secret: differs");
    expect(reasonsBesidesQuorum(await one.health(patiently))).toEqual(["secret: differs"]);
    await open(2);
    await waitFor(async () => expect(await one.health(patiently)).toEqual(READY));
  });

  it("is not ready while the ring is stalled, although the node still counts as quorate", {
    tags: "slow",
  }, async () => {
    const [one] = await openBoth();
    block([1]);
    expect(await one.health({ timeoutMs: 200 })).toMatchObject({ live: true, ready: false });
    expect(await one.quorum.isQuorate()).toBe(true);
    block([]);
    expect(await one.health(patiently)).toEqual(READY);
  });

  it("is neither live nor ready when the node has stopped", async () => {
    const one = await open(1);
    vi.spyOn(process, "emitWarning").mockReturnValue();
    const lost = new Promise((resolve) => one.on("disconnected", resolve));
    await one.cfg.kill(1, "test").catch(() => undefined);
    await lost;
    expect(await one.health(patiently)).toEqual({
      live: false,
      ready: false,
      reasons: [expect.stringMatching(/^this node has stopped/)],
      services: [],
    });
  });

  it("stops being live when the node has not answered for 10 s", async () => {
    const one = await open(1);
    vi.spyOn(one.quorum, "isQuorate").mockReturnValue(new Promise(() => undefined));
    const silent = { ready: false, reasons: ["this node did not answer within 5 ms"], services: [] };
    expect(await one.health({ timeoutMs: 5 })).toEqual({ live: true, ...silent });
    const now = performance.now.bind(performance);
    vi.spyOn(performance, "now").mockImplementation(() => now() + 10_000);
    expect(await one.health({ timeoutMs: 5 })).toEqual({ live: false, ...silent });
  });

  it("is not ready from the moment that close is called", async () => {
    const [one] = await openBoth();
    const during = one.health(patiently);
    one.beforeClose(async () => void (await during));
    await one.close();
    expect(await during).toEqual({
      live: true,
      ready: false,
      reasons: ["the cluster is closing"],
      services: [],
    });
    expect(await one.health()).toEqual({
      live: false,
      ready: false,
      reasons: ["the cluster is closed"],
      services: [],
    });
  });

  it("reports the program's own checks, also those that throw or never answer", {
    tags: "slow",
  }, async () => {
    const one = await open(1);
    const remove = one.addReadinessCheck(() => "the cache is cold");
    one.addReadinessCheck(() => Promise.reject(new Error("no database")));
    expect(reasonsBesidesQuorum(await one.health(patiently))).toEqual(["the cache is cold", "no database"]);
    remove();
    one.addReadinessCheck(() => new Promise(() => undefined));
    const health = await one.health({ timeoutMs: 300 });
    expect(reasonsBesidesQuorum(health)).toEqual(["no database", "a readiness check did not answer in time"]);
  });
});

describe("registerMetrics", () => {
  it("reads the node at each scrape of the program's registry", { tags: "slow" }, async () => {
    const one = await open(1);
    const registry = new Registry();
    registry.setDefaultLabels({ app: "web" });
    one.registerMetrics(registry);
    const lines = async () => (await registry.metrics()).split("\n");
    expect(await lines()).toContain('ha_cluster_corosync_quorate{app="web"} 0');
    await open(2);
    await waitFor(async () => expect(await lines()).toContain('ha_cluster_corosync_quorate{app="web"} 1'));
    expect(await lines()).toContain("# TYPE corosync_rings_formed_total counter");
    registry.resetMetrics();
    await one.close();
    const samples = (await lines()).filter((line) => /^\w/.test(line));
    expect(samples).toEqual(['corosync_up{app="web"} 0']);
  });

  describe.each([
    ["@prometheus-io/client", () => new Registry()],
    ["prom-client", () => new PromClientRegistry()],
  ])("with a registry of %s", (_, newRegistry) => {
    it("serves the metrics", async () => {
      const registry = newRegistry();
      expectTypeOf(registry).toExtend<MetricsRegistry>();
      (await open(1)).registerMetrics(registry);
      expect(await registry.metrics()).toContain("# TYPE corosync_up gauge\ncorosync_up 1\n");
    });

    it("refuses a registry that has the metrics already", async () => {
      const one = await open(1);
      const registry = newRegistry();
      one.registerMetrics(registry);
      expect(() => one.registerMetrics(registry)).toThrow("already been registered");
    });

    it("returns a function that removes the metrics", async () => {
      const registry = newRegistry();
      const one = await open(1);
      const remove = one.registerMetrics(registry);
      remove();
      expect(registry.getMetricsAsArray()).toEqual([]);
    });
  });

  it("shows how full the store is", { tags: "slow" }, async () => {
    const cluster = await openCluster();
    onTestFinished(() => cluster.close());
    const registry = new Registry();
    cluster.registerMetrics(registry);
    const map = await replicatedMap(cluster, "m", { maxStoreBytes: 2 ** 20 });
    await map.set("key", "x".repeat(6000));
    await waitFor(async () =>
      expect(await registry.metrics()).toMatch(/^corosync_store_permanent_bytes{store="default"} 6\d{3}$/m),
    );
    expect(await registry.metrics()).toContain('corosync_store_limit_bytes{store="default"} 1048576');
  });

  it("names counters as OpenMetrics wants", async () => {
    const registry = new Registry<OpenMetricsContentType>();
    registry.setContentType(openMetricsContentType);
    const one = await open(1);
    one.registerMetrics(registry);
    expect(await registry.metrics()).toMatch(
      /^# TYPE corosync_rings_formed counter\ncorosync_rings_formed_total 1$/m,
    );
  });
});
