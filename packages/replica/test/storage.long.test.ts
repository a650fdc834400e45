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
import type { Cluster } from "@corosync/client";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { replicate, replicatedMap, type StateMachine } from "../src/index.ts";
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
  await expect(replicatedMap(nodes[2]!.cluster, "orders")).rejects.toThrow("The state is kept with storage");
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
  const stopped = expect.stringMatching(/map:orders"? has stopped: storage /);
  expect(warning).toHaveBeenCalledWith(stopped, "ReplicaWarning");
  expect(await health()).toEqual({ live: false, ready: false, reasons: [stopped] });
  await one.close();
  expect((await open(1)).get("key")).toBe(1);
  expect((await health()).live).toBe(true);
});

it("keeps states under the cluster's state directory, except those that cannot be or should not be", async () => {
  const cluster: Cluster = Object.create(nodes[0]!.cluster, { stateDirectory: { value: folder } });
  const alone = { nodes: [1] };
  await using map = await replicatedMap(cluster, "../Orders", alone);
  await map.set("key", 1);
  await using _learner = await replicatedMap(cluster, "../Orders", { ...alone, learner: true });
  await using _memory = await replicatedMap(cluster, "memory", { ...alone, storage: false });
  await using _merged = await replicate(cluster, "merged", {
    initial: () => 0,
    apply: () => 0,
    merge: Math.max,
  });
  expect(readdirSync(folder)).toEqual(["replica-map%3a%2e%2e%2f%4frders"]);
  await map.close();
  expect((await replicatedMap(cluster, "../Orders", alone)).get("key")).toBe(1);
});

it("is created by the voters that the engine names, and only when they are settled", async () => {
  const settle = (value: number) => nodes[0]!.map.setNumber("nodelist.voters_settled", "u32", value);
  nodes[0]!.map.setString("nodelist.voters", "1");
  settle(0);
  await expect(open(1, { waitMs: 500 })).rejects.toThrow("waiting for the peers to agree on their list");
  const opening = open(1);
  settle(1);
  expect((await opening).replicated.voters).toEqual([1]);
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
  await expect(replicatedMap(nodes[1]!.cluster, "orders", { learner: true, waitMs: 500 })).rejects.toThrow(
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

it("keeps a directory usable while its state cannot be serialized, until a command corrects it", async () => {
  vi.spyOn(process, "emitWarning").mockImplementation(() => undefined);
  const machine = {
    initial: () => ({ count: 0, value: null as unknown }),
    apply: (state: { count: number; value: unknown }, command: string) => {
      state.value = command === "correct" ? null : new Error("not serializable");
      return ++state.count;
    },
  };
  const start = () => replicate(nodes[0]!.cluster, "state", machine, { nodes: [1], storage: storageOf(1) });
  // This makes a snapshot due, now and at each start.
  const large = "x".repeat(9 * 2 ** 20);
  let count = 0;
  for (const commands of [[large, "small"], ["small", "correct"], ["correct"]]) {
    await using member = await start();
    for (const command of commands) expect(await member.propose(command)).toBe(++count);
  }
  expect(statSync(join(storageOf(1), "log")).size).toBeLessThan(2 ** 20);
});

describe("a rolling upgrade", () => {
  const list = { initial: (): number[] => [], apply: (items: number[], item: number) => items.push(item) };
  const counted = {
    version: 2,
    previous: list,
    migrate: (items: number[]) => ({ items }),
    initial: () => ({ items: [] as number[] }),
    apply: ({ items }: { items: number[] }, item: number) => items.push(item),
  };

  it.each(["memory", "disk"])("keeps every acknowledged write in %s", async (mode) => {
    const start = <State>(nodeId: number, machine: StateMachine<State, number, number>) =>
      replicate(
        nodes[nodeId - 1]!.cluster,
        "list",
        machine,
        mode === "disk" ? { storage: storageOf(nodeId) } : {},
      );
    const old = await Promise.all([1, 2, 3].map((nodeId) => start(nodeId, list)));
    const acknowledged: number[] = [];
    let isUpgrading = true;
    const writing = (async () => {
      while (isUpgrading) acknowledged.push((await old[2]!.propose(acknowledged.length)) - 1);
    })();
    const upgraded = [];
    for (const [i, member] of old.entries()) {
      isUpgrading = i < 2;
      if (!isUpgrading) await writing;
      await member.close();
      upgraded.push(await start(i + 1, counted));
    }
    expect(acknowledged.length).toBeGreaterThan(2);
    expect(await upgraded[0]!.propose(-1)).toBe(acknowledged.length + 1);
    for (const member of upgraded) {
      await member.sync();
      expect(member.state).toEqual({ items: [...acknowledged, -1] });
    }
  });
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

it("stops a member whose disk is full, while the others continue", async () => {
  const args = [WRITES_ON, nodes[2]!.socketDirectory, storageOf(3)];
  const node = [process.execPath, "--input-type=module", "-e", ...args];
  const [one] = await Promise.all([open(1), open(2)]);
  const limited = ["-c", 'ulimit -f 40; exec "$@"', "sh", ...node];
  const { stdout } = await promisify(execFile)("/bin/sh", limited, { cwd: import.meta.dirname });
  expect(stdout).toMatch(/^storage \S+: CS_ERR_FAILED_OPERATION\. EFBIG/);
  await one.set("after", 1);
  expect(one.size).toBeGreaterThan(10);
});
