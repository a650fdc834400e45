import { execFile } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, expect, it } from "vitest";
import { type ReplicatedMap, replicatedMap } from "../src/index.ts";
import { LevelDisk } from "../src/level-disk.ts";
import { MemoryCluster, type MemoryNode } from "./memory-cluster.ts";

const NODES = [1, 2, 3];
const OWNER = { name: "map:orders", nodeId: 1, version: "map 2" };

let ring: MemoryCluster;
let folder: string;
beforeEach(() => {
  ring = new MemoryCluster(NODES.length);
  folder = mkdtempSync(join(tmpdir(), "storage-"));
});
afterEach(async () => {
  await ring.stop();
  rmSync(folder, { recursive: true });
});

const storageOf = (nodeId: number) => join(folder, `${nodeId}`);

function openMap(node: MemoryNode, nodeId: number): Promise<ReplicatedMap<number>> {
  return replicatedMap<number>(node.cluster, "orders", { storage: storageOf(nodeId) });
}

function startAll(): Promise<MemoryNode[]> {
  return Promise.all(NODES.map((nodeId) => ring.start(nodeId)));
}

it("brings back all that was written after everybody has ended, as soon as a majority is there", async () => {
  const maps = await Promise.all((await startAll()).map((node, i) => openMap(node, i + 1)));
  await Promise.all(maps.map((map, i) => map.set(`key ${i}`, i)));
  await maps[0]!.set("last", 9);
  const { id } = maps[0]!.replicated;
  await ring.stop();

  const nodes = await startAll();
  const first = openMap(nodes[0]!, 1);
  const waits = new Promise((resolve) => setTimeout(resolve, 500, "waits"));
  expect(await Promise.race([first, waits])).toBe("waits");
  const second = await openMap(nodes[1]!, 2);
  const again = await first;
  expect(again.replicated.id).toBe(id);
  expect(Object.fromEntries(again)).toEqual({ "key 0": 0, "key 1": 1, "key 2": 2, last: 9 });
  await second.set("last", 10);
  expect(again.replicated.voters).toHaveLength(3);
  const gone = again.replicated.voters.find((voter) => voter.startsWith("3."))!;
  again.replicated.forget(gone);
  await expect.poll(() => second.replicated.voters).toHaveLength(2);
  await again.close();
  await second.close();
});

it("refuses members that keep nothing, and directories of others", async () => {
  const nodes = await startAll();
  const maps = await Promise.all(nodes.map((node, i) => openMap(node, i + 1)));
  await expect(openMap(nodes[0]!, 1)).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
  await maps[2]!.close();
  await expect(replicatedMap(nodes[2]!.cluster, "orders")).rejects.toThrow(
    'the state is kept by version "map 2, kept on disk" of the code, and this is "map 2"',
  );
  for (const map of maps) await map.close();
  await expect(openMap(nodes[1]!, 1)).rejects.toThrow(
    "it belongs to map:orders of node 1, and this is map:orders of node 2",
  );
  await expect(replicatedMap(nodes[0]!.cluster, "stock", { storage: storageOf(1) })).rejects.toThrow(
    "and this is map:stock",
  );
  await expect(LevelDisk.open(storageOf(1), { ...OWNER, version: "map 3" })).rejects.toMatchObject({
    code: "CS_ERR_VERSION",
  });
});

/** A program that writes until a write fails, and prints the reason. */
const WRITES_ON = `
  import { connect } from "@corosync/client";
  import { replicatedMap } from "@corosync/replica";
  const cluster = await connect({ socketDirectory: process.argv[1] });
  const map = await replicatedMap(cluster, "orders", { storage: process.argv[2] });
  for (let i = 0; ; i++) await map.set("key " + i, i).catch((error) => {
    console.log(error.code, error.cause.message);
    process.exit();
  });
`;

it("ends the part of a member whose disk takes no more, and the others go on", async () => {
  const nodes = await startAll();
  const words = [WRITES_ON, nodes[2]!.socketDirectory, storageOf(3)];
  const limited = 'ulimit -f 40; exec "$@"';
  const node = [process.execPath, "--input-type=module", "-e", ...words];
  const ended = promisify(execFile)("/bin/sh", ["-c", limited, "sh", ...node], { cwd: import.meta.dirname });
  const [one, two] = await Promise.all([openMap(nodes[0]!, 1), openMap(nodes[1]!, 2)]);
  const { stdout } = await ended;
  expect(stdout).toMatch(
    /^CS_ERR_LIBRARY storage \S+: CS_ERR_FAILED_OPERATION\. IO error: \S+: File too large\.$/m,
  );
  await one.set("after", 1);
  expect(one.size).toBeGreaterThan(10);
  await one.close();
  await two.close();
});

it("finds a record that is damaged or missing", async () => {
  const record = (place: number) =>
    `{"id":"1.d.x","life":1,"history":"","ancestors":[],"promised":0,"agreed":0,"from":${place},"fromTerm":0,"voters":{"at":0,"ids":[]}}`;
  const write = async (directory: string) => {
    const disk = await LevelDisk.open(directory, OWNER);
    for (let place = 0; place < 5; place++) await disk.append(record(place));
    await disk.close();
  };
  const whole = storageOf(1);
  await write(whole);
  const disk = await LevelDisk.open(whole, OWNER);
  expect(disk.saved?.saves.map(({ from }) => from)).toEqual([0, 1, 2, 3, 4]);
  await disk.replace(["piece 1", "piece 2"], () => null);
  await disk.replace(["piece 3", "piece 4"], () => record(5));
  await disk.close();
  const later = await LevelDisk.open(whole, OWNER);
  expect(later.saved).toMatchObject({ pieces: ["piece 3", "piece 4"], saves: [{ from: 5 }] });
  await later.close();

  const damaged = storageOf(2);
  await write(damaged);
  const file = readdirSync(damaged).find((name) => name.endsWith(".log"))!;
  const bytes = readFileSync(join(damaged, file));
  bytes[bytes.indexOf('"from":2') + 7]! ^= 1;
  writeFileSync(join(damaged, file), bytes);
  for (const _time of ["first", "second"])
    await expect(LevelDisk.open(damaged, OWNER)).rejects.toMatchObject({ code: "CS_ERR_FAILED_OPERATION" });
});
