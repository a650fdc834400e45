import { statSync } from "node:fs";
import { describe, expect, it, vi } from "vitest";
import { StoreReader } from "../../src/api/store-reader.ts";
import { replicatedMap } from "../../src/index.ts";
import { openSqlite } from "../../src/storage/sqlite.ts";
import { failWith } from "../coded-errors.ts";
import { StoreGroup } from "./store-group.ts";

const LARGE = "x".repeat(100_000);

async function alone() {
  const group = new StoreGroup();
  const opened = await group.open();
  const set = (key: string, value: unknown) => group.run(opened.map.set(key, value), 0);
  await set("first", 1);
  return { group, set, ...opened };
}

it("has its writes after a restart, and leaves no timer and no member behind", async () => {
  const { group, map } = await alone();
  await group.run(map.close(), 0);
  await group.pass(100);
  expect(group.clock.timers.size).toBe(0);
  expect(group).toMatchObject({ joined: [], warnings: [] });
  const again = await group.open(1, { maxStoreBytes: 2 ** 21 });
  await group.pass(200);
  expect(await group.run(again.map.read("first"), 0)).toBe(1);
  expect(again.map.replicated.id).toEqual(map.replicated.id);
  expect(group.warnings).toEqual([expect.stringContaining("applies only to a new store")]);
});

it("refuses a write beyond the queue's limit in a later turn, so that a retry cannot block the queue", async () => {
  const { group, map } = await alone();
  const abort = new AbortController();
  const refusals: string[] = [];
  for (let count = 0; count < 700; count++)
    map.set("key", LARGE, { signal: abort.signal }).catch(({ name }) => refusals.push(name));
  for (let step = 0; step < 100; step++) await Promise.resolve();
  expect(refusals).toEqual([]);
  abort.abort();
  await group.pass(100);
  expect(refusals).toContain("NotAppliedError");
});

it("reports the changes of a map to its watcher, and removes expired entries", async () => {
  const { group, map, cluster, set } = await alone();
  const other = await group.run(replicatedMap(cluster, "other"));
  const changes = map.changes();
  await group.run(other.set("first", 0));
  await set("first", 2);
  for (const ttlMs of [5000, 300]) await group.run(map.touch("first", ttlMs));
  expect((await group.run(changes.next())).value).toMatchObject({ type: "set", value: 2, was: 1 });
  expect((await group.run(changes.next(), 300)).value).toEqual({ type: "expire", key: "first", was: 2 });
});

it("dumps a map as it was at one moment, and forgets a dump that is given up", async () => {
  const { group, map, set } = await alone();
  for (const key of "abc") await set(key, LARGE);
  const dump = map.dump();
  const nextLine = async () => JSON.parse((await group.run(dump.next())).value!);
  await nextLine();
  expect(await nextLine()).toMatchObject({ key: "first" });
  await set("b", "short");
  expect((await nextLine()).key).toBe("a");
  expect((await nextLine()).value.length).toBeGreaterThan(LARGE.length);
  await group.run(dump.return());
  expect(group.store().state.tables.observers.size).toBe(0);
});

