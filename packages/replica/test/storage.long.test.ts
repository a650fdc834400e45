import { execFile } from "node:child_process";
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { type Cluster, connect } from "@corosync/client";
import { waitFor } from "@corosync/lab-process";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { type ReplicatedMap, replicatedMap } from "../src/index.ts";
import { StoreDirectory } from "../src/storage/directory.ts";
import { openSqlite } from "../src/storage/sqlite.ts";
import { Store } from "../src/store/store.ts";
import { Outbox } from "../src/store/store-messages.ts";
import { InProcessDaemons, type MemoryNode } from "./in-process-daemons.ts";
import { withStoreInThread } from "./store-in-thread.ts";

let ring: InProcessDaemons;
let folder: string;
let nodes: MemoryNode[];
beforeEach(async () => {
  ring = new InProcessDaemons(3);
  folder = mkdtempSync(join(tmpdir(), "storage-"));
  nodes = await Promise.all([1, 2, 3].map((nodeId) => ring.start(nodeId)));
});
afterEach(async () => {
  vi.restoreAllMocks();
  await ring.stop();
  rmSync(folder, { recursive: true });
});

const storageOf = (nodeId: number) => join(folder, `${nodeId}`);
const open = (nodeId: number, options = {}) =>
  replicatedMap<number>(nodes[nodeId - 1]!.cluster, "orders", { storage: storageOf(nodeId), ...options });

const openInThread = <Value = number>(nodeId: number, options = {}) =>
  replicatedMap<Value>(
    withStoreInThread(nodes[nodeId - 1]!.cluster, { storage: storageOf(nodeId), ...options }),
    "orders",
  );

it("restores all writes after a full shutdown, as soon as a majority is up", async () => {
  const maps = await Promise.all([open(1), open(2), open(3)]);
  await Promise.all(maps.map((map, i) => map.set(`key ${i}`, i)));
  await using other = await connect({ socketDirectory: nodes[2]!.socketDirectory });
  await expect(replicatedMap(other, "orders", { storage: false })).rejects.toThrow(
    "The store is kept with a storage directory",
  );
  await Promise.all(maps.map((map) => map.close()));
  const alone = open(1);
  const reasons = async () => (await nodes[0]!.cluster.health()).reasons.join();
  await waitFor(async () =>
    expect(await reasons()).toContain("there is no majority; waiting for nodes 2, 3"),
  );
  const [one] = await Promise.all([alone, open(3)]);
  expect(Object.fromEntries(one)).toEqual({ "key 0": 0, "key 1": 1, "key 2": 2 });
  expect(one.replicated.id).toEqual(maps[0].replicated.id);
  expect(one.replicated.created).toBe(false);
});

it("creates no second store while the only node with the data is absent", async () => {
  vi.spyOn(process, "emitWarning").mockReturnValue();
  const maps = await Promise.all([open(1), open(2), open(3)]);
  expect(await maps[2].increment("invoice")).toBe(1);
  await Promise.all(maps.map((map) => map.close()));
  for (const nodeId of [1, 2]) rmSync(storageOf(nodeId), { recursive: true });
  const empty = [open(1, { recover: true }), open(2, { recover: true })];
  await waitFor(async () =>
    expect((await nodes[0]!.cluster.health()).reasons.join()).toMatch(
      /waiting for a program on node 3 to open .* To start with fewer nodes, .* option "nodes"/,
    ),
  );
  const [one] = await Promise.all([...empty, open(3)]);
  expect(await one!.increment("invoice")).toBe(2);
});

it("starts with the nodes of the option nodes, and lets all nodes vote without that option", async () => {
  const few = await Promise.all([open(1, { nodes: [1, 2] }), open(2, { nodes: [1, 2] })]);
  await few[0].set("key", 1);
  await Promise.all(few.map((map) => map.close()));
  const [, , three] = await Promise.all([open(1), open(2), open(3)]);
  expect(await three.read("key")).toBe(1);
  await waitFor(() => expect(three.replicated.voters).toEqual([1, 2, 3]));
});

it("stops a member whose directory is gone, says so, and lets it start again", async () => {
  const warning = vi.spyOn(process, "emitWarning").mockReturnValue();
  const health = () => nodes[0]!.cluster.health({ timeoutMs: 20_000 });
  const [one, two] = await Promise.all([open(1), open(2), open(3)]);
  renameSync(storageOf(1), join(folder, "moved"));
  await two.set("key", 1);
  expect((await one.replicated.ended).code).toBe("CS_ERR_FAILED_OPERATION");
  const stopped = expect.stringMatching(/"default" has stopped: storage /);
  expect(warning).toHaveBeenCalledWith(stopped, "ReplicaWarning");
  expect(await health()).toEqual({ live: false, ready: false, reasons: [stopped], services: [] });
  await one.close();
  expect((await open(1)).get("key")).toBe(1);
  expect((await health()).live).toBe(true);
});

