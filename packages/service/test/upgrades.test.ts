import { expect, it } from "vitest";
import { defineService } from "../src/index.ts";
import { concatenate, type Journal, JournalRing, journal } from "./journal-ring.ts";

const upgrades = { 2: ({ lines }: Journal) => ({ lines: lines.map((line) => `${line}!`) }) };

/** Returns a ring that runs version 1, which lacks the command `removeLast`. A restart installs `next`. */
function ringBefore(next = journal({ version: 2, upgrades })) {
  const { removeLast: _, ...commands } = next.definition.commands;
  const old = defineService({ ...next.definition, version: 1, upgrades: {}, commands });
  const ring = new JournalRing(next);
  const install = (nodeId: number, service: Pick<typeof next, "definition"> = next) => {
    ring.start(nodeId, { service });
    ring.form(1, 2, 3);
  };
  for (const nodeId of ring.nodeIds) ring.start(nodeId, { service: old });
  ring.form(1, 2, 3);
  return { ring, old, install };
}

it("nodes with other source text under one version work together", async () => {
  const ring = JournalRing.formed(journal({ merge: concatenate }));
  ring.start(3, { service: journal({ merge: (parts) => concatenate(parts) }) });
  ring.form(1, 2, 3);
  expect(await ring.on(1).add("line")).toBe(1);
});

it("the ring runs at its lowest version, and converts the state once when that rises", async () => {
  const { ring, install } = ringBefore();
  const versions: number[] = [];
  for (const nodeId of ring.nodeIds) {
    install(nodeId);
    await ring.on(1).add(nodeId);
    const { version } = await ring.on(1).context();
    versions.push(version);
  }
  expect(versions).toEqual([1, 1, 2]);
  for (const nodeId of ring.nodeIds) expect(await ring.on(nodeId).all()).toEqual(["1!", "2!", 3]);
});

it("a new command is refused until all nodes have it, absent ones included", async () => {
  const { ring, install } = ringBefore();
  install(1);
  install(2);
  await expect(ring.on(1).removeLast()).rejects.toThrow(
    "CS_ERR_NOT_SUPPORTED. Not all nodes have this operation",
  );
  ring.form(1, 2);
  await expect(ring.on(1).removeLast()).rejects.toThrow("the service is running at version 1");
  install(3);
  await expect(ring.on(1).removeLast()).resolves.toBeUndefined();
});

it.each([false, true])(
  "an upgraded node that serves alone stays at the old version (disk lost: %s)",
  async (hasLostDisk) => {
    const { ring } = ringBefore(journal({ version: 2, upgrades, merge: concatenate }));
    await ring.on(2).add("before");
    ring.start(1, { hasLostDisk });
    ring.form(1);
    await ring.on(1).add("alone");
    ring.form(1, 2, 3);
    const ownLines = hasLostDisk ? ["alone"] : ["before", "alone"];
    expect(await ring.on(1).all()).toEqual(["before", ...ownLines]);
  },
);

it("a node whose version is below that of the state stays out", async () => {
  const { ring, old, install } = ringBefore();
  for (const nodeId of ring.nodeIds) install(nodeId);
  install(3, old);
  await expect(ring.on(3).all()).rejects.toThrow(
    "The service's state has version 2, and cannot be downgraded. Reinstall that version of the service on node 3.",
  );
  expect(await ring.on(1).add("line")).toBe(1);
});

it.each([[[2, 3]], [[1, 2, 3]]])(
  "after a rollback of nodes %j, all advise the newer version, which helps",
  async (rolledBack) => {
    const { ring, old, install } = ringBefore();
    for (const nodeId of ring.nodeIds) install(nodeId);
    await ring.on(1).add("line");
    const restartAll = async (serviceOf: (nodeId: number) => Pick<typeof old, "definition">) => {
      await ring.stop(...ring.nodeIds);
      for (const nodeId of ring.nodeIds) ring.start(nodeId, { service: serviceOf(nodeId) });
      await ring.formWithDisks(...ring.nodeIds);
    };
    await restartAll((nodeId) => (rolledBack.includes(nodeId) ? old : ring.service));
    // One node tries again before the others.
    ring.node(3).pass(1000);
    await ring.settleWithDisks();
    for (const nodeId of ring.nodeIds) {
      expect(ring.status(nodeId, "reason")).toContain("Reinstall that version of the service");
      expect(ring.node(nodeId).log.join()).not.toContain("corosync-service force");
    }
    await restartAll(() => ring.service);
    expect(await ring.on(3).all()).toEqual(["line"]);
  },
);

it("an upgrade that throws leaves the state and its version as they were", async () => {
  const upgrade = (state: Journal) => {
    const removed = state.lines.pop();
    if (removed !== undefined) throw new Error("unexpected line");
    return state;
  };
  const { ring, install } = ringBefore(journal({ version: 2, upgrades: { 2: upgrade } }));
  await ring.on(1).add("line");
  for (const nodeId of ring.nodeIds) install(nodeId);
  expect(ring.status(1, "problem")).toContain("The upgrade to version 2 failed: unexpected line.");
  expect(ring.errors(1)[0]).toMatch(
    /Upgrading the state failed: unexpected line at .*upgrades\.test\.ts:\d+/,
  );
  expect(await ring.on(1).context()).toMatchObject({ version: 1 });
  expect(await ring.on(1).all()).toEqual(["line"]);
});

it("an upgraded state is on disk, and is not upgraded again after a crash of all nodes", async () => {
  const { ring, install } = ringBefore();
  await ring.on(1).add("before");
  for (const nodeId of ring.nodeIds) install(nodeId);
  await ring.on(1).add("after");
  for (const nodeId of ring.nodeIds) ring.start(nodeId);
  for (const nodeId of ring.nodeIds) expect(ring.linesOf(nodeId)).toEqual(["before!", "after"]);
});

it("a node that joins in the round of the upgrade gets the upgraded state", async () => {
  const { ring, install } = ringBefore();
  await ring.on(1).add("before");
  for (const nodeId of [1, 2]) install(nodeId);
  ring.start(3, { hasLostDisk: true });
  ring.form(1, 2, 3);
  await ring.on(1).add("after");
  ring.start(3);
  expect([ring.linesOf(3), ring.linesOf(1)]).toEqual([
    ["before!", "after"],
    ["before!", "after"],
  ]);
});