describe("restore", () => {
  it("keeps the expiry times, and leaves the key of an expired entry alone", async () => {
    const { group, map } = await alone();
    for (const [key, ttlMs] of Object.entries({ expired: 1000, replaced: 1000, live: 60_000 }))
      await group.run(map.set(key, "old", { ttlMs }));
    const { expiresAtMs } = map.getEntry("live")!;
    const dump = [...map.dumpLocal()];
    await group.run(map.clear());
    await group.run(map.set("replaced", "new"));
    group.clock.advance(1000);
    expect(await group.run(map.restore(dump))).toBe(4);
    expect(Object.fromEntries(map)).toEqual({ first: 1, live: "old", replaced: "new" });
    expect([map.getEntry("live")!.expiresAtMs, map.getEntry("first")!.expiresAtMs]).toEqual([
      expiresAtMs,
      null,
    ]);
  });

  it("gives an entry of format 1 the time to live that it had left", async () => {
    const { group, map } = await alone();
    await group.run(map.restore(['{"format":1}', `{"key":"a","value":"'","ttlMs":5000}`, '{"end":true}']));
    expect(map.getEntry("a")!.expiresAtMs).toBe(map.replicated.timeMs + 5000);
  });

  /** Returns a map that has lost its majority, and a dump with an entry that expires in five seconds. */
  async function withoutMajority() {
    const group = new StoreGroup();
    const open = (nodeId: number) => group.open(nodeId, { nodes: [1, 2] });
    const [{ map }, two] = await Promise.all([open(1), open(2)]);
    await group.run(map.set("token", "valid", { ttlMs: 5000 }));
    const dump = [...map.dumpLocal()];
    await group.run(two.map.close());
    return { group, map, dump, open };
  }

  it("skips an entry that expires during the wait for a majority", async () => {
    const { group, map, dump, open } = await withoutMajority();
    const restoring = map.restore(dump);
    await group.settle();
    group.clock.advance(5000);
    await open(2);
    await group.run(restoring);
    expect(map.has("token")).toBe(false);
  });

  it("ends the wait for a majority when its lock is lost", async () => {
    const { group, map, dump } = await withoutMajority();
    const lost = new AbortController();
    const lock = { name: "restore", token: 1n, held: true, signal: lost.signal };
    const refused = expect(map.restore(dump, { lock })).rejects.toMatchObject({ name: "LockLostError" });
    await group.settle();
    lock.held = false;
    lost.abort();
    await refused;
  });
});

describe("waitMs", () => {
  it("does not end a burst of writes while they are being applied", async () => {
    const { group, map } = await alone();
    group.onMessage = () => group.clock.advance(50);
    const startMs = group.clock.monotonicMs();
    await group.run(Promise.all(Array.from({ length: 12 }, () => map.set("key", LARGE, { waitMs: 400 }))));
    expect(group.clock.monotonicMs() - startMs).toBeGreaterThan(400);
  });

  it("counts for each step of clear", { tags: "slow" }, async () => {
    const { group, map } = await alone();
    await group.run(map.update({ set: Object.fromEntries(Array.from({ length: 1000 }, (_, i) => [i, i])) }));
    group.onMessage = (bytes) => group.clock.advance(Buffer.from(bytes).includes("clear") ? 600 : 0);
    expect(await group.run(map.clear({ waitMs: 1000 }))).toBe(1001);
  });

  it("ends the calls of a store that makes no progress, and says which write may be applied", async () => {
    const { group, map } = await alone();
    group.joined = [];
    const limit = { waitMs: 500 };
    const calls = [map.set("sent", LARGE, limit), map.set("queued", LARGE, limit), map.sync(limit)];
    const names = await group.run(Promise.all(calls.map((call) => call.catch(({ name }) => name))), 500);
    expect(names).toEqual(["OutcomeUnknownError", "NotAppliedError", "NotAppliedError"]);
  });
});

describe("a new member", () => {
  it("takes one snapshot while the store is overwritten, and reports its progress", {
    tags: "slow",
  }, async () => {
    const { group, map, set } = await alone();
    for (let i = 0; i < 8; i++) await set(`${i}`, LARGE);
    const messages = new Set<string | undefined>();
    let writes = 0;
    const write = async () => {
      while (writes < 25) {
        await map.set(`${writes++ % 8}`, `${writes}${LARGE}`);
        group.clock.advance(100);
        messages.add(group.store(2).readOnlyReason?.message);
      }
    };
    group.onMessage = () => void (writes === 0 && group.joined.length === 2 && write());
    const late = await group.open(2);
    expect(await group.run(late.map.read("0"))).toBe(`25${LARGE}`);
    expect([...messages].join()).toMatch(/catching up, and has received 0\.[1-7] MiB of about 0\.8 MiB/);
    const { tables } = group.store(2).state;
    expect(tables.database.record("generation")).toBe(1);
    expect(tables.hasObsolete).toBe(false);
  });

  it("takes over the vote of one without a directory that closes", async () => {
    const group = new StoreGroup();
    const first = await group.open(1, { storage: false });
    const second = await group.open(1, { storage: false });
    await group.run(first.map.set("key", 1));
    await group.run(first.map.close());
    expect(await group.run(second.map.increment("key"))).toBe(2);
  });
});

