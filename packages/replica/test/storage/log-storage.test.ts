import { describe, expect, it, vi } from "vitest";
import { DATABASE, type Directory } from "../../src/storage/directory.ts";
import { SimulatedDisk } from "../../src/storage/simulated-disk.ts";
import { term } from "../protocol/samples.ts";
import { StoredMember } from "./stored-member.ts";

const settle = () => new Promise(setImmediate);
const open = (disk: SimulatedDisk, changes: (directory: Directory) => Partial<Directory> = () => ({})) => {
  const directory = disk.open(queueMicrotask);
  return new StoredMember({ ...directory, ...changes(directory) });
};

/** A disk with a term and the commands 1 and 2, in two transactions. */
async function usedDisk() {
  const disk = new SimulatedDisk();
  const member = open(disk);
  await member.append(1);
  await member.append(2);
  return { disk, member };
}

it("keeps every entry that was durable, and none that was never written, wherever the power is cut", {
  tags: "slow",
}, async () => {
  let seed = 1;
  const below = (limit: number) => {
    seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
    return Math.floor((seed / 2 ** 32) * limit);
  };
  const disk = new SimulatedDisk();
  let [durable, written, lost] = [0, 0, 0];
  for (let run = 0; run < 100; run++) {
    const syncs: (() => void)[] = [];
    const member = new StoredMember(disk.open((sync) => syncs.push(sync)));
    const { log, sequences } = member;
    expect(sequences).toEqual(sequences.map((_, i) => i + 1));
    expect(log.lastIndex).toBeGreaterThanOrEqual(durable);
    expect(log.lastIndex).toBeLessThanOrEqual(written);
    expect(member.keepsId || durable === 0).toBe(true);
    lost += Number(log.lastIndex < written);
    for (let steps = below(8); steps >= 0; steps--) {
      if (below(2) === 0 || syncs.length === 0) void member.append(member.sequences.length + 1);
      else syncs.splice(below(syncs.length), 1)[0]!();
      await settle();
    }
    [durable, written] = [Math.max(durable, log.durableIndex), log.lastIndex];
    if (below(4) === 0) disk.killProgram();
    else disk.cutPower(below);
  }
  expect(lost, "cuts that lost entries which were not synced").toBeGreaterThan(20);
});

it("counts entries as durable only after their sync, and syncs those that came meanwhile together", async () => {
  const { disk } = await usedDisk();
  const syncs: (() => void)[] = [];
  const member = open(disk, () => ({ sync: () => new Promise((resolve) => syncs.push(resolve)) }));
  for (const sequence of [3, 4, 5]) void member.append(sequence);
  const durable = [member.log.durableIndex];
  for (let i = 0; i < 2; i++) {
    syncs[i]!();
    await settle();
    durable.push(member.log.durableIndex);
  }
  member.storage.commit();
  expect(durable).toEqual([0, 4, 6]);
  expect(syncs).toHaveLength(2);
});

it("replaces truncated entries, and deletes those that the log has dropped", async () => {
  const { disk, member } = await usedDisk();
  member.log.truncate(2);
  await member.append(3, 4);
  expect(open(disk).sequences).toEqual([1, 3, 4]);
  disk.killProgram();
  const next = open(disk);
  next.log.commitTo(3);
  next.copy.applyCommitted(Number.POSITIVE_INFINITY);
  next.log.keptBytes = 0;
  next.log.compact(3);
  await next.append();
  expect(next.database.connection.all("SELECT id FROM log")).toEqual([[4]]);
  const last = open(disk);
  expect(last.sequences).toEqual([4]);
  expect(last.copy.appliedIndex).toBe(3);
  expect(last.log.lastTerm).toEqual({ ...term(1), index: 1 });
});

it.each(["sync", "checkInPlace"] as const)("counts nothing as durable once %s has failed", async (method) => {
  const { disk } = await usedDisk();
  let isBroken = true;
  const fail = () => {
    if (isBroken) throw new Error("broken");
  };
  const member = open(disk, () =>
    method === "sync" ? { sync: async () => fail() } : { checkInPlace: fail },
  );
  await member.append();
  isBroken = false;
  await member.append(3);
  expect(member.errors).toEqual([new Error("broken")]);
  expect(member.log.durableIndex).toBe(0);
});

it("keeps what it has acknowledged after a failed sync and a restart, when the power is cut", async () => {
  const { disk, member } = await usedDisk();
  disk.failNextSync();
  await member.append(3);
  expect(member.errors).toMatchObject([{ code: "EIO" }]);
  disk.killProgram();
  const restarted = open(disk);
  await restarted.append(4);
  expect(restarted.log.durableIndex).toBe(5);
  disk.cutPower(() => 0);
  expect(open(disk)).toMatchObject({ keepsId: true, sequences: [1, 2, 3, 4] });
});

