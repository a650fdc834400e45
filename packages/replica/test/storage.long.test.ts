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
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { replicatedMap } from "../src/index.ts";
import { LogFile } from "../src/storage/log-file.ts";
import { InProcessDaemons, type MemoryNode } from "./in-process-daemons.ts";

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

it("restores all writes after a full shutdown, as soon as a majority is up", async () => {
  const maps = await Promise.all([open(1), open(2), open(3)]);
  await Promise.all(maps.map((map, i) => map.set(`key ${i}`, i)));
  await using other = await connect({ socketDirectory: nodes[2]!.socketDirectory });
  await expect(replicatedMap(other, "orders")).rejects.toThrow("The store is kept with storage");
  await Promise.all(maps.map((map) => map.close()));
  await expect(open(1, { waitMs: 300 })).rejects.toThrow("there is no majority; waiting for nodes 2, 3");
  const [one] = await Promise.all([open(1), open(3)]);
  expect(Object.fromEntries(one)).toEqual({ "key 0": 0, "key 1": 1, "key 2": 2 });
  expect([one.replicated.id, one.replicated.created]).toEqual([maps[0].replicated.id, false]);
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
  expect(await health()).toEqual({ live: false, ready: false, reasons: [stopped] });
  await one.close();
  expect((await open(1)).get("key")).toBe(1);
  expect((await health()).live).toBe(true);
});

it("keeps all states in one directory under the cluster's, and another store in another", async () => {
  const cluster: Cluster = { ...nodes[0]!.cluster, stateDirectory: folder };
  const alone = { nodes: [1] };
  const maps = [await replicatedMap(cluster, "a", alone), await replicatedMap(cluster, "b")];
  await using _other = await replicatedMap(cluster, "a", { ...alone, store: "../Orders" });
  await using _memory = await replicatedMap(cluster, "a", { ...alone, store: "memory", storage: false });
  expect(readdirSync(folder).sort()).toEqual(["store-%2e%2e%2f%4frders", "store-default"]);
  await maps[1]!.set("key", 1);
  for (const map of maps) await map.close();
  await using again = await replicatedMap(cluster, "b", alone);
  expect([again.get("key"), _other.get("key")]).toEqual([1, undefined]);
});

it("opens a directory whose log is far longer than what a member keeps in memory", async () => {
  const options = { storage: storageOf(1), nodes: [1], maxStoreBytes: 2 ** 20 };
  const map = await replicatedMap(nodes[0]!.cluster, "m", options);
  for (let i = 0; i < 70; i++) await map.set(`${i % 5}`, `${i}`.padEnd(100_000));
  await map.close();
  expect(statSync(join(storageOf(1), "log")).size).toBeGreaterThan(6 * 2 ** 20);
  await using again = await replicatedMap<string>(nodes[0]!.cluster, "m", options);
  expect(again.get("4")!.trim()).toBe("69");
});

it("takes little more disk for a string of JSON than its length", async () => {
  await using map = await replicatedMap(nodes[0]!.cluster, "m", { storage: storageOf(1), nodes: [1] });
  const json = JSON.stringify(Array.from({ length: 10_000 }, () => ({ a: "b" })));
  await map.set("key", json);
  expect(statSync(join(storageOf(1), "log")).size).toBeLessThan(1.1 * json.length);
});

it("takes the writes of a member whose directory was restored from a backup", async () => {
  await Promise.all([open(1), open(2)]);
  await (await open(3)).close();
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
  await expect(replicatedMap(nodes[0]!.cluster, "orders", { learner: true, waitMs: 500 })).rejects.toThrow(
    "there is no majority",
  );
  for (const map of await Promise.all([open(1), ...reopened])) expect(await map.read("key")).toBe(2);
});

it("ends the wait of close while the disk hangs", async () => {
  const [one] = await Promise.all([open(1), open(2), open(3)]);
  const append = LogFile.prototype.append;
  let resume!: () => void;
  const resumed = new Promise<void>((resolve) => {
    resume = resolve;
  });
  const hanging = vi.spyOn(LogFile.prototype, "append").mockImplementation(function (this: LogFile, record) {
    return resumed.then(() => append.call(this, record));
  });
  await expect(one.set("key", 1, { waitMs: 100 })).rejects.toMatchObject({ code: "CS_ERR_LIBRARY" });
  const unlimited = one.close();
  await one.close({ waitMs: 0 });
  await expect(open(1)).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
  hanging.mockRestore();
  resume();
  await unlimited;
  await open(1);
});

/** A program that writes until a write fails, prints the reason, and then reads what another has written. */
const WRITES_ON = `
  import { connect } from "@corosync/client";
  import { replicatedMap } from "@corosync/replica";
  const cluster = await connect({ socketDirectory: process.argv[1] });
  const map = await replicatedMap(cluster, "orders", { storage: process.argv[2] });
  for (let i = 0; ; i++) await map.set("key " + i, i).catch(async ({ message }) => {
    console.log(message, await map.delete("key 0"), await map.read("key 1"));
    process.exit();
  });
`;

it("refuses the writes of a member whose disk is full, but not its deletes and reads, while the others continue", async () => {
  const args = [WRITES_ON, nodes[2]!.socketDirectory, storageOf(3)];
  const node = [process.execPath, "--input-type=module", "-e", ...args];
  const [one] = await Promise.all([open(1), open(2)]);
  const limited = ["-c", 'ulimit -f 40; exec "$@"', "sh", ...node];
  const { stdout } = await promisify(execFile)("/bin/sh", limited, { cwd: import.meta.dirname });
  expect(stdout).toMatch(/CS_ERR_NO_SPACE.* the disk of the store "default" is full.* true 1\n$/);
  await one.set("after", 1);
  expect(one.size).toBeGreaterThan(10);
});
