import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { CsError, connect } from "@corosync/client";
import { openTestCluster } from "@corosync/embedded/testing";
import { LabProcess, waitFor } from "@corosync/lab-process";
import { ClosedError, NotAppliedError, StoreFullError } from "@corosync/replica";
import { Server } from "socket.io";
import { describe, it, type TestContext, vi } from "vitest";
import { keyvStore, rateLimiter, sessionStore, socketIoAdapter } from "./patient-adapters.ts";
import { promised, sessionOf } from "./sessions.ts";

const LIMIT = { points: 10, duration: 60 };

function temporaryDirectory({ onTestFinished }: TestContext, parent = tmpdir()): string {
  const directory = mkdtempSync(join(parent, "adapters-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

describe("opening and closing", () => {
  it("an instance opens its stores alone, and they work once another has opened them in any order", async ({
    expect,
  }) => {
    await using cluster = await openTestCluster(3);
    const [one, two] = [cluster.nodes[0]!, cluster.nodes[1]!];
    const [sessions, cache, limiter] = [
      await sessionStore(one),
      await keyvStore(one),
      await rateLimiter(one, LIMIT),
    ];
    const impatient = await keyvStore(one, { name: "default", waitMs: 50 });
    await expect(impatient.set("early", 1)).rejects.toThrow(NotAppliedError);
    await waitFor(() =>
      expect(impatient.ready()).rejects.toThrow(/keyv:default.*waiting for a program on nodes 2, 3/),
    );
    expect(await one.health()).toMatchObject({ live: true, ready: false });
    const waiting = Promise.all([
      promised(sessions).set("a", sessionOf("ada")),
      cache.set("key", 1),
      limiter.consume("ada"),
    ]);
    const later = [await rateLimiter(two, LIMIT), await keyvStore(two), await sessionStore(two)] as const;
    await waiting;
    expect((await later[0].consume("ada")).consumedPoints).toBe(2);
    expect(await later[1].getMany(["key", "early"])).toEqual([1, undefined]);
    expect(await promised(later[2]).get("a")).toEqual(sessionOf("ada"));
    expect(await (await keyvStore(cluster.nodes[2]!)).get("key")).toBe(1);
  });

  it("closing the cluster ends the requests that wait for a store to open", async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    const store = await keyvStore(cluster.nodes[0]!);
    const refused = expect(store.get("key")).rejects.toThrow("keyv:default was closed");
    await cluster.nodes[0]!.close();
    await refused;
  });

  it("stores of one name share a directory, which is free again when the last is closed", async (context) => {
    await using cluster = await openTestCluster(1, { stateDirectory: temporaryDirectory(context) });
    const node = cluster.nodes[0]!;
    const [first, second] = [await keyvStore(node), await keyvStore(node)];
    await context
      .expect(keyvStore(node, { storage: false }))
      .rejects.toThrow("Pass the same options, or another name");
    await first.set("key", 1);
    await Promise.all([first.close(), first.disconnect()]);
    await context.expect(first.get("key")).rejects.toThrow(ClosedError);
    context.expect(await second.get("key")).toBe(1);
    const closing = second.close();
    context.expect(await (await keyvStore(node)).get("key")).toBe(1);
    await closing;
  });

  it("a store that cannot be opened fails its requests and the readiness check", async (context) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    const storage = temporaryDirectory(context);
    await using other = await openTestCluster(1);
    await (await sessionStore(other.nodes[0]!, { storage })).ready();
    const store = await keyvStore(node, { storage });
    await context.expect(store.get("key")).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
    const timeoutMs = 20_000;
    context
      .expect((await node.health({ timeoutMs })).reasons)
      .toEqual([context.expect.stringContaining('"keyv:default" cannot be opened')]);
    await store.close();
    context.expect((await node.health({ timeoutMs })).ready).toBe(true);
  });

  it("a store that the engine refuses warns, although the cluster is not connected", async (context) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    vi.spyOn(node.cpg, "localNodeId").mockRejectedValue(new CsError("CS_ERR_ACCESS", "connect to cpg"));
    const warnings: string[] = [];
    const note = ({ message }: Error) => warnings.push(message);
    process.on("warning", note);
    context.onTestFinished(() => void process.off("warning", note));
    await keyvStore({ ...node, connected: false }, { name: "refused" });
    await waitFor(() => warnings.some((text) => /^keyv:refused has stopped.*CS_ERR_ACCESS/.test(text)));
  });

  it("a store whose disk fails while it is opened makes the program not live", async (context) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    const store = await keyvStore(node, { storage: "/dev/null/store" });
    await context.expect(store.ready()).rejects.toMatchObject({ code: "CS_ERR_FAILED_OPERATION" });
    context.expect(await node.health({ timeoutMs: 20_000 })).toMatchObject({ live: false, ready: false });
  });

  it("a cache that fills the store gives way to sessions, and one that must not evict is refused", async ({
    expect,
  }) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    const value = "x".repeat(100_000);
    const cache = await keyvStore(node, { maxStoreBytes: 2 ** 20 });
    for (let i = 0; i < 30; i++) await cache.set(`${i}`, value);
    await promised(await sessionStore(node)).set("a", sessionOf(value));
    expect([await cache.has("19"), await cache.has("25")]).toEqual([false, true]);
    const kept = await keyvStore(node, { name: "kept", evict: false });
    const filling = Promise.all(Array.from({ length: 11 }, (_, i) => kept.set(`${i}`, value)));
    await expect(filling).rejects.toThrow(StoreFullError);
  });

  it("unknown options are refused at once", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    for (const open of [keyvStore, sessionStore, rateLimiter, socketIoAdapter])
      await expect(open(cluster.nodes[0]!, { prefix: "app:" } as never)).rejects.toThrow(
        '"prefix" is not an option',
      );
  });

  it("invalid options are named", async ({ expect }) => {
    await using cluster = await openTestCluster(1);
    const node = cluster.nodes[0]!;
    await expect(keyvStore(node, { waitMs: 0 })).rejects.toThrow("waitMs must be positive");
    await expect(sessionStore(node, { ttlMs: Number.NaN })).rejects.toThrow(
      "ttlMs must be a positive number",
    );
    await expect(socketIoAdapter(node, { maxQueuedBytes: 0 })).rejects.toThrow(
      "maxQueuedBytes must be a positive number",
    );
    await expect(keyvStore(node, { storage: true as never })).rejects.toThrow("storage must be");
    await expect(rateLimiter(node, { ...LIMIT, blockDuration: "1" as never })).rejects.toThrow(
      "blockDuration must be",
    );
    await expect(rateLimiter(node, { ...LIMIT, maxCounters: 0 })).rejects.toThrow("maxCounters must be");
  });
});

