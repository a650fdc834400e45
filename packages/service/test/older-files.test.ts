/**
 * Upgrades clusters from format 3, which wrote a record in each round and a snapshot at a clean stop. The files are
 * built here, so that any combination can be tested.
 */

import type { ServiceEngine } from "@corosync/engine";
import { TestNode } from "@corosync/engine/testing";
import { describe, expect, it, vi } from "vitest";
import { outlineOf } from "../src/internal.ts";
import { compress } from "../src/protocol/compression.ts";
import { piecesOf } from "../src/protocol/transfer-lines.ts";
import { serialize } from "../src/values/state-slices.ts";
import { epochOf, votersOf } from "./announcements.ts";
import { JournalRing, journal } from "./journal-ring.ts";
import {
  clusterIds,
  expectLines,
  force,
  KINDS,
  keptFiles,
  LONGEST_DELAY_MS,
  lossReports,
  startAgain,
  unreadable,
} from "./recovery-steps.ts";
import { TestDisk } from "./test-disk.ts";

const NODES = [1, 2, 3];
const ORDERS = [
  [1, 2, 3],
  [1, 3, 2],
  [2, 1, 3],
  [2, 3, 1],
  [3, 1, 2],
  [3, 2, 1],
];
const release = { version: 1, operations: [...outlineOf(journal().definition).operations] };

interface OldFiles {
  /** The ring in which the node served last. */
  readonly ring: number;
  /** The lines in the snapshot. A node that has crashed may have no snapshot. */
  readonly lines?: string[];
  /** The ring of the snapshot, if the node has served since and has then crashed. */
  readonly savedIn?: number;
  /** The ring of the snapshot's last command, if the node has been idle since. */
  readonly lastCommandIn?: number;
  readonly interruption?: { at: number; nodeId: number };
  readonly origin?: string | undefined;
}

async function oldDisk(files: OldFiles): Promise<TestDisk> {
  const { ring, lines, savedIn = ring, lastCommandIn = savedIn, interruption, origin } = files;
  const disk = new TestDisk();
  const record = {
    format: 3,
    origin,
    epoch: epochOf(ring),
    release,
    voterLists: [votersOf(...NODES)],
    members: NODES,
  };
  disk.files.save(JSON.stringify(record), () => undefined);
  if (lines === undefined) return disk;
  const epoch = epochOf(savedIn);
  const copy = {
    origin,
    epoch,
    applied: 1 + lines.length,
    baseId: "base",
    release,
    members: NODES,
    lastCommands: [],
    quorateSequence: savedIn,
    history: [...new Set([OUTDATED.ring, lastCommandIn])].map((each) => ({
      epochId: epochOf(each).id,
      commands: 1,
      nodeIds: NODES,
    })),
    lostCopies: [],
    hasTimers: false,
    interruption: interruption ?? null,
    loss: null,
  };
  // Format 3 kept the timers in a sorted list.
  const timers = { byKey: new Map(), inOrder: [] };
  const snapshot = { state: { lines }, version: 1, nowMs: 0, callers: new Set<never>(), timers };
  const pieces = piecesOf(compress(serialize(snapshot)));
  async function* texts() {
    yield JSON.stringify({ copy, nowMs: 0 });
    for (const { text } of pieces) yield text;
  }
  await disk.files.writeSnapshot(texts());
  return disk;
}

const LINES = ["first", "second"];
const OUTDATED = { ring: 40, lines: ["first"] };
const CURRENT = { ring: 80, lines: LINES };
const RECORD_ONLY = { ring: 80 };
const CRASHED = { ...OUTDATED, ring: 80, savedIn: 40 };
const interrupted = (nodeId: number) => ({
  ring: 80,
  lines: [...LINES, "half"],
  interruption: { at: 4, nodeId },
});

