import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { connect } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { storeOf } from "../src/api/store-client.ts";
import { type MapChange, type MapOptions, replicatedMap } from "../src/index.ts";
import { PeerTransport } from "../src/store/peer-transport.ts";
import { InProcessDaemons, type MemoryNode } from "./in-process-daemons.ts";
import { withStoreInThread } from "./store-in-thread.ts";

let ring: InProcessDaemons;
let nodes: MemoryNode[];
beforeEach(async () => {
  ring = new InProcessDaemons(3);
  nodes = await Promise.all([1, 2, 3].map((nodeId) => ring.start(nodeId)));
});
afterEach(() => {
  vi.restoreAllMocks();
  return ring.stop();
});

const mapOn = <Value>(nodeId: number, options?: MapOptions) =>
  replicatedMap<Value>(nodes[nodeId - 1]!.cluster, "map", { storage: false, ...options });
const twoMaps = <Value>(options?: MapOptions) =>
  Promise.all([mapOn<Value>(1, options), mapOn<Value>(2, options)]);

describe("a store", () => {
  it("starts with a majority while a node is down, and transfers the state to members that join later", async () => {
    await nodes[2]!.die();
    const [one, two] = await Promise.all([mapOn(1), mapOn(2)]);
    expect(await one.increment("sum", 4)).toBe(4);
    await two.close();
    const again = await mapOn(2);
    expect(again.get("sum")).toBe(4);
    expect(one.replicated.created || two.replicated.created).toBe(true);
    expect(again.replicated.created).toBe(false);
    expect(await again.increment("sum", 1)).toBe(5);
  });

  it("lets two programs with the same pid join on one node", async () => {
    await using second = await connect({ socketDirectory: nodes[0]!.socketDirectory });
    const [one, other] = await Promise.all([
      mapOn(1),
      replicatedMap(second, "map", { storage: false }),
      mapOn(2),
    ]);
    await one.increment("sum", 1);
    expect(await other.increment("sum", 1)).toBe(2);
    await nodes[0]!.cluster.cpg.join("plain", { pid: 1 });
    await expect(nodes[0]!.cluster.cpg.join("plain", { pid: 1 })).rejects.toThrow(/CS_ERR_EXIST.*containers/);
  });

  it("keeps its state when all daemons restart and a new program joins first", async () => {
    const reconnect = { initialMs: 1500, maxMs: 1500 };
    const clusters = await Promise.all(
      nodes.map(({ socketDirectory }) => connect({ socketDirectory, reconnect })),
    );
    const owners = await Promise.all(
      clusters.map((cluster) => replicatedMap(cluster, "map", { storage: false })),
    );
    await owners[0]!.increment("sum", 100);
    await Promise.all(nodes.map((node) => node.die()));
    nodes = await Promise.all([1, 2, 3].map((nodeId) => ring.start(nodeId)));
    const reader = await mapOn(1);
    expect(reader.get("sum")).toBe(100);
    expect(await owners[1]!.increment("sum", 1)).toBe(101);
    await Promise.all(clusters.map((cluster) => cluster.close()));
  });

  it("follows a change of the configuration's nodes", async () => {
    const [one] = await Promise.all([mapOn(1), mapOn(2), mapOn(3)]);
    for (const { map } of nodes) map.delete("nodelist.node.2.nodeid");
    await waitFor(() => expect(one.replicated.voters).toEqual([1, 2]));
  });

  it("takes a large state from another member when the first one dies half-way", async () => {
    await ring.stop();
    ring = new InProcessDaemons(4);
    nodes = await Promise.all([1, 2, 3].map((nodeId) => ring.start(nodeId)));
    const voters = { nodes: [1, 2, 3] };
    const owners = await Promise.all(
      nodes.map(({ cluster }) => replicatedMap<string>(withStoreInThread(cluster, voters), "map")),
    );
    await Promise.all(Array.from({ length: 200 }, (_, i) => owners[0]!.set(`${i}`, "x".repeat(100_000))));
    let death: Promise<unknown> | null = null;
    const { send } = PeerTransport.prototype;
    vi.spyOn(PeerTransport.prototype, "send").mockImplementation(function (
      this: PeerTransport,
      transfer,
      messages,
    ) {
      const source = nodes[this.nodeId - 1];
      function* dying() {
        let count = 0;
        for (const message of messages) {
          if (++count === 30) death ??= source!.die();
          yield message;
        }
      }
      return send.call(this, transfer, dying());
    });
    nodes.push(await ring.start(4));
    expect((await mapOn(4, voters)).size).toBe(200);
    expect(death).not.toBeNull();
  });

  it("refuses options that differ from those of the open store", async () => {
    await mapOn(1, { nodes: [1] });
    await expect(mapOn(1, { nodes: [1, 2] })).rejects.toThrow(
      "nodes is [1,2], but the store is open with [1]",
    );
    await expect(mapOn(1, { storage: "/var/lib/shop" })).rejects.toThrow("A cluster object has one store");
    await expect(mapOn(1, { store: "other" })).rejects.toThrow(
      'store is "other", but the store is open with "default"',
    );
    await expect(mapOn(1, { maxStoreBytes: 1 })).rejects.toThrow("maxStoreBytes must be");
    expect((await mapOn(1, { storage: false })).replicated.voters).toEqual([1]);
  });

  it("continues after a lost majority when the program decides to", async () => {
    const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
    const [one] = await Promise.all([mapOn(1), mapOn(2)]);
    await one.increment("sum", 7);
    await nodes[1]!.die();
    nodes[1] = await ring.start(2);
    const joining = mapOn(2);
    await new Promise((resolve) => one.replicated.on("majorityLost", resolve));
    await one.replicated.recover();
    expect((await joining).get("sum")).toBe(7);
    expect(warn).toHaveBeenCalledWith(
      expect.stringContaining("the store's copies on node 2 are gone"),
      "ReplicaWarning",
    );
  });
});