it("stops a member whose program reads a damaged entry", async () => {
  vi.spyOn(process, "emitWarning").mockReturnValue();
  const map = await openInThread(1, { nodes: [1] });
  await map.set("key", 1);
  const other = openSqlite(join(storageOf(1), "store.db"));
  other.exec("UPDATE entries SET revision = 7");
  other.close();
  expect(() => map.get("key")).toThrow(/CS_ERR_FAILED_OPERATION.* has a wrong checksum/);
  expect((await map.replicated.ended).code).toBe("CS_ERR_FAILED_OPERATION");
  expect((await nodes[0]!.cluster.health()).live).toBe(false);
});

it("tells a watcher of a key that had expired here when its touch was applied", async () => {
  const map = await openInThread(1, { nodes: [1] });
  await Promise.all([map.set("late", 1, { ttlMs: 500 }), map.set("early", 2, { ttlMs: 600_000 })]);
  const { receive } = Store.prototype;
  const held: (() => void)[] = [];
  const behind = vi.spyOn(Store.prototype, "receive").mockImplementation(function (this: Store, ...event) {
    held.push(() => receive.apply(this, event));
  });
  const touching = Promise.all([map.touch("early", null), map.touch("late", null)]);
  await waitFor(() => expect(map.has("late")).toBe(false));
  const changes = map.changes();
  behind.mockRestore();
  for (const deliver of held) deliver();
  expect(await touching).toMatchObject([true, true]);
  expect((await changes.next()).value).toMatchObject({ type: "set", key: "late", value: 1 });
});

it("keeps all maps in one directory under the cluster's", async () => {
  const cluster: Cluster = { ...nodes[0]!.cluster, stateDirectory: folder };
  const alone = { nodes: [1] };
  const maps = [await replicatedMap(cluster, "a", alone), await replicatedMap(cluster, "b")];
  expect(readdirSync(folder)).toEqual(["store-default"]);
  await maps[1]!.set("key", 1);
  for (const map of maps) await map.close();
  await using again = await replicatedMap(cluster, "b", alone);
  expect(again.get("key")).toBe(1);
});

it("reuses the room of old values and of old entries of the log", async () => {
  const options = { storage: storageOf(1), nodes: [1], maxStoreBytes: 2 ** 20 };
  const map = await replicatedMap(nodes[0]!.cluster, "m", options);
  for (let i = 0; i < 70; i++) await map.set(`${i % 5}`, `${i}`.padEnd(100_000));
  await map.close();
  expect(statSync(join(storageOf(1), "store.db")).size).toBeLessThan(1.5 * 2 ** 20);
  await using again = await replicatedMap<string>(nodes[0]!.cluster, "m", options);
  expect(again.get("4")!.trim()).toBe("69");
});

it("takes the writes of a member whose directory was restored from a backup", async () => {
  const [, , three] = await Promise.all([open(1), open(2), open(3)]);
  await three.close();
  cpSync(storageOf(3), join(folder, "backup"), { recursive: true });
  for (let run = 0; run < 2; run++) {
    await using map = await open(3);
    await map.increment("count");
  }
  rmSync(storageOf(3), { recursive: true });
  cpSync(join(folder, "backup"), storageOf(3), { recursive: true });
  expect(await (await open(3)).increment("count")).toBe(3);
});

it("forms no majority from a lagging member and one whose files were overwritten by a backup", async () => {
  const maps = await Promise.all([open(1), open(2), open(3)]);
  await maps[0].set("key", 1);
  await Promise.all([maps[1].close(), maps[2].close()]);
  const backup = readdirSync(storageOf(3), { withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ name }) => join(storageOf(3), name))
    .map((path) => [path, readFileSync(path)] as const);
  const three = await open(3);
  await three.set("key", 2);
  await Promise.all([maps[0].close(), three.close()]);
  for (const [path, bytes] of backup) writeFileSync(path, bytes);
  const reopened = [open(2), open(3)];
  const reasons = async () => (await nodes[1]!.cluster.health()).reasons.join();
  await waitFor(async () =>
    expect(await reasons()).toContain("there is no majority; waiting for nodes 1, 3"),
  );
  for (const map of await Promise.all([open(1), ...reopened])) expect(await map.read("key")).toBe(2);
});