/** Runs a node of format 3, whose introduction the other nodes cannot read. */
function startOldRelease(ring: JournalRing, nodeId: number): void {
  const ignore = () => undefined;
  const introduce = () => {
    for (const other of ring.ringOf(nodeId).members)
      ring.node(other).engines[0]!.messageUnreadable?.(nodeId, `Node ${nodeId} uses format 3.`);
    return true;
  };
  const sync = { init: ignore, process: introduce, activate: ignore, abort: ignore };
  const engine = { id: 20, name: "journal", start: ignore, sync, messages: [ignore, ignore, ignore] };
  ring.add(new TestNode(nodeId)).start(engine as unknown as ServiceEngine);
}

async function upgrade(ring: JournalRing, nodeId: number, files: OldFiles): Promise<void> {
  ring.start(nodeId, { disk: await oldDisk(files) });
  await ring.settleWithDisks();
}

/** Returns nodes that have converted these files, and are in no ring yet. */
async function upgraded(files: OldFiles[], service = journal()): Promise<JournalRing> {
  const ring = new JournalRing(service);
  for (const nodeId of NODES) await upgrade(ring, nodeId, files[nodeId - 1]!);
  return ring;
}

function oldCluster(service = journal()): JournalRing {
  const ring = new JournalRing(service);
  for (const nodeId of NODES) startOldRelease(ring, nodeId);
  return ring;
}

const hasSnapshot = (disk: TestDisk) => disk.files.inspect().snapshotHeader !== null;
const formatOf = (disk: TestDisk) => JSON.parse(disk.files.load()!).format;

