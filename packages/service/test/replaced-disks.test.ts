import { describe, expect, it } from "vitest";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import { crash, expectLines, force, KINDS, keptFiles, lossReports, startAgain } from "./recovery-steps.ts";
import { TestDisk } from "./test-disk.ts";

const DAY_MS = 86_400_000;

describe.each(["emptied", "restored"])("with requireQuorum, a node whose disk was %s", (how) => {
  /** Nodes 1 and 2 have stored a line that node 3 has missed. Then the disk of node 2 has been replaced. */
  async function withReplacedDisk(): Promise<JournalRing> {
    const ring = JournalRing.formed();
    await ring.on(1).add("first");
    ring.form(3);
    ring.form(1, 2);
    const disk = how === "emptied" ? new TestDisk() : ring.disk(2).backUp();
    await ring.on(1).add("second");
    ring.start(2, { disk });
    return ring;
  }

  it("makes no majority with a stale node, not even after a clean stop", async () => {
    const ring = await withReplacedDisk();
    await startAgain(ring, [2, 3], "waiting");
    expect(ring.status(2, "reason")).toContain("is waiting for node 1");
    await ring.stop(2, 3);
    await startAgain(ring, [2, 3], "waiting");
  });

  it("makes no majority with a current node", async () => {
    await startAgain(await withReplacedDisk(), [1, 2], "waiting");
  });

  it("catches up without an error, and counts from then on", async () => {
    const ring = await withReplacedDisk();
    ring.form(1, 2, 3);
    expect(ring.nodeIds.flatMap((nodeId) => ring.errors(nodeId))).toEqual([]);
    await startAgain(ring, [2, 3]);
    await expectLines(ring, ["first", "second"], [2, 3]);
  });

  it("counts only when it has written both the state and its record", async () => {
    for (let writes = 0, isComplete = false; !isComplete; writes++) {
      const ring = await withReplacedDisk();
      ring.disk(3).stall();
      ring.disk(2).stallAfter(writes);
      ring.form(1, 2, 3);
      isComplete = !ring.disk(2).isStalled;
      crash(ring, 1, 2, 3);
      ring.form(2, 3);
      if (isComplete) await expectLines(ring, ["first", "second"], [2, 3]);
      else expect(ring.status(2, "state"), `after ${writes} writes`).toBe("waiting");
    }
  });
});

describe("when only a backup is left", () => {
  /** Node 2 has a backup from the second day, and the other nodes have empty disks. It is the fifth day. */
  async function withBackupOnly(service = journal()): Promise<JournalRing> {
    const ring = JournalRing.formed(service);
    ring.pass(DAY_MS);
    await ring.on(1).add("saved");
    const backup = ring.disk(2).backUp();
    await ring.on(1).add("lost");
    for (const nodeId of ring.nodeIds)
      ring.start(nodeId, { disk: nodeId === 2 ? backup : new TestDisk(), timeOfDayMs: 4 * DAY_MS });
    ring.form(1, 2, 3);
    return ring;
  }
  const REMAINDER = /the copy on node 2, which is from 1970-01-02.* \(3 days old\)/;

  it("the service waits by default, and says how old the backup is", async () => {
    const ring = await withBackupOnly();
    expect([ring.states, lossReports(ring)]).toEqual([["waiting", "waiting", "waiting"], []]);
    expect(ring.status(1, "reason")).toContain("the state directory of node 2 is a copy, such as a backup");
    expect(ring.status(1, "reason")).toMatch(REMAINDER);
    force(ring, 1);
    await expectLines(ring, ["saved"]);
    expect(lossReports(ring)).toEqual(Array(3).fill(expect.stringMatching(REMAINDER)));
  });

  it.each([{ kind: 'with onLoss: "continue"', service: journal({ onLoss: "continue" }) }, KINDS[1]!])(
    "the service continues $kind, and reports the loss once",
    async ({ service }) => {
      const ring = await withBackupOnly(service);
      await expectLines(ring, ["saved"]);
      expect(lossReports(ring)).toEqual(Array(3).fill(expect.stringMatching(REMAINDER)));
      await startAgain(ring, [1, 2, 3]);
      expect(lossReports(ring)).toEqual([]);
    },
  );
});