it("ends the wait of close while the disk hangs", async () => {
  const [one] = await Promise.all([openInThread(1), openInThread(2), openInThread(3)]);
  const { sync } = StoreDirectory.prototype;
  let resume!: () => void;
  const resumed = new Promise<void>((resolve) => {
    resume = resolve;
  });
  const hanging = vi.spyOn(StoreDirectory.prototype, "sync").mockImplementation(function (
    this: StoreDirectory,
  ) {
    return resumed.then(() => sync.call(this));
  });
  await expect(one.set("key", 1, { waitMs: 100 })).rejects.toMatchObject({ name: "OutcomeUnknownError" });
  const unlimited = one.close();
  await one.close({ waitMs: 1 });
  await expect(open(1)).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
  hanging.mockRestore();
  resume();
  await unlimited;
  await open(1);
});

it("keeps a member whose disk refuses a write from counting, and gives its watcher every change when there is room", async () => {
  const warning = vi.spyOn(process, "emitWarning").mockReturnValue();
  const starting = vi.spyOn(Store.prototype, "start");
  const [one, two, three] = await Promise.all([open(1), open(2), openInThread<string>(3)]);
  await three.set("before", "kept");
  const { id } = three.replicated;
  const changes = three.changes();
  const { connection } = (starting.mock.contexts[0] as Store).directory;
  const reclaimRoom = vi.spyOn(StoreDirectory.prototype, "reclaimRoom").mockReturnValue(false);
  connection.exec("PRAGMA max_page_count = 1");
  const keys = Array.from({ length: 500 }, (_, i) => `key ${i}`);
  await Promise.all(keys.map((key, i) => one.set(key, i)));
  await waitFor(() => expect(three.replicated.readOnlyReason?.code).toBe("diskFull"));
  await expect(three.set("refused", "")).rejects.toMatchObject({ name: "StoreFullError" });
  expect(three.get("before")).toBe("kept");
  expect(warning.mock.calls.join()).toContain("will rejoin when the disk has free space");
  await two.close();
  const [writing, reading] = [one.set("after", 1), three.read("key 499")];
  await waitFor(() => expect(one.replicated.writable).toBe(false));
  connection.exec("PRAGMA max_page_count = 1000000");
  reclaimRoom.mockRestore();
  expect(await reading).toBe(499);
  expect(await writing).toBe(502);
  expect(three.replicated.id).toEqual(id);
  const seen: string[] = [];
  for await (const { key } of changes) if (seen.push(key) === 501) break;
  expect(seen).toEqual([...keys, "after"]);
});

it("drops a member from the group that takes none of its messages, and lets it catch up", async () => {
  const [one, , three] = await Promise.all([open(1), open(2), openInThread<string>(3)]);
  const { receive } = Store.prototype;
  const held: (() => void)[] = [];
  const hanging = vi.spyOn(Store.prototype, "receive").mockImplementation(function (this: Store, ...event) {
    held.push(() => receive.apply(this, event));
  });
  // A thread that hangs does not say what it has taken, either.
  const { post } = Outbox.prototype;
  const silent = vi.spyOn(Outbox.prototype, "post").mockImplementation(function (
    this: Outbox<unknown>,
    message,
  ) {
    if ((message as { type: string }).type === "taken") held.push(() => post.call(this, message));
    else post.call(this, message);
  });
  const large = one as ReplicatedMap<unknown>;
  for (let i = 0; i < 10; i++) await large.set("large", `${i}`.repeat(4_000_000));
  await waitFor(() => expect(one.replicated.members.length).toBe(2));
  hanging.mockRestore();
  silent.mockRestore();
  for (const deliver of held) deliver();
  expect((await three.read("large"))![0]).toBe("9");
});

/** A program that writes until a write fails, prints the reason, and then reads its own copy. */
const WRITES_ON = `
  import { connect } from "@corosync/client";
  import { replicatedMap } from "@corosync/replica";
  const cluster = await connect({ socketDirectory: process.argv[1] });
  const map = await replicatedMap(cluster, "orders", { storage: process.argv[2] });
  for (let i = 0; ; i++) await map.set("key " + i, i).catch(({ name, message }) => {
    if (name === "OutcomeUnknownError") return;
    console.log(message, map.get("key 1"));
    process.exit();
  });
`;

it("refuses the writes of a member whose files may not grow, while the others continue", async () => {
  const args = [WRITES_ON, nodes[2]!.socketDirectory, storageOf(3)];
  const node = [process.execPath, "--input-type=module", "-e", ...args];
  const [one, , three] = await Promise.all([open(1), open(2), open(3)]);
  await three.close();
  const limited = ["-c", 'ulimit -f 2000; exec "$@"', "sh", ...node];
  const { stdout } = await promisify(execFile)("/bin/sh", limited, { cwd: import.meta.dirname });
  expect(stdout).toMatch(/CS_ERR_NO_SPACE.* the disk of the store "default" is full.* 1\n$/);
  await one.set("after", 1);
  expect(one.size).toBeGreaterThan(10);
});