it("goes on without a lost majority once for each call of recover", { tags: "slow" }, async () => {
  const group = new StoreGroup();
  const nodes = [1, 2];
  const [one, two] = await Promise.all([group.open(1, { nodes }), group.open(2, { nodes })]);
  let other = two.map;
  for (const volume of ["second", "third"]) {
    await group.run(other.close());
    await group.pass(200);
    await expect(group.run(one.map.set("key", 1, { waitMs: 100 }))).rejects.toMatchObject({
      name: "NotAppliedError",
    });
    const lost = new Promise((resolve) => one.map.replicated.on("majorityLost", resolve));
    const opening = group.open(2, { nodes, storage: `${group.folder}/${volume}` });
    await group.run(lost);
    await group.pass(300);
    expect(one.map.replicated.readOnlyReason?.code).toBe("copiesGone");
    expect(group.warnings.join()).toContain("has lost its majority");
    await group.run(one.map.replicated.recover());
    other = (await opening).map;
    expect(group.warnings.splice(0).join()).toContain("is continuing without its lost majority");
  }
});

describe("another program", () => {
  it("that holds the write-ahead log is warned of once, and the room comes back when it has gone", {
    tags: "slow",
  }, async () => {
    const { group, set, health } = await alone();
    const reader = openSqlite(group.file(), "ro");
    reader.exec("BEGIN");
    reader.get("SELECT * FROM entries");
    for (let i = 0; i < 10; i++) await set("key", `${i}`.repeat(100_000));
    await group.pass(200);
    const warning = expect.stringContaining("until a reader of its database");
    expect(group.warnings).toEqual([warning]);
    expect(await health()).toEqual({ warning });
    reader.close();
    await group.pass(200);
    await set("key", 1);
    expect(await health()).toBeNull();
    expect(statSync(group.file("store.db-wal")).size).toBeLessThan(300_000);
  });

  it.each(["", "VACUUM;"])(
    "that runs %s a checkpoint costs a restart, but neither data nor the vote",
    async (sql) => {
      const { group, map, set } = await alone();
      const shell = openSqlite(group.file());
      shell.exec(`${sql} PRAGMA wal_checkpoint(TRUNCATE)`);
      shell.close();
      await expect(set("key", 1)).rejects.toThrow();
      expect(group.warnings).toEqual([expect.stringContaining("Keep the directory as it is, and restart")]);
      await group.run(map.close());
      const again = (await group.open()).map;
      expect(again.get("first")).toBe(1);
      expect(again.replicated.id).toEqual(map.replicated.id);
    },
  );
});

