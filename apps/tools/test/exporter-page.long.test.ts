import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { request as secureRequest } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { connect } from "@corosync/client";
import { createCmapEngine } from "@corosync/cmap";
import { StatisticsMap } from "@corosync/cmap/internal";
import { createCpgEngine } from "@corosync/cpg";
import { Icmap } from "@corosync/icmap";
import { waitFor } from "@corosync/lab-process";
import { createQuorumEngine } from "@corosync/quorum";
import { createVotequorumEngine } from "@corosync/votequorum";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { createExporter, type ExporterOptions } from "../src/exporter/corosync-exporter.ts";
import type { PageMessage } from "../src/exporter/page-state.ts";
import { pageFiles } from "../src/page-files.ts";
import { serviceStatus } from "./node-status.ts";
import { cfgEngine, SingleNode } from "./single-node.ts";

const PAGE_MAX_BYTES = 150 * 1024;
const TLS = readFileSync(new URL("vectors/exporter-tls.pem", import.meta.url));
const TOKEN = "correct horse battery";

function startNode(): Promise<SingleNode> {
  const map = new Icmap();
  map.setString("totem.cluster_name", "shop");
  map.setString("quorum.provider", "corosync_votequorum");
  map.setNumber("nodelist.node.0.nodeid", "u32", 1);
  map.setString("nodelist.node.0.name", "<b>alpha</b>");
  map.setNumber("nodelist.local_node_pos", "u32", 0);
  map.setString("runtime.members.1.status", "joined");
  const quorum = createQuorumEngine({ providers: { corosync_votequorum: () => createVotequorumEngine() } });
  const cmap = createCmapEngine({ statistics: new StatisticsMap() });
  const withStatus = Object.assign(createCpgEngine(), { status: serviceStatus });
  return SingleNode.start({ map, services: [cfgEngine(), cmap, withStatus, quorum] });
}

let node: SingleNode | null;
beforeAll(async () => {
  node = await startNode();
});
afterAll(() => node?.[Symbol.asyncDispose]());

/** An exporter on a port of its own. */
class Served implements AsyncDisposable {
  readonly server;
  constructor(options: Partial<ExporterOptions> = {}) {
    this.server = createExporter({
      connect: (signal) => connect({ socketDirectory: node?.socketDirectory ?? "/nobody", signal }),
      log: () => undefined,
      page: true,
      ...options,
    });
  }

  async get(path: string, headers: Record<string, string> = {}): Promise<IncomingMessage> {
    if (!this.server.listening) await once(this.server.listen(0, "127.0.0.1"), "listening");
    const { port } = this.server.address() as AddressInfo;
    const asked = "key" in this.server ? secureRequest : request;
    const [response] = await once(asked({ port, path, headers, ca: TLS } as object).end(), "response");
    return response;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.server.close();
    this.server.closeAllConnections();
  }
}

/** Repeats the request as a browser does. */
async function* updates(served: Served): AsyncGenerator<PageMessage, void, undefined> {
  for (let id = ""; ;) {
    let event = "";
    await waitFor(async () => {
      event = await text(await served.get("/live", { "last-event-id": id }));
      expect(event).toContain("data: ");
    });
    id = /^id: (.*)/m.exec(event)![1]!;
    yield JSON.parse(/^data: (.*)/m.exec(event)![1]!);
  }
}

describe("the page of the exporter", () => {
  it("is small and loads no third-party resources", async () => {
    const files = pageFiles();
    expect(files.reduce((sum, { body }) => sum + body.length, 0)).toBeLessThan(PAGE_MAX_BYTES);
    // The SVG and MathML namespaces look like URLs, but are never fetched.
    const addresses = files.flatMap(
      ({ body }) => body.toString().match(/https?:\/\/(?!www\.w3\.org\/)[^"'`)\s]*/g) ?? [],
    );
    expect(addresses).toEqual([]);
    await using served = new Served();
    const response = await served.get("/");
    expect(response.headers["content-security-policy"]).toMatch(/^default-src 'none'; script-src 'self'/);
    expect(await text(response)).toContain("page.js");
  });

  it("receives updates about groups and about a daemon that dies and restarts", async () => {
    await using served = new Served();
    const messages = updates(served);
    const until = async (isWanted: (message: PageMessage) => unknown) => {
      for (;;) {
        const { value } = await messages.next();
        if (isWanted(value!)) return value!;
      }
    };
    const { cluster, history } = await until((message) => message.cluster);
    expect(history).toMatchObject([{ members: [1], quorate: true }]);
    expect(cluster).toMatchObject({
      name: "shop",
      services: [{ name: "jobs", state: "serving" }],
      quorate: true,
      votes: { present: 1, expected: 1, needed: 1 },
    });
    expect(cluster!.nodes).toMatchObject([
      { nodeId: 1, name: "<b>alpha</b>", isLocal: true, isMember: true },
    ]);
    expect(await until((message) => message.groups)).toMatchObject({
      groups: { groups: [], complete: true },
    });
    await node![Symbol.asyncDispose]();
    node = null;
    expect((await until(({ error }) => error)).error).toMatch(/CS_ERR/);
    node = await startNode();
    expect(await until(({ error }) => error === null)).toHaveProperty("readMs");
  });

  it("gets a forecast from votequorum", async () => {
    await using served = new Served();
    const answer = async (query: string) => {
      const response = await served.get(`/what-if?${query}`);
      return [response.statusCode, JSON.parse(await text(response))];
    };
    expect(await answer("ring=1")).toEqual([
      200,
      [{ members: [1], quorate: [1], withDevice: [1], votes: 1, needed: 1 }],
    ]);
    expect(await answer("")).toEqual([200, []]);
    expect(await answer("ring=2")).toEqual([400, { error: "node 2 is not a member of the current ring" }]);
  });

  it("is served to localhost, and to other machines only over TLS with the token", async () => {
    await using local = new Served();
    expect((await local.get("/", { host: "evil.example:80" })).statusCode).toBe(421);
    expect((await local.get("/metrics", { host: "prometheus.example" })).statusCode).toBe(200);
    expect((await local.get("//", { host: "[::1]:80" })).statusCode).toBe(404);
    await using remote = new Served({ remote: { cert: TLS, key: TLS, token: TOKEN } });
    const status = async (authorization?: string) =>
      (await remote.get("/", authorization === undefined ? {} : { authorization })).statusCode;
    const basic = (password: string) => `Basic ${Buffer.from(`admin:${password}`).toString("base64")}`;
    expect(await status(basic(TOKEN))).toBe(200);
    expect(await status(`Bearer ${TOKEN}`)).toBe(200);
    expect(await Promise.all([status(), status(basic("")), status(basic(`${TOKEN}x`))])).toEqual([
      401, 401, 401,
    ]);
  });
});
