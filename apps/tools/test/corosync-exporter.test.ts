import { once } from "node:events";
import { type AddressInfo, createConnection, type Socket } from "node:net";
import { connect } from "@corosync/client";
import { createCmapEngine } from "@corosync/cmap";
import { StatisticsMap } from "@corosync/cmap/internal";
import { createQuorumEngine } from "@corosync/quorum";
import { describe, expect, it, onTestFinished } from "vitest";
import { createExporter } from "../src/exporter/corosync-exporter.ts";
import { cfgEngine, SingleNode } from "./single-node.ts";

const startNode = () =>
  SingleNode.start({
    services: [cfgEngine(), createCmapEngine({ statistics: new StatisticsMap() }), createQuorumEngine()],
  });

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