describe("an error", () => {
  it("of a read stops the member only if it proves damage", async () => {
    const { group, map, set } = await alone();
    const entry = vi.spyOn(StoreReader.prototype, "entry").mockImplementation(failWith("SQLITE_NOMEM"));
    expect(() => map.get("first")).toThrow(/OPERATION\. it has failed with SQLITE_NOMEM\.$/);
    await set("key", 1);
    entry.mockImplementation(failWith("SQLITE_CORRUPT"));
    expect(() => map.get("first")).toThrow("is damaged");
    expect((await group.run(map.replicated.ended)).message).toContain("Keep the directory");
  });

  it("of a read stops the member if the runtime reports no result code, but is not called damage", async () => {
    const { group, map } = await alone();
    vi.spyOn(StoreReader.prototype, "entry").mockImplementationOnce(failWith("ERR_SQLITE_ERROR"));
    expect(() => map.get("first")).toThrow(/OPERATION\. it has failed with ERR_SQLITE_ERROR\.$/);
    expect((await group.run(map.replicated.ended)).message).toContain("ERR_SQLITE_ERROR");
  });

  it("without a result code stops a member whose disk is full, and loses no acknowledged write", async () => {
    const { group, map } = await alone();
    const { connection } = group.store().directory;
    const { run } = connection;
    vi.spyOn(connection, "run").mockImplementation((...call) => {
      try {
        run(...call);
      } catch (error) {
        throw Object.assign(error as Error, { errcode: undefined });
      }
    });
    connection.exec("PRAGMA max_page_count = 1");
    const update = map.update({ delete: ["first"], set: { key: LARGE } });
    await expect(group.run(update)).rejects.toThrow("may or may not");
    expect((await group.run(map.replicated.ended)).message).toContain("disk is full");
    await group.run(map.close());
    const again = (await group.open()).map;
    expect([...again]).toEqual([["first", 1]]);
    expect(again.replicated.id).toEqual(map.replicated.id);
  });

  it.each([
    ["SQLITE_IOERR_WRITE", "it has failed"],
    ["SQLITE_BUSY", "Another program has locked"],
    ["ERR_SQLITE_ERROR", "it has failed"],
  ])("%s on a disk that has room stops the member, and half a command is not saved", async (code, text) => {
    const { group, map } = await alone();
    vi.spyOn(group.store().state.tables, "put").mockImplementationOnce(failWith(code));
    await expect(group.run(map.update({ delete: ["first"], set: { key: 1 } }))).rejects.toThrow(
      "may or may not",
    );
    expect((await group.run(map.replicated.ended)).message).toContain(text);
    expect(map.get("first")).toBe(1);
  });
});

describe("a full disk", () => {
  it("keeps the member out until there is room, and for longer each time", async () => {
    const { group, map, set } = await alone();
    const { directory } = group.store();
    const reserve = vi.spyOn(directory, "reserveForCheckpoint");
    vi.spyOn(directory, "reclaimRoom").mockReturnValueOnce(false);
    const pausesMs: number[] = [];
    for (let i = 0; i < 3; i++) {
      reserve.mockImplementationOnce(failWith("ENOSPC"));
      await expect(set("key", i)).rejects.toMatchObject({ name: "OutcomeUnknownError" });
      await expect(set("key", i)).rejects.toMatchObject({ name: "StoreFullError" });
      expect(group.joined).toEqual([]);
      expect(map.replicated.readOnlyReason?.code).toBe("diskFull");
      expect(map.replicated.usage.isDiskFull).toBe(true);
      const startMs = group.clock.monotonicMs();
      expect(await group.run(map.read("first"))).toBe(1);
      pausesMs.push(group.clock.monotonicMs() - startMs);
    }
    expect(pausesMs).toEqual([1000, 1000, 2000]);
    expect(group.warnings).toHaveLength(1);
  });

  it("makes caches give way, then refuses writes that add data, and takes deletes", async () => {
    const { group, map, cluster, set } = await alone();
    const cache = await group.run(replicatedMap(cluster, "cache", { evict: true }));
    await group.run(cache.set("page", LARGE));
    const { directory } = group.store();
    const volume = { ...directory.measure(), roomBytes: 2 ** 21 };
    const measure = vi.spyOn(directory, "measure").mockReturnValue(volume);
    await group.pass(300);
    await set("second", 2);
    await expect(set("third", 3)).rejects.toMatchObject({ name: "StoreFullError" });
    expect(cache.size).toBe(0);
    expect(await group.run(map.delete("first"))).toBe(true);
    expect(map.replicated.usage.isDiskFull).toBe(true);
    measure.mockRestore();
    await group.pass(300);
    await set("third", 3);
  });
});