describe("every wait can be ended", () => {
  it("in replicatedMap, which says for which nodes it waits", async () => {
    const stop = new AbortController();
    const waiting = mapOn(1, { signal: stop.signal });
    // A store that is still starting gives another reason, so the short wait begins when it has started.
    await waitFor(() => expect(storeOf(nodes[0]!.cluster)?.readOnlyReason?.code).toBe("noProgram"));
    await expect(mapOn(1, { waitMs: 200 })).rejects.toThrow(
      /CS_ERR_TRY_AGAIN.*waiting for a program on nodes 2, 3/,
    );
    stop.abort(new Error("enough"));
    await expect(waiting).rejects.toThrow("enough");
    await expect(mapOn(1, { signal: AbortSignal.timeout(100) })).rejects.toMatchObject({
      name: "TimeoutError",
    });
  });

  it("in writes and reads without a majority, which then have no effect", async () => {
    const [one, two] = await twoMaps<number>();
    await two.close();
    await waitFor(() =>
      expect(one.replicated.readOnlyReason).toEqual({
        code: "noMajority",
        nodes: [2, 3],
        message: "there is no majority; waiting for nodes 2, 3",
      }),
    );
    const stop = new AbortController();
    const aborted = one.set("a", 1, { signal: stop.signal });
    stop.abort(new Error("enough"));
    await expect(aborted).rejects.toThrow("enough");
    await expect(one.read("a", { waitMs: 50 })).rejects.toMatchObject({ code: "CS_ERR_TRY_AGAIN" });
    await expect(one.set("a", 1, { waitMs: 50 })).rejects.toThrow("The write was not applied");
    expect(await (await mapOn(3)).read("a")).toBeUndefined();
  });

  it("in a write while the ring is stalled and the map still seems writable", async () => {
    const [one] = await twoMaps<number>({ waitMs: 600_000 });
    await nodes[2]!.die();
    expect(one.replicated.writable).toBe(true);
    await expect(one.set("a", 1, { waitMs: 50 })).rejects.toThrow("may or may not be applied");
  });

  it("when the engine is lost", async () => {
    const [one] = await twoMaps<number>();
    const outcomes = Promise.allSettled([one.changes().next()]);
    await nodes[0]!.die();
    expect(await outcomes).toMatchObject([{ reason: { name: "ClosedError" } }]);
    await expect(one.set("a", 1)).rejects.toMatchObject({ name: "ClosedError", code: "CS_ERR_BAD_HANDLE" });
    expect(one.replicated.writable).toBe(false);
  });

  it("when the cluster is closed, which closes its maps cleanly", async () => {
    const [one, two] = await twoMaps<number>();
    await one.set("a", 1);
    await nodes[1]!.cluster.close();
    expect(await two.replicated.ended).toMatchObject({ code: "CS_ERR_BAD_HANDLE" });
    // Node 2 has handed over its vote, or this would be no quorum.
    expect(await (await mapOn<number>(3)).increment("a")).toBe(2);
  });
});

