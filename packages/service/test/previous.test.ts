import { describe, expect, it } from "vitest";
import { defineService } from "../src/index.ts";
import { backUp } from "./backup-steps.ts";
import { BankRing, schemaOf } from "./bank-ring.ts";

const BASE = { name: "journal", id: 20, requireQuorum: true };

const v1 = defineService({
  ...BASE,
  initial: () => ({ count: 0 }),
  commands: { add: (state) => `count ${++state.count}`, old: () => "old" },
  queries: { all: (state) => state },
});
const V2 = {
  ...BASE,
  version: 2,
  initial: () => ({ total: 100 }),
  upgrades: { 2: ({ count }) => ({ total: 10 * count }) },
  commands: {
    add(state, amount) {
      state.total += amount;
      return `total ${state.total}`;
    },
  },
  queries: { all: (state) => ({ ...state, isNew: true }) },
  schemas: { add: schemaOf((value) => ({ value: value ?? 1 })) },
};
const v2 = defineService({ ...V2, previous: v1 });
const v2Alone = defineService({ ...V2, previous: null });

function ringOf(service): BankRing {
  const ring = new BankRing(service);
  ring.form(1, 2, 3);
  return ring;
}

function install(ring: BankRing, nodeId: number, service): void {
  ring.start(nodeId, { service });
  ring.form(1, 2, 3);
}

async function usedRing(): Promise<BankRing> {
  const ring = ringOf(v1);
  await ring.teller(1).add();
  return ring;
}

it("runs the previous definition until all nodes are upgraded, and then only the new one", async () => {
  const ring = await usedRing();
  const seen: unknown[] = [];
  for (const nodeId of ring.nodeIds) {
    install(ring, nodeId, v2);
    const teller = ring.teller(1);
    seen.push([await teller.add(), await teller.all(), await teller.old().catch(({ code }) => code)]);
  }
  expect(seen).toEqual([
    ["count 2", { count: 2 }, "old"],
    ["count 3", { count: 3 }, "old"],
    ["total 31", { total: 31, isNew: true }, "CS_ERR_NOT_SUPPORTED"],
  ]);
  for (const nodeId of ring.nodeIds) {
    install(ring, nodeId, v2Alone);
    expect(await ring.teller(nodeId).add()).toBe(`total ${31 + nodeId}`);
  }
  expect(ring.nodeIds.flatMap((nodeId) => ring.errors(nodeId))).toEqual([]);
});

it("starts a new state with the definition of the version at which it runs", async () => {
  for (const service of [v2, v2Alone]) expect(await ringOf(service).teller(1).add()).toBe("total 101");
  const mixed = new BankRing(v2);
  install(mixed, 3, v1);
  expect(await mixed.teller(1).add()).toBe("count 1");
});

it("stays with the previous definition if the upgrade throws", async () => {
  const ring = await usedRing();
  const upgrades = { 2: ({ count }) => (count === 0 ? { total: 0 } : JSON.parse("")) };
  ring.crashAll(defineService({ ...V2, previous: v1, upgrades }));
  expect(await ring.teller(1).add()).toBe("count 2");
});

it("lets an upgrade give the pending timers new arguments, with their remaining times", async () => {
  const old = defineService({
    ...v1.definition,
    timerCommands: { expire: () => undefined },
    commands: {
      add: (_state, _none, { timers }) => timers.set("lease", 5000, "expire", 7, { pauseDuringOutage: true }),
    },
  });
  const convert = (_state, { timers, pendingTimers }) => {
    for (const { key, remainingMs, command, argument, pauseDuringOutage } of pendingTimers())
      timers.set(key, remainingMs, command, { amount: argument }, { pauseDuringOutage });
    return { total: 0 };
  };
  const timerCommands = { expire: (state, { amount }) => Object.assign(state, { total: amount }) };
  const ring = ringOf(old);
  await ring.teller(1).add();
  ring.run(2000);
  ring.crashAll(defineService({ ...V2, previous: old, upgrades: { 2: convert }, timerCommands }));
  ring.run(2999);
  expect(await ring.teller(1).all()).toMatchObject({ total: 0 });
  ring.run(1);
  expect(await ring.teller(1).all()).toMatchObject({ total: 7 });
});

it("merges with the definition of the running version", async () => {
  const merging = { requireQuorum: false };
  const old = defineService({ ...v1.definition, ...merging, merge: () => ({ count: 50 }) });
  const next = defineService({ ...V2, ...merging, previous: old, merge: () => ({ total: 70 }) });
  const ring = ringOf(old);
  const mergeAndAdd = async () => {
    for (const nodeId of ring.nodeIds) ring.form(nodeId);
    for (const nodeId of ring.nodeIds) await ring.teller(nodeId).add();
    ring.form(1, 2, 3);
    return await ring.teller(1).add();
  };
  install(ring, 1, next);
  expect(await mergeAndAdd()).toBe("count 51");
  ring.crashAll(next);
  expect(await mergeAndAdd()).toBe("total 71");
});

describe("a release whose previous is null", () => {
  it("converts an older state before it serves, even while a node is absent", async () => {
    const ring = await usedRing();
    for (const nodeId of [1, 2]) ring.start(nodeId, { service: v2Alone });
    ring.form(3);
    ring.form(1, 2);
    expect(await ring.teller(1).add()).toBe("total 11");
  });

  it("stays out while another node has the older code, and serves when all are upgraded", async () => {
    const ring = await usedRing();
    install(ring, 3, v2Alone);
    expect(ring.status(3, "reason")).toContain(
      "code on node 3 cannot run at version 1, which is installed on nodes 1",
    );
    expect(await ring.teller(1).add()).toBe("count 2");
    for (const nodeId of [1, 2]) install(ring, nodeId, v2Alone);
    ring.run(60_000);
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
    expect(await ring.teller(3).add()).toBe("total 21");
  });

  it("converts an older backup", async () => {
    const ring = ringOf(v2Alone);
    await ring.during(ring.admin(1).restore(await backUp(await usedRing(), 1), { replacesData: true }));
    expect(await ring.teller(2).add()).toBe("total 11");
  });

  it.each([
    ["is missing", {}, "lacks upgrades.2"],
    ["throws", { 2: () => JSON.parse("") }, "JSON"],
  ])(
    "serves neither a state nor a backup whose upgrade %s, and keeps the data",
    async (_, upgrades, cause) => {
      const broken = defineService({ ...V2, previous: null, upgrades });
      const ring = await usedRing();
      const other = ringOf(broken);
      const restore = other.admin(1).restore(await backUp(ring, 1), { replacesData: true });
      await expect(other.during(restore)).rejects.toThrow(cause);
      ring.crashAll(broken);
      expect(ring.states).not.toContain("serving");
      expect(ring.status(1, "reason")).toContain(cause);
      ring.crashAll(v2);
      expect(await ring.teller(1).add()).toBe("total 11");
    },
  );
});

it.each([
  [{ previous: v1.definition }, "a service that defineService has returned"],
  [{ previous: v1, name: "other" }, "the same name"],
  [{ previous: v1, timeZone: "Asia/Tokyo" }, "the same timeZone"],
  [{ previous: v1, version: 3 }, "version must be 2"],
  [{ previous: v1, upgrades: {} }, "upgrades.2 is missing"],
])("refuses a previous definition that does not fit: %#", (options, message) => {
  expect(() => defineService({ ...V2, ...options })).toThrow(message);
});