describe("sessions", () => {
  it("survive in memory when the instances are killed or restarted one at a time", async ({ expect }) => {
    await using cluster = await openTestCluster(3);
    const stores = await Promise.all(cluster.nodes.map((node) => sessionStore(node)));
    await Promise.all(stores.map((store) => store.ready()));
    await promised(stores[0]!).set("a", sessionOf("ada"));
    await cluster.kill(cluster.nodes[0]!);
    expect(await promised(stores[1]!).get("a")).toEqual(sessionOf("ada"));
    for (const node of [...cluster.nodes]) {
      const store = promised(await sessionStore(await cluster.restart(node)));
      expect(await store.get("a")).toEqual(sessionOf("ada"));
    }
  });

  it("survive on disk when all instances are killed, and a destroyed one stays gone", async (context) => {
    await using cluster = await openTestCluster(3, { stateDirectory: temporaryDirectory(context) });
    const openAll = async () =>
      (await Promise.all(cluster.nodes.map((node) => sessionStore(node)))).map(promised);
    const [before] = await openAll();
    await Promise.all([before!.set("a", sessionOf("ada")), before!.set("b", sessionOf("bob"))]);
    await before!.destroy("b");
    await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
    for (const node of [...cluster.nodes]) await cluster.restart(node);
    for (const after of await openAll()) context.expect(await after.all()).toEqual({ a: sessionOf("ada") });
  });
});