describe("a replicated map", () => {
  it("costs no group, election or heartbeat of its own", async () => {
    const { cluster } = nodes[0]!;
    const joining = vi.spyOn(cluster.cpg, "join");
    const [first] = await twoMaps<number>();
    await Promise.all(Array.from({ length: 100 }, (_, i) => replicatedMap(cluster, `map ${i}`)));
    const multicast = vi.spyOn(await joining.mock.results[0]!.value, "multicast");
    // biome-ignore lint/plugin: the messages of one second are counted
    await sleep(1000);
    expect(joining.mock.calls).toHaveLength(1);
    expect(first.replicated.writable).toBe(true);
    expect(multicast.mock.calls.length).toBeLessThan(5);
  });

  it("reads the latest acknowledged write on any member", async () => {
    const maps = await Promise.all([mapOn<number>(1), mapOn<number>(2), mapOn<number>(3)]);
    let behind = 0;
    for (let i = 0; i < 300; i++) {
      await maps[i % 3]!.set("a", i);
      behind += maps.filter((map) => map.get("a") !== i).length;
      expect(await Promise.all(maps.map((map) => map.read("a")))).toEqual([i, i, i]);
    }
    expect(behind, "local reads that were behind").toBeGreaterThan(0);
  });

  it("returns values unchanged, also on a member that joins, and rejects unsupported ones", async () => {
    const [one] = await twoMaps<unknown>();
    const value = {
      bytes: Buffer.from([0, 255]),
      at: new Date(5),
      tags: new Map([[1n, new Set([Infinity])]]),
    };
    await one.set("a", value);
    await one.set("null", null);
    (one.get("a") as typeof value).tags.clear();
    const three = await mapOn(3);
    for (const map of [one, three])
      expect([...map]).toStrictEqual([
        ["a", value],
        ["null", null],
      ]);
    for (const refused of [undefined, new (class Order {})(), { run: () => 1 }])
      await expect(one.set("b", refused)).rejects.toThrow(TypeError);
  });

  it("sets, compares, counts, changes many keys at once, and reports it in one order", async () => {
    const [one, two] = await twoMaps<number>();
    const revision = await one.set("apples", 3);
    await two.sync();
    const changes = two.changes({ prefix: "a" });
    const both = await Promise.all([one.compareAndSet("apples", 3, 2), two.compareAndSet("apples", 3, 1)]);
    expect(both.sort()).toEqual([false, true]);
    expect(await one.compareAndSet("pears", undefined, 5)).toBe(true);
    expect(await one.compareAndSet("pears", undefined, 6)).toBe(false);
    expect(await one.update({ expectRevision: { apples: revision }, delete: ["apples"] })).toBe(false);
    const expectRevision = { apples: one.getEntry("apples")!.revision, avocados: 0 };
    expect(await one.update({ expectRevision, set: { avocados: 1 }, delete: ["apples"] })).toBe(true);
    expect(await two.increment("pears", 2)).toBe(7);
    expect(await two.increment("plums")).toBe(1);
    expect([...two.keys("p")]).toEqual(["pears", "plums"]);
    expect(await one.delete("plums")).toBe(true);
    expect(await one.delete("plums")).toBe(false);
    expect(await one.clear()).toBe(2);
    const seen: string[] = [];
    for await (const { type, key } of changes) if (seen.push(`${type} ${key}`) === 4) break;
    expect(seen).toEqual(["set apples", "delete apples", "set avocados", "delete avocados"]);
  });

  it("keeps a time to live through compareAndSet and a wrong clock, renews it, and lets entries expire", async () => {
    const [one, two] = await twoMaps<number>();
    await expect(one.set("a", 1, { ttlMs: Number.POSITIVE_INFINITY })).rejects.toThrow(TypeError);
    await one.set("a", 1, { ttlMs: 600_000 });
    const { expiresAtMs } = one.getEntry("a")!;
    vi.spyOn(Date, "now").mockReturnValue(Date.now() + 3_600_000);
    expect(await two.compareAndSet("a", 1, 2)).toBe(true);
    expect(two.getEntry("a")).toMatchObject({ value: 2, expiresAtMs });
    const changes = two.changes();
    expect(await two.touch("a", 50)).toBe(true);
    expect(await two.touch("b", 50)).toBe(false);
    await waitFor(() => !two.has("a"));
    expect(two.get("a")).toBeUndefined();
    expect(two.has("a")).toBe(false);
    expect(two.size).toBe(0);
    expect([...two]).toEqual([]);
    expect((await changes.next()).value).toEqual({ type: "expire", key: "a", was: 2 });
  });

  it("says of a restore that fails half-way that its outcome is unknown", async () => {
    const map = await mapOn(1, { nodes: [1], maxStoreBytes: 2 ** 20 });
    const lines = Array.from({ length: 12 }, (_, i) =>
      JSON.stringify({ key: `${i}`, value: "'".padEnd(100_000) }),
    );
    const [start, end] = ['{"format":1}', '{"end":true}'];
    await expect(map.restore([start, ...lines, end])).rejects.toMatchObject({
      name: "OutcomeUnknownError",
      cause: { name: "StoreFullError" },
    });
  });

  it("restores its dumps, and refuses one that is incomplete or of a later format", async () => {
    const map = await mapOn(1, { nodes: [1] });
    await map.update({ set: { a: 1, b: 2 } });
    const whole = await Array.fromAsync(map.dump());
    expect([...map.dumpLocal()]).toEqual(whole);
    await map.clear();
    for (const part of [[], ...whole.map((_, at) => whole.toSpliced(at, 1)), [...whole, whole[1]!]])
      await expect(map.restore(part)).rejects.toThrow(SyntaxError);
    await expect(map.restore(whole.with(0, '{"format":255}'))).rejects.toThrow("The dump has format 255");
    expect(map.size).toBe(0);
    expect(await map.restore(whole.toSpliced(1, 1), { edited: true })).toBe(1);
    expect(await map.restore(whole)).toBe(2);
    expect(map.size).toBe(2);
  });

  it("delivers many changes to an active reader, and fails one that leaves a few large ones unread", async () => {
    const map = await mapOn<string>(1, { nodes: [1] });
    const count = async (changes: AsyncIterable<MapChange<string>>) => {
      let sets = 0;
      for await (const { type } of changes)
        if (type === "set") sets++;
        else break;
      return sets;
    };
    const [taken, neglected] = [count(map.changes()), map.changes({ prefix: "large" })];
    await map.update({ set: Object.fromEntries(Array.from({ length: 10_000 }, (_, i) => [i, ""])) });
    for (let i = 0; i < 20; i++) await map.set(`large ${i}`, "x".repeat(500_000));
    await map.delete("0");
    expect(await taken).toBe(10_020);
    await expect(count(neglected)).rejects.toMatchObject({ name: "ChangesLostError" });
  });

  it.each([0, false] as const)(
    "hands over a large state while writes go on, with tcpPort %s",
    async (tcpPort) => {
      const [one] = await twoMaps<string>({ tcpPort });
      const value = "x".repeat(1000);
      for (let batch = 0; batch < 8; batch++)
        await one.update({
          set: Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [`${batch}.${i}`, value])),
        });
      const joining = mapOn<string>(3);
      let writes = 0;
      const joined = joining.then(() => true);
      while ((await Promise.race([joined, one.set("writes", `${++writes}`)])) !== true);
      await (await joining).set("writes", "last");
      expect((await joining).size).toBe(8001);
      expect(writes).toBeGreaterThan(1);
    },
  );

  it("can be listed, read, written, watched, dumped and restored from the command line", async () => {
    const program = fileURLToPath(new URL("../bin/corosync-map.js", import.meta.url));
    const env = { ...process.env, COROSYNC_SOCKET_DIR: nodes[2]!.socketDirectory };
    const patient = ["--wait", "600000"];
    const run = (commandLine: string, input = "") =>
      new Promise<string>((resolve) => {
        const done = (error: { code?: unknown } | null, out: string, err: string) =>
          resolve(`${error?.code ?? 0} ${out}${err}`);
        execFile(
          process.execPath,
          [program, ...patient, ...commandLine.split(" ")],
          { env },
          done,
        ).stdin!.end(input);
      });
    // The wait includes the start of the store's thread, so the right length depends on the machine.
    const listWithin = async (waitMs: number): Promise<string> => {
      const output = await run(`--wait ${waitMs} map list`);
      return output.includes("has not joined the store's process group yet")
        ? await listWithin(2 * waitMs)
        : output;
    };
    expect(await listWithin(5000)).toMatch(/^2 corosync-map: .*no running program has a copy of the store/);
    const [one] = await twoMaps<unknown>();
    await one.set("date", new Date(0), { ttlMs: 600_000 });
    expect(await run("--json map set list [1]")).toBe("0 ");
    expect(await run("map list")).toBe("0 date\t1970-01-01T00:00:00.000Z\nlist\t[ 1 ]\n");
    const dump = await run("map dump");
    await one.clear();
    expect(await run("map get date")).toBe("1 ");
    const edited = dump.slice(2).replace(/.*"list".*\n/, "");
    expect(await run("new restore", edited)).toMatch(/^2 .*counts 2 entries, but it has 1.*--edited/);
    await expect(replicatedMap(nodes[0]!.cluster, "new", { create: false })).rejects.toThrow("no such map");
    expect(await run("--edited map restore", edited)).toBe("0 ");
    expect(await one.read("date")).toEqual(new Date(0));
    expect(one.getEntry("date")!.expiresAtMs! - one.replicated.timeMs).toBeGreaterThan(500_000);
    const watcher = execFile(process.execPath, [program, ...patient, "map", "watch", "n"], { env });
    let watched = "";
    watcher.stdout!.on("data", (text) => {
      watched += text;
    });
    while (watched === "") await one.increment("n");
    watcher.kill();
    expect(watched).toMatch(/^set\tn\t\d+\n/);
  });
});
