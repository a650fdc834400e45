import { once } from "node:events";
import { type AddressInfo, createConnection, type Socket } from "node:net";
import { connect } from "@corosync/client";
import { createCmapEngine } from "@corosync/cmap";
import { count, ScheduleMisses, StatisticsMap } from "@corosync/cmap/internal";
import { createQuorumEngine } from "@corosync/quorum";
import { describe, expect, it, onTestFinished } from "vitest";
import { createExporter } from "../src/exporter/corosync-exporter.ts";
import { cfgEngine, SingleNode } from "./single-node.ts";

const startNode = (statistics = new StatisticsMap()) =>
  SingleNode.start({
    services: [cfgEngine(), createCmapEngine({ statistics }), createQuorumEngine()],
  });

/** Starts an exporter. Returns a function that scrapes a metric without labels, and gives null if it is absent. */
async function metricReader({ socketDirectory }: SingleNode, name: string) {
  const server = createExporter({
    connect: (signal) => connect({ socketDirectory, services: ["cmap"], signal }),
    log: () => undefined,
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  return async () => {
    const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/metrics`);
    const match = new RegExp(`^${name} (.*)`, "m").exec(await response.text());
    return match === null ? null : Number(match[1]);
  };
}

describe("corosync-exporter", () => {
  it("keeps 256 connections, and closes the oldest for a new one", async () => {
    const server = createExporter({ connect: () => Promise.reject(), log: () => undefined });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    const { port } = server.address() as AddressInfo;
    const idle: Socket[] = [];
    while (idle.length < 256) {
      createConnection(port, "127.0.0.1").resume();
      idle.push((await once(server, "connection"))[0]);
    }
    expect((await fetch(`http://127.0.0.1:${port}/`)).status).toBe(200);
    expect(idle.flatMap(({ destroyed }, i) => (destroyed ? i : []))).toEqual([0]);
  });

  it("has the age of the latest pause, once there has been one", async () => {
    const statistics = new StatisticsMap();
    const pauses = new ScheduleMisses(statistics);
    await using node = await startNode(statistics);
    const age = await metricReader(node, "corosync_last_pause_age_seconds");
    expect(await age()).toBeNull();
    const pausedMs = Date.now() - 60_000;
    pauses.add(0, 3000);
    pauses.add(pausedMs, 3000);
    expect(await age()).toBeGreaterThanOrEqual(60);
    expect(await age()).toBeLessThanOrEqual((Date.now() - pausedMs) / 1000);
    // The clock has been set back since this one.
    pauses.add(Date.now() + 3_600_000, 3000);
    expect(await age()).toBeNull();
  });

  it("has the age of an unclean restart, if there was one", async () => {
    const statistics = new StatisticsMap();
    await using node = await startNode(statistics);
    const age = await metricReader(node, "corosync_unclean_restart_age_seconds");
    expect(await age()).toBeNull();
    statistics.add(
      "stats.unclean_restart_age",
      count("u64", () => 90_000),
    );
    expect(await age()).toBe(90);
  });

  it("counts the packets that could not be reassembled", async () => {
    const statistics = new StatisticsMap();
    statistics.add(
      "stats.srp.assembly_dropped",
      count("u64", () => 7),
    );
    await using node = await startNode(statistics);
    const dropped = await metricReader(node, "corosync_assembly_dropped_packets_total");
    expect(await dropped()).toBe(7);
  });

  it("serves metrics while the daemon runs, stops and restarts", async () => {
    let node: SingleNode | null = await startNode();
    const log: string[] = [];
    const server = createExporter({
      connect: (signal) =>
        connect({ socketDirectory: node?.socketDirectory ?? "/nobody", services: ["cmap"], signal }),
      log: (line) => log.push(line),
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const get = async (path: string) => {
      const { port } = server.address() as AddressInfo;
      const response = await fetch(`http://127.0.0.1:${port}${path}`);
      return { status: response.status, text: await response.text() };
    };
    try {
      const both = await Promise.all([get("/metrics"), get("/metrics?again")]);
      for (const { status, text } of both) {
        expect(status).toBe(200);
        expect(text).toContain("\ncorosync_up 1\n");
        expect(text).toContain('\ncorosync_node_member{node_id="1",node="192.0.2.1"} 1\n');
      }
      await node[Symbol.asyncDispose]();
      node = null;
      expect((await get("/metrics")).text).toMatch(/\ncorosync_up 0\n$/);
      node = await startNode();
      expect((await get("/metrics")).text).toContain("\ncorosync_up 1\n");
      expect(log).toEqual([expect.stringMatching(/^Cannot read metrics/), "Reconnected to the daemon."]);
      expect((await get("/other")).status).toBe(404);
    } finally {
      server.close();
      server.closeAllConnections();
      await node?.[Symbol.asyncDispose]();
    }
  });
});
