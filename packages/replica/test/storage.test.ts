import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterEach, beforeEach, expect, it } from "vitest";
import { replicatedMap } from "../src/index.ts";
import { MemoryCluster, type MemoryNode } from "./memory-cluster.ts";

let ring: MemoryCluster;
let folder: string;
let nodes: MemoryNode[];
beforeEach(async () => {
  ring = new MemoryCluster(3);
  folder = mkdtempSync(join(tmpdir(), "storage-"));
  nodes = await Promise.all([1, 2, 3].map((nodeId) => ring.start(nodeId)));
});
afterEach(async () => {
  await ring.stop();
  rmSync(folder, { recursive: true });
});

const storageOf = (nodeId: number) => join(folder, `${nodeId}`);
const open = (nodeId: number, options = {}) =>
  replicatedMap<number>(nodes[nodeId - 1]!.cluster, "orders", { storage: storageOf(nodeId), ...options });

it("brings back all that was written after everybody has ended, as soon as a majority is there", async () => {
  const maps = await Promise.all([open(1), open(2), open(3)]);
  await Promise.all(maps.map((map, i) => map.set(`key ${i}`, i)));
  await expect(replicatedMap(nodes[2]!.cluster, "orders")).rejects.toThrow("The state is kept with storage");
  await Promise.all(maps.map((map) => map.close()));
  await expect(open(1, { waitMs: 300 })).rejects.toThrow("there is no majority; waiting for nodes 2, 3");
  const [one] = await Promise.all([open(1), open(3)]);
  expect(Object.fromEntries(one)).toEqual({ "key 0": 0, "key 1": 1, "key 2": 2 });
  expect([one.replicated.id, one.replicated.created]).toEqual([maps[0].replicated.id, false]);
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

/** A program that writes until a write fails, and prints the reason. */
const WRITES_ON = `
  import { connect } from "@corosync/client";
  import { replicatedMap } from "@corosync/replica";
  const cluster = await connect({ socketDirectory: process.argv[1] });
  const map = await replicatedMap(cluster, "orders", { storage: process.argv[2] });
  for (let i = 0; ; i++) await map.set("key " + i, i).catch(async () => {
    console.log((await map.replicated.ended).message);
    process.exit();
  });
`;

it("stops a member whose disk takes no more, and the others go on", async () => {
  const words = [WRITES_ON, nodes[2]!.socketDirectory, storageOf(3)];
  const node = [process.execPath, "--input-type=module", "-e", ...words];
  const [one] = await Promise.all([open(1), open(2)]);
  const limited = ["-c", 'ulimit -f 40; exec "$@"', "sh", ...node];
  const { stdout } = await promisify(execFile)("/bin/sh", limited, { cwd: import.meta.dirname });
  expect(stdout).toMatch(/^storage \S+: CS_ERR_FAILED_OPERATION\. EFBIG/);
  await one.set("after", 1);
  expect(one.size).toBeGreaterThan(10);
});
