/** Upgrades the state directories that earlier commits wrote; directories/commits/README.md describes them. */
import { once } from "node:events";
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { basename, dirname, join } from "node:path";
import { waitFor } from "@corosync/lab-process";
import { type ReplicatedMap, replicatedMap } from "@corosync/replica";
import { describe, expect, it, onTestFinished } from "vitest";
import { openCluster } from "../src/index.ts";
import { temporaryDirectory } from "./memory-ring.ts";
import { service as notes } from "./notes-service.mjs";
import { service as seats } from "./seats-service.mjs";

const RECORDINGS = join(import.meta.dirname, "directories/commits");
const SERVICE_MODULES = ["seats", "notes"].map((name) => join(import.meta.dirname, `${name}-service.mjs`));
const SECRET = "0123456789abcdef".repeat(4);
const PORT = 9138;
/** The port that a test holds while it uses the recorded addresses. */
const TURN_PORT = 9139;

interface Contents {
  readonly maps: Readonly<Record<"orders" | "sessions" | "counters", Map<string, unknown>>>;
  readonly seats: { readonly owners: Map<string, unknown>; takings: bigint; readonly openedAt: Date };
  readonly notes: Map<string, unknown>;
}

function recordedContents(): Contents {
  return {
    maps: {
      orders: new Map<string, unknown>([
        ["1", { paid: true, at: new Date(5), bytes: Buffer.of(1, 2), tags: new Set([3n]) }],
        ["2", new Map([["lines", [1.5, null, -0]]])],
        ["größe/☃", ""],
        ["last", true],
      ]),
      sessions: new Map([
        ["lasting", "ann"],
        ["touched", "cy"],
      ]),
      counters: new Map([["visits", 500]]),
    },
    seats: {
      owners: new Map<string, unknown>([
        ["A1", "ann"],
        ["B1", null],
        ["B2", null],
        ["A3", { name: "cy", photo: Buffer.of(255, 0), since: new Date(7) }],
      ]),
      takings: 60n,
      openedAt: new Date(0),
    },
    notes: new Map<string, unknown>([
      ["text", "line"],
      ["book", "lent"],
      ["pen", "lent"],
      ["last", new Set([1n, "two"])],
    ]),
  };
}

/**
 * Copies a recording so that it stands for an upgrade in place. A store's stamp and a service's record name the inodes
 * of the original files, by which a node would recognize the copy as a backup. So they get the new inodes, and no birth
 * times, as on a file system that has none.
 */
function copyInPlace(recording: string): string {
  const copy = temporaryDirectory();
  cpSync(recording, copy, { recursive: true });
  const identityOf = (path: string) => ({ inode: `${statSync(path, { bigint: true }).ino}`, birth: "" });
  for (const name of readdirSync(copy, { recursive: true, encoding: "utf8" })) {
    const path = join(copy, name);
    if (basename(name) === "stamp") {
      const [, , progress] = JSON.parse(readFileSync(path, "utf8"));
      const database = join(dirname(path), "store.db");
      writeFileSync(path, JSON.stringify([identityOf(path), identityOf(database), progress]));
    } else if (/^service_[^.]+$/.test(basename(name)))
      writeFileSync(path, readFileSync(path, "utf8").replace(/^.*/, `${identityOf(path).inode} `));
  }
  return copy;
}

/**
 * Waits until no other run of this test is using a recording's addresses. The addresses are the identities of the
 * nodes, so they cannot be random, and the nodes of two runs would form one cluster.
 */
async function takeTurn(host: string): Promise<void> {
  const server = createServer();
  onTestFinished(() => void server.close());
  await waitFor(async () => void (await once(server.listen(TURN_PORT, host), "listening")));
}

async function openNode(stateDirectory: string, self: string | undefined, peers: readonly string[]) {
  const cluster = await openCluster(
    self === undefined
      ? { stateDirectory, services: [seats, notes] }
      : { stateDirectory, services: SERVICE_MODULES, self, peers, secret: SECRET },
  );
  onTestFinished(() => cluster.close());
  const maps = {
    orders: await replicatedMap(cluster, "orders", { create: false }),
    sessions: await replicatedMap(cluster, "sessions", { create: false }),
    counters: await replicatedMap(cluster, "counters", { create: false }),
  };
  return { cluster, maps, seats: cluster.service(seats), notes: cluster.service(notes) };
}
type OpenNode = Awaited<ReturnType<typeof openNode>>;