describe("the stamp", () => {
  it("is durable before the first vote, and is replaced once a second without delaying an entry", async () => {
    const stamps: (() => void)[] = [];
    const member = open(new SimulatedDisk(), () => ({
      replace: () => new Promise((resolve) => stamps.push(resolve)),
    }));
    const step = async (nowMs: number) => {
      member.nowMs = nowMs;
      void member.append(nowMs);
      await settle();
      return { durableIndex: member.log.durableIndex, stamps: stamps.length };
    };
    expect(await step(0)).toEqual({ durableIndex: 0, stamps: 1 });
    stamps[0]!();
    expect(await step(999)).toEqual({ durableIndex: 3, stamps: 1 });
    expect(await step(1000)).toEqual({ durableIndex: 4, stamps: 2 });
    expect(await step(3000)).toEqual({ durableIndex: 5, stamps: 2 });
    const idle = vi.fn();
    void member.storage.idle().then(idle);
    await settle();
    expect(idle).not.toHaveBeenCalled();
  });

  it("may fail, as may the note of a sync", async () => {
    const member = open(new SimulatedDisk(), () => ({
      replace: () => Promise.reject(new Error("no room")),
      overwrite: () => {
        throw new Error("no room");
      },
    }));
    await member.append(1);
    expect(member.errors).toEqual([]);
    expect(member.log.durableIndex).toBe(2);
  });
});

describe("a member keeps its log, but not its id,", () => {
  const other = { inode: "other", birth: "" };
  const reading = (name: string, change: (text: string) => string | null) => (directory: Directory) => ({
    read: (each: string) => (each === name ? change(directory.read(each)!) : directory.read(each)),
  });

  it.each<[string, (directory: Directory) => Partial<Directory>]>([
    [
      "the database is a copy",
      (real) => ({ identity: (name) => (name === DATABASE ? other : real.identity(name)) }),
    ],
    [
      "the stamp is a copy",
      (real) => ({ identity: (name) => (name === "stamp" ? other : real.identity(name)) }),
    ],
    ["the stamp is missing", reading("stamp", () => null)],
    ["the stamp is damaged", reading("stamp", (text) => text.slice(1))],
    ["the stamp is another member's", reading("stamp", (text) => text.replace("run", "another"))],
    ["the stamp has seen a later transaction", reading("stamp", (text) => text.replace(",1]]", ",3]]"))],
    ["a transaction that was synced is missing", reading("synced", (text) => text.replace(",2]", ",3]"))],
  ])("if %s", async (_, change) => {
    const { disk } = await usedDisk();
    expect(open(disk).keepsId).toBe(true);
    disk.killProgram();
    expect(open(disk, change)).toMatchObject({ keepsId: false, sequences: [1, 2] });
  });

  it("if a file has the same inode and another birth time, unless one of them is unknown", async () => {
    const born = (birth: string) => (real: Directory) => ({
      identity: (name: string) => ({ ...real.identity(name)!, birth }),
    });
    const disk = new SimulatedDisk();
    await open(disk, born("1")).append(1);
    expect(["1", "", "2"].map((birth) => open(disk.backUp(false), born(birth)).keepsId)).toEqual([
      true,
      true,
      false,
    ]);
  });

  it("and keeps the new id from then on, whatever the old one had synced", async () => {
    const backup = (await usedDisk()).disk.backUp();
    await open(backup).append(3);
    backup.cutPower((limit) => limit - 1);
    expect(
      open(
        backup,
        reading("synced", () => '["run 0",99]'),
      ).keepsId,
    ).toBe(true);
  });
});

it.each([
  ["UPDATE log SET entry = x'00' WHERE id = 2", "entry 2 of the log is missing or has a wrong checksum"],
  [
    "DELETE FROM records WHERE name IN (CAST('member' AS BLOB), CAST('prefix' AS BLOB))",
    "the database file is empty or missing",
  ],
  ["DELETE FROM log WHERE id = 3", "entry 3 of the log is missing"],
  ["DELETE FROM records WHERE name = CAST('member' AS BLOB)", "a record of the log is missing"],
  ["DELETE FROM records WHERE name = CAST('prefix' AS BLOB)", "a record of the log is missing"],
  [
    "UPDATE records SET checksum = 1 WHERE name = CAST('member' AS BLOB)",
    'the record "member" has a wrong checksum',
  ],
])("refuses a database after %s", async (sql, message) => {
  const { disk, member } = await usedDisk();
  member.database.connection.exec(sql);
  expect(() => open(disk)).toThrow(`the database is damaged: ${message}`);
});

it("refuses a database of another owner or format", async () => {
  const { disk, member } = await usedDisk();
  expect(() => new StoredMember(disk.backUp().open(queueMicrotask), "another")).toThrow(
    /CS_ERR_INVALID_PARAM.*it belongs to the store of node 1, not to another/,
  );
  member.database.setRecord("owner", { format: 4 });
  expect(() => open(disk)).toThrow("it has format 4, which is from a newer release");
});