describe("without requireQuorum, a backup", () => {
  const NOT_USED = "is not using this node's files, which are outdated or restored from a backup";

  /** Node 1 has been restored from a backup with a line that the other nodes have deleted since. */
  async function withRestoredNode(): Promise<JournalRing> {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).add("deleted");
    const disk = ring.disk(1).backUp();
    await ring.on(1).removeLast();
    // After these rounds, the history no longer shows that the state descends from the backup.
    for (const line of ["second", "third"]) {
      ring.form(1, 2, 3);
      await ring.on(1).add(line);
    }
    ring.form(1, 2, 3);
    ring.start(1, { disk });
    return ring;
  }

  it.each([0, 1, 2])("is reported and kept instead of merged, after %i starts alone", async (starts) => {
    const ring = await withRestoredNode();
    for (let count = 0; count < starts; count++) {
      await startAgain(ring, [1]);
      await expectLines(ring, ["deleted"], [1]);
    }
    ring.form(1, 2, 3);
    await expectLines(ring, ["second", "third"]);
    expect(ring.status(1, "problem")).toContain(NOT_USED);
    expect([keptFiles(ring, 1).length, lossReports(ring)]).toEqual([1, []]);
  });

  it("is merged once a client has run a command on it", async () => {
    const ring = await withRestoredNode();
    ring.form(1);
    await ring.on(1).add("alone");
    await startAgain(ring, [1, 2, 3]);
    await expectLines(ring, ["second", "third", "deleted", "alone"]);
  });

  it.each([true, false])(
    "is reported and kept if the others have begun anew (record: %s)",
    async (hasRecord) => {
      const ring = await withRestoredNode();
      if (!hasRecord) ring.disk(1).files.save("", () => undefined);
      for (const nodeId of ring.nodeIds) ring.start(nodeId, { hasLostDisk: nodeId !== 1 });
      ring.form(2, 3);
      await ring.on(2).add("new");
      ring.form(1, 2, 3);
      await expectLines(ring, ["new"]);
      expect(ring.status(1, "problem")).toContain(NOT_USED);
      expect(keptFiles(ring, 1)).toHaveLength(1);
    },
  );
});

describe("a cluster that grows reports no loss", () => {
  const GROWTHS = [
    { founders: [1], nodeIds: [1, 2, 3] },
    { founders: [3], nodeIds: [1, 2, 3] },
    { founders: [2], nodeIds: [1, 2] },
    { founders: [4, 5], nodeIds: [1, 2, 3, 4, 5] },
  ];

  async function beforeGrowth(founders: number[], nodeIds: number[]): Promise<JournalRing> {
    const ring = new JournalRing(journal(), nodeIds);
    ring.isQuorate = () => true;
    for (const nodeId of founders) ring.setNodelist(nodeId, founders);
    ring.form(...founders);
    await ring.on(founders[0]!).add("line");
    for (const nodeId of founders) ring.setNodelist(nodeId, nodeIds);
    return ring;
  }

  it.each(GROWTHS)("from $founders to $nodeIds", async ({ founders, nodeIds }) => {
    const ring = await beforeGrowth(founders, nodeIds);
    ring.form(...nodeIds);
    await expectLines(ring, ["line"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it.each(GROWTHS)(
    "from $founders to $nodeIds, if the power fails while the new nodes join",
    async ({ founders, nodeIds }) => {
      for (const writes of [0, 1, 2, 3]) {
        const ring = await beforeGrowth(founders, nodeIds);
        for (const nodeId of nodeIds) if (!founders.includes(nodeId)) ring.disk(nodeId).stallAfter(writes);
        ring.form(...nodeIds);
        crash(ring, ...nodeIds);
        ring.form(...nodeIds);
        await expectLines(ring, ["line"]);
        expect(lossReports(ring)).toEqual([]);
      }
    },
  );
});
