import { describe, expect, it } from "vitest";
import { JournalRing, journal } from "./journal-ring.ts";
import {
  clusterIds,
  crash,
  expectLines,
  force,
  keptFiles,
  lossReports,
  startAgain,
} from "./recovery-steps.ts";
import { TestDisk } from "./test-disk.ts";

const DIFFERENT = "these nodes have data from different clusters";

async function production(): Promise<JournalRing> {
  const ring = JournalRing.formed();
  await ring.on(1).add("production");
  return ring;
}

function expectOneId(ring: JournalRing, id: unknown = clusterIds(ring)[0]): void {
  expect(id).toEqual(expect.any(String));
  expect(clusterIds(ring)).toEqual(ring.nodeIds.map(() => id));
}

it("a node records the id although the others have committed the start before the node has applied it", () => {
  const ring = new JournalRing();
  ring.stall(3, "start");
  ring.form(1, 2, 3);
  ring.resume(3);
  expectOneId(ring);
});

describe("a first round that is cut short causes neither a loss nor two ids", () => {
  /** A new node writes the state, the round's start, its record, and its record with the cluster id. */
  const WRITES = [0, 1, 2, 3, 4];
  /** A node sends its introduction and announcement, the lowest node two pieces, and then each node one report. */
  const MESSAGES = [1, 2, 3, 4, 5];
  const triplesOf = (values: number[]) =>
    values.flatMap((a) => values.flatMap((b) => values.map((c) => [a, b, c])));

  /** Lets each pair of nodes serve if it can, and then all nodes. */
  function expectRecovery(ring: JournalRing, context: string): void {
    const ids = new Set(clusterIds(ring));
    for (const members of [
      [2, 3],
      [1, 3],
      [1, 2],
      [1, 2, 3],
    ]) {
      ring.form(...members);
      for (const id of clusterIds(ring)) ids.add(id);
    }
    ids.delete(undefined);
    expect([ring.states, lossReports(ring), ids.size], context).toEqual([
      ["serving", "serving", "serving"],
      [],
      1,
    ]);
    expectOneId(ring);
  }

  it.each(WRITES)("by a power cut after %i writes of node 1", (first) => {
    for (const writes of triplesOf(WRITES).filter(([count]) => count === first)) {
      const ring = new JournalRing();
      for (const [at, count] of writes.entries()) ring.disk(at + 1).stallAfter(count);
      ring.form(1, 2, 3);
      crash(ring, 1, 2, 3);
      expectRecovery(ring, `after ${writes} writes`);
    }
  });

  it("by a power cut, although membersChanged has run", () => {
    const ring = new JournalRing(journal({ membersChanged: ({ lines }) => void lines.push("changed") }));
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    ring.form(1, 2, 3);
    crash(ring, 1, 2, 3);
    expectRecovery(ring, "only node 1 has files");
  });

  it.each(MESSAGES)("by a partition after %i messages of node 1", (first) => {
    for (const messages of triplesOf(MESSAGES).filter(([a, b, c]) => a === first && b! <= 3 && c! <= 3)) {
      const ring = new JournalRing();
      for (const [at, count] of messages.entries()) ring.node(at + 1).room = count;
      ring.form(1, 2, 3);
      for (const nodeId of ring.nodeIds) ring.install([nodeId]);
      for (const node of ring.nodes.values()) node.room = Number.POSITIVE_INFINITY;
      expectRecovery(ring, `after ${messages} messages`);
    }
  });

  it("if the other nodes are then forced to start without the node that has proposed an id", async () => {
    const ring = new JournalRing();
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    ring.form(1, 2, 3);
    crash(ring, 1, 2, 3);
    ring.form(2, 3);
    force(ring, 2);
    await ring.on(2).add("line");
    ring.form(1, 2, 3);
    await expectLines(ring, ["line"]);
    expectOneId(ring);
  });
});