describe.each([undefined, "12.1.1.7"])("with the origin %s", (origin) => {
  const withOrigin = (files: OldFiles) => ({ ...files, origin });

  function expectOneId(ring: JournalRing): void {
    const [id] = clusterIds(ring);
    expect([id, clusterIds(ring)]).toEqual([origin ?? expect.any(String), [id, id, id]]);
  }

  it.each(ORDERS)(
    "a rolling upgrade of nodes %i, %i and %i serves from the second node on",
    async (a, b, c) => {
      const ring = oldCluster();
      // The other two nodes have continued to serve after the first node has stopped.
      await upgrade(ring, a, withOrigin(OUTDATED));
      await ring.formWithDisks(...NODES);
      expect(ring.status(a, "state")).toBe("inactive");
      expect(ring.status(a, "problem")).toContain(`Node ${b} uses format 3. That node counts as absent.`);
      await upgrade(ring, b, withOrigin(CURRENT));
      await ring.formWithDisks(...NODES);
      await expectLines(ring, LINES, [a, b]);
      await ring.on(a).add("third");
      await upgrade(ring, c, withOrigin(CURRENT));
      await ring.formWithDisks(...NODES);
      await expectLines(ring, [...LINES, "third"]);
      expect([lossReports(ring), ring.status(a, "problem")]).toEqual([[], undefined]);
      expectOneId(ring);
    },
  );

  it.each<[string, OldFiles[], string]>([
    ["current files", [CURRENT, CURRENT, CURRENT], "serving"],
    ["outdated and current files", [OUTDATED, CURRENT, CURRENT], "serving"],
    ["only a record, and current files", [RECORD_ONLY, CURRENT, CURRENT], "serving"],
    ["an old snapshot, and current files", [CRASHED, CURRENT, OUTDATED], "serving"],
    ["interrupted and current files", [interrupted(1), CURRENT, CURRENT], "serving"],
    ["only records", [RECORD_ONLY, RECORD_ONLY, CURRENT], "waiting"],
    ["outdated files and only a record", [OUTDATED, RECORD_ONLY, CURRENT], "waiting"],
    ["old snapshots", [CRASHED, CRASHED, CURRENT], "waiting"],
    ["interrupted files", [interrupted(1), interrupted(2), CURRENT], "waiting"],
  ])("two nodes with %s lose nothing", async (_, files, state) => {
    for (const order of ORDERS) {
      const ring = await upgraded(NODES.map((nodeId) => withOrigin(files[order.indexOf(nodeId)]!)));
      const pair = order.slice(0, 2);
      await ring.formWithDisks(...pair);
      expect(pair.map((nodeId) => ring.status(nodeId, "state"))).toEqual([state, state]);
      await ring.formWithDisks(...NODES);
      await expectLines(ring, LINES);
      expect(lossReports(ring)).toEqual([]);
      expectOneId(ring);
    }
  });

  it("nodes that were all interrupted continue from one copy", async () => {
    const ring = await upgraded(NODES.map(interrupted).map(withOrigin));
    await ring.formWithDisks(...NODES);
    await expectLines(ring, [...LINES, "half"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it.each([
    { files: CRASHED, lines: ["first"] },
    { files: RECORD_ONLY, lines: [] },
  ])("nodes that have all crashed wait before they continue with $lines", async ({ files, lines }) => {
    const ring = await upgraded([files, files, files].map(withOrigin));
    await ring.formWithDisks(...NODES);
    expect(ring.status(1, "reason")).toContain("acknowledged commands may be missing");
    force(ring, 1);
    await expectLines(ring, lines);
    expect(lossReports(ring)).toHaveLength(3);
    expectOneId(ring);
  });

  const WRITES = [0, 1, 2, 3, 4];
  it.each(WRITES)("a power cut after %i writes of node 1 in the first round loses nothing", async (first) => {
    for (const second of WRITES)
      for (const pair of [
        [1, 2],
        [1, 3],
        [2, 3],
      ]) {
        const ring = await upgraded([OUTDATED, CURRENT, CURRENT].map(withOrigin));
        ring.disk(1).stallAfter(first);
        ring.disk(2).stallAfter(second);
        await ring.formWithDisks(1, 2);
        for (const nodeId of NODES) {
          ring.disk(nodeId).dropWrites();
          ring.disk(nodeId).resume();
          ring.start(nodeId);
        }
        await ring.settleWithDisks();
        await ring.formWithDisks(...pair);
        // Once an id is recorded, nothing shows that the files of node 3 belong to this cluster, unless they have the id.
        const hasId = pair.map((nodeId) => clusterIds(ring)[nodeId - 1] !== undefined);
        if (hasId[0] && !hasId[1] && pair[1] === 3 && origin === undefined)
          expect(ring.status(3, "reason")).toContain(`is waiting for node ${3 - pair[0]!},`);
        else await expectLines(ring, LINES, pair);
        await ring.formWithDisks(...NODES);
        await expectLines(ring, LINES);
        expect(lossReports(ring)).toEqual([]);
        expectOneId(ring);
      }
  });
});

describe("with requireQuorum", () => {
  it("files with different origins make the service wait", async () => {
    const ring = await upgraded(["a", "a", "b"].map((origin) => ({ ...CURRENT, origin })));
    await ring.formWithDisks(...NODES);
    expect(ring.status(1, "reason")).toContain("data from different clusters: nodes 1, 2; node 3.");
  });

  it("later files without an origin do not replace the state of an upgraded cluster", async () => {
    const ring = await upgraded([CURRENT, CURRENT, CURRENT]);
    await ring.formWithDisks(...NODES);
    await upgrade(ring, 1, { ring: 4000, lines: ["staging"] });
    await ring.formWithDisks(...NODES);
    await expectLines(ring, LINES);
    expect([keptFiles(ring, 1), lossReports(ring)]).toEqual([["journal.unused-1"], []]);
  });

  it("a backup of format 3 is restored, although a journal exists", async () => {
    const ring = await upgraded([CURRENT, CURRENT, CURRENT]);
    await ring.formWithDisks(...NODES);
    await ring.on(1).add("third");
    const disk = await oldDisk(CURRENT);
    disk.isCopied = true;
    disk.journal.replace([ring.disk(1).journal.bytes!], () => undefined);
    for (const nodeId of NODES) ring.start(nodeId, { disk: nodeId === 1 ? disk : new TestDisk() });
    await ring.formWithDisks(...NODES);
    force(ring, 1);
    await expectLines(ring, LINES);
    expect(keptFiles(ring, 1)).toContain("journal.journal.unused-1");
  });
});

describe.each(KINDS)("$kind, the files of format 3", ({ service }) => {
  it("are kept under another name after the first round, and are not converted again", async () => {
    const ring = await upgraded([OUTDATED, CURRENT, RECORD_ONLY], service);
    await ring.formWithDisks(...NODES);
    expect(NODES.map((nodeId) => keptFiles(ring, nodeId))).toEqual([
      ["journal.unused-1"],
      ["journal.unused-1"],
      [],
    ]);
    expect([formatOf(ring.disk(1)), hasSnapshot(ring.disk(1))]).toEqual([6, false]);
    await ring.on(1).add("third");
    await startAgain(ring, NODES);
    await expectLines(ring, [...LINES, "third"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it.each(["crash", "clean stop"])("are converted again after a %s before the first round", async (end) => {
    const ring = await upgraded([OUTDATED, OUTDATED, OUTDATED], service);
    if (end === "clean stop") await ring.stop(...NODES);
    for (const nodeId of NODES) {
      const disk = ring.disk(nodeId);
      expect([formatOf(disk), hasSnapshot(disk)]).toEqual([3, true]);
      // The older release runs again, and writes newer files.
      const { files } = await oldDisk(CURRENT);
      disk.files.save(files.load()!, () => undefined);
      await disk.files.writeSnapshot(files.readSnapshot());
    }
    await startAgain(ring, NODES);
    await expectLines(ring, LINES);
  });

  it("are not used if the power failed before the snapshot was renamed", async () => {
    const ring = await upgraded([CURRENT, CURRENT, CURRENT], service);
    await ring.formWithDisks(...NODES);
    await ring.on(1).add("third");
    for (const nodeId of NODES)
      await ring.disk(nodeId).files.writeSnapshot((await oldDisk(CURRENT)).files.readSnapshot());
    await startAgain(ring, NODES);
    await expectLines(ring, [...LINES, "third"]);
    expect(hasSnapshot(ring.disk(1))).toBe(false);
  });

  it("are read again, and not reported as unusable, if the process ends while they are read", async () => {
    const ring = await upgraded([RECORD_ONLY, RECORD_ONLY, RECORD_ONLY], service);
    const disk = await oldDisk(CURRENT);
    const read = vi.spyOn(disk.files, "readSnapshot").mockImplementationOnce(unreadable);
    ring.start(1, { disk });
    ring.killProcess(1);
    await ring.settleWithDisks();
    ring.pass(LONGEST_DELAY_MS);
    await ring.settleWithDisks();
    await ring.formWithDisks(...NODES);
    await expectLines(ring, LINES);
    expect(read).toHaveBeenCalledTimes(2);
    expect(ring.errors(1)).toEqual([expect.stringContaining("process was killed")]);
  });

  it("are reported and kept if the snapshot cannot be read, and the node fetches the state", async () => {
    const ring = await upgraded([CURRENT, CURRENT, CURRENT], service);
    const disk = await oldDisk(CURRENT);
    disk.files.readSnapshot = unreadable;
    ring.start(1, { disk });
    await ring.formWithDisks(...NODES);
    await expectLines(ring, LINES);
    expect(ring.status(1, "problem")).toContain("cannot use its file journal.snapshot: EIO.");
    expect([keptFiles(ring, 1), lossReports(ring)]).toEqual([["journal.unused-1"], []]);
  });
});

it("without requireQuorum, an upgraded node serves alone, and is merged with the nodes that follow", async () => {
  const ring = oldCluster(KINDS[1]!.service);
  await upgrade(ring, 1, OUTDATED);
  await ring.formWithDisks(...NODES);
  await ring.on(1).add("alone");
  for (const nodeId of [2, 3]) {
    await upgrade(ring, nodeId, CURRENT);
    await ring.formWithDisks(...NODES);
  }
  expect((await ring.on(3).all()).sort()).toEqual(["alone", "first", "first", "second"]);
  expect(lossReports(ring)).toEqual([]);
});

it("without requireQuorum, an interrupted copy is merged with a copy that it seems to contain, but not an earlier one", async () => {
  const idle = { ...CURRENT, ring: 84, lastCommandIn: 80 };
  const ring = await upgraded([interrupted(1), idle, OUTDATED], KINDS[1]!.service);
  await ring.formWithDisks(...NODES);
  expect((await ring.on(3).all()).sort()).toEqual(["first", "first", "half", "second", "second"]);
});