describe("programs", () => {
  it("use all adapters through connect(), also after the node was killed and has restarted", async (context) => {
    const { expect } = context;
    const stateDirectory = temporaryDirectory(context);
    const socketDirectory = join(stateDirectory, "sockets");
    const probe = createSocket("udp4").bind(0, "127.0.0.1");
    await once(probe, "listening");
    const self = `127.0.0.1:${probe.address().port}`;
    probe.close();
    const options = JSON.stringify({ self, peers: [self], insecure: true, stateDirectory, socketDirectory });
    const program = `require("@corosync/embedded").openCluster(${options}).then(() => console.log("open"));`;
    /** Starts a node in a process of its own. Returns a function that kills it. */
    const start = async () => {
      const node = new LabProcess([process.execPath, "-e", program], { cwd: import.meta.dirname });
      const kill = async () => void (await node.kill());
      context.onTestFinished(kill);
      expect(await node.waitForLog(/^/)).toBe("open");
      return kill;
    };
    const kill = await start();
    await using one = await connect({ socketDirectory, reconnect: { maxMs: 100 } });
    await using two = await connect({ socketDirectory, reconnect: { maxMs: 100 } });
    await expect(sessionStore(one)).rejects.toThrow("storage: is missing");
    await expect(keyvStore(one, { storage: undefined as never })).rejects.toThrow("storage: is undefined");
    const open = async (cluster: typeof one) => ({
      sessions: promised(await sessionStore(cluster, { store: "programs", storage: false })),
      cache: await keyvStore(cluster, { store: "programs" }),
      limiter: await rateLimiter(cluster, { ...LIMIT, store: "programs" }),
      io: new Server({ adapter: await socketIoAdapter(cluster) }),
    });
    const [writer, reader] = [await open(one), await open(two)];
    reader.io.on("who", (answer) => answer("other"));
    const check = async (round: number) => {
      await writer.sessions.set(`${round}`, sessionOf("ada"));
      expect(await reader.sessions.length()).toBe(round);
      await writer.cache.set("round", round);
      expect(await reader.cache.get("round")).toBe(round);
      await writer.limiter.consume("ada");
      expect((await reader.limiter.get("ada"))?.consumedPoints).toBe(round);
      await waitFor(async () => expect(await writer.io.serverSideEmitWithAck("who")).toEqual(["other"]));
    };
    await check(1);
    await kill();
    await waitFor(async () => expect(await writer.io.sockets.adapter.serverCount()).toBe(1));
    await start();
    await check(2);
  });

  it.for(["mjs", "cjs"])(
    "run the README's examples as .%s, and end after cluster.close()",
    async (extension, context) => {
      const readme = readFileSync(new URL("../README.md", import.meta.url), "utf8");
      const examples = [...readme.matchAll(/```js (?:continued )?no-run\n(.*?)```/gs)]
        .map(([, source]) => source)
        .join("");
      const esm = `${examples.replace("listen(3000)", 'listen(0, "127.0.0.1")')}
      if (!server.listening) await new Promise((resolve) => server.on("listening", resolve));
      const url = "http://127.0.0.1:" + server.address().port;
      const response = await fetch(url);
      await response.text();
      const cookie = response.headers.get("set-cookie");
      console.log(await (await fetch(url, { headers: { cookie } })).text());
      await io.close();
      await cluster.close();`;
      const required = esm
        .replace("import Keyv from", "import { Keyv } from")
        .replace(/^import (.*) from (.*);$/gm, "const $1 = require($2);");
      const cwd = temporaryDirectory(context, import.meta.dirname);
      const file = join(cwd, `example.${extension}`);
      writeFileSync(file, extension === "mjs" ? esm : `(async () => {${required}})();`);
      const { stdout } = await promisify(execFile)(process.execPath, [file], {
        cwd,
        env: { ...process.env, FORCE_COLOR: "0" },
      });
      context.expect(stdout).toBe("0\n4\n{ admin: true }\nvisit 2\n");
    },
  );
});