describe("a host from another cluster with the same identity", () => {
  /** Returns a disk of a cluster whose epochs are higher than those of `production`. */
  async function stagingDisk(nodeId: number): Promise<TestDisk> {
    const staging = new JournalRing();
    // A node's random numbers differ after each start.
    crash(staging, 1, 2, 3);
    for (let count = 0; count < 20; count++) staging.form(1, 2, 3);
    await staging.on(1).add("staging");
    return staging.disk(nodeId);
  }

  it.each([
    { moved: 3, others: [1, 2], sides: "nodes 1, 2; node 3" },
    { moved: 1, others: [2, 3], sides: "node 1; nodes 2, 3" },
  ])("makes the service wait until that host stops: $sides", async ({ moved, others, sides }) => {
    const [ring, disk] = [await production(), await stagingDisk(moved)];
    const before = Uint8Array.from(disk.journal.bytes!);
    ring.start(moved, { disk });
    ring.form(1, 2, 3);
    force(ring, moved);
    expect(ring.states).toEqual(["waiting", "waiting", "waiting"]);
    for (const nodeId of ring.nodeIds)
      expect(ring.status(nodeId, "reason")).toContain(`${DIFFERENT}: ${sides}.`);
    expect(Uint8Array.from(disk.journal.bytes!)).toEqual(before);
    await ring.stop(moved);
    await expectLines(ring, ["production"], others);
    ring.start(moved, { hasLostDisk: true });
    ring.form(1, 2, 3);
    await expectLines(ring, ["production"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it("does not win together with a second such host", async () => {
    const ring = await production();
    for (const nodeId of [2, 3]) ring.start(nodeId, { disk: await stagingDisk(nodeId) });
    ring.form(1, 2, 3);
    expect(ring.status(1, "reason")).toContain(`${DIFFERENT}: node 1; nodes 2, 3.`);
    expect(ring.linesOf(1)).toEqual(["production"]);
  });

  it("takes this cluster's state and keeps its journal, if its record is missing", async () => {
    const [ring, disk] = [await production(), await stagingDisk(3)];
    disk.files.save("", () => undefined);
    ring.start(3, { disk });
    ring.form(1, 2, 3);
    await expectLines(ring, ["production"]);
    expect(keptFiles(ring, 3)).toHaveLength(1);
  });
});

it("a later copy without an id does not replace a copy with an id", async () => {
  const ring = await production();
  ring.isQuorate = () => true;
  ring.start(3, { hasLostDisk: true });
  for (let count = 0; count < 5; count++) ring.form(3);
  force(ring, 3);
  await ring.on(3).add("forced");
  expect(clusterIds(ring)[2]).toBeUndefined();
  ring.form(1, 2, 3);
  await expectLines(ring, ["production"]);
  expectOneId(ring);
  expect(keptFiles(ring, 3)).toHaveLength(1);
});

describe("the id is kept", () => {
  it("by a forced start, so that the absent node can return", async () => {
    const ring = await production();
    const [id] = clusterIds(ring);
    ring.start(1, { hasLostDisk: true });
    ring.form(3);
    ring.form(1, 2);
    force(ring, 1);
    await ring.on(1).add("forced");
    ring.form(1, 2, 3);
    await expectLines(ring, ["production", "forced"]);
    expectOneId(ring, id);
  });

  it("by a forced start with the initial state, if a record is left", async () => {
    const ring = await production();
    const [id] = clusterIds(ring);
    ring.disk(2).changeJournal(() => null);
    for (const nodeId of ring.nodeIds) ring.start(nodeId, { hasLostDisk: nodeId !== 2 });
    ring.form(1, 2, 3);
    force(ring, 1);
    await expectLines(ring, []);
    expectOneId(ring, id);
  });

  it("by a restore from a backup", async () => {
    const ring = await production();
    const [id] = clusterIds(ring);
    const backup = ring.disk(2).backUp();
    for (const nodeId of ring.nodeIds) ring.start(nodeId, { disk: nodeId === 2 ? backup : new TestDisk() });
    ring.form(1, 2, 3);
    force(ring, 1);
    await startAgain(ring, [1, 2, 3]);
    await expectLines(ring, ["production"]);
    expectOneId(ring, id);
  });
});

it("a majority that is forced to start without any files is another cluster than the node that returns", async () => {
  const ring = JournalRing.formed(journal(), [1, 2]);
  await ring.on(1).add("old");
  ring.isQuorate = () => true;
  ring.start(1, { hasLostDisk: true });
  ring.form(1);
  force(ring, 1);
  await ring.on(1).add("new");
  ring.form(1, 2);
  expect(ring.status(1, "reason")).toContain(`${DIFFERENT}: node 1; node 2.`);
  expect([ring.linesOf(1), ring.linesOf(2)]).toEqual([["new"], ["old"]]);
});