/** Returns what `read` finds in each map of a node, by the name of the map. */
function ofEachMap<Result>(
  { maps }: OpenNode,
  read: (map: ReplicatedMap<unknown>) => Result,
): Record<string, Result> {
  return Object.fromEntries(Object.entries(maps).map(([name, map]) => [name, read(map)]));
}

async function expectContents(nodes: readonly OpenNode[], contents: Contents): Promise<void> {
  for (const node of nodes) {
    await node.maps.orders.sync();
    expect(ofEachMap(node, (map) => new Map(map.entries()))).toEqual(contents.maps);
    expect(await node.seats.all()).toEqual(contents.seats);
    // This service also answers before its node has met the others.
    await waitFor(async () => expect(await node.notes.all()).toEqual(contents.notes));
  }
}

function revisionsOf(map: ReplicatedMap<unknown>): object {
  const entries = [...map.keys()].map((key) => {
    const { revision, expiresAtMs } = map.getEntry(key)!;
    return [key, { revision, expiresAtMs }];
  });
  return Object.fromEntries(entries);
}

describe.each([
  { commit: "9a2183d3", digit: 0 },
  { commit: "c2f36335", digit: 1 },
  { commit: "f70de4bc", digit: 2 },
])("the files of $commit", ({ commit, digit }) => {
  it.each([
    { kind: "three-peers", hosts: [1, 2, 3].map((host) => `127.138.3${digit}.${host}`) },
    { kind: "one-peer", hosts: [`127.138.1${digit}.1`] },
    { kind: "no-peers", hosts: [] },
  ])(
    "open whole, and keep later writes over a restart: $kind",

    async ({ kind, hosts }) => {
      if (hosts[0] !== undefined) await takeTurn(hosts[0]);
      const copy = copyInPlace(join(RECORDINGS, commit, kind));
      const peers = hosts.map((host) => `${host}:${PORT}`);
      const selves = peers.length > 0 ? peers : [undefined];
      const openAll = () =>
        Promise.all(selves.map((self, at) => openNode(join(copy, `${at + 1}`), self, peers)));
      const contents = recordedContents();

      const upgraded = await openAll();
      await expectContents(upgraded, contents);
      const revisions = JSON.parse(readFileSync(join(copy, "entries.json"), "utf8"));
      for (const node of upgraded) {
        expect(ofEachMap(node, revisionsOf)).toEqual(revisions);
        expect(node.maps.orders.replicated.usage.limitBytes).toBe(2 ** 20);
      }

      const writer = upgraded[0]!;
      expect(await writer.maps.counters.increment("visits")).toBe(501);
      contents.maps.counters.set("visits", 501);
      expect(await writer.seats.keep("B1")).toBe(true);
      expect(await writer.seats.sell({ seat: "A2", owner: "di", price: 5n })).toBe(true);
      contents.seats.owners.set("A2", "di");
      contents.seats.takings += 5n;
      expect(await writer.notes.keep("book")).toBe(true);
      await writer.notes.put(["new", 1]);
      contents.notes.set("new", 1);
      await expectContents(upgraded, contents);
      await Promise.all(upgraded.map(({ cluster }) => cluster.close()));

      const restarted = await openAll();
      await expectContents(restarted, contents);
      const reader = restarted.at(-1)!;
      expect([await reader.seats.keep("B1"), await reader.seats.keep("B2")]).toEqual([false, true]);
      expect([await reader.notes.keep("book"), await reader.notes.keep("pen")]).toEqual([false, true]);
    },
  );

  it("include a dump that can be restored", async () => {
    await using cluster = await openCluster();
    await using orders = await replicatedMap(cluster, "orders");
    await orders.restore(readFileSync(join(RECORDINGS, commit, "orders.dump"), "utf8").split("\n"));
    expect(new Map(orders.entries())).toEqual(recordedContents().maps.orders);
  });
});
