import { describe, expect, it } from "vitest";
import { decodeDatagram, encodeDatagram } from "../src/protocol/datagrams.ts";
import { command, countEvents, query, resumeDisk, UNANSWERED } from "./direct-calls.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";

const REPORT_PERIOD_MS = 20;

/**
 * Sends a command and a query to node 1. Returns a function that tells which of their outputs have arrived. The query is
 * local, so that it waits only for the commit.
 */
function watchOutputs(ring: JournalRing): () => unknown[] {
  const events = countEvents(ring, 1);
  const added = command(ring, 1, "add", "line");
  const lines = query(ring, 1, "all", { local: true });
  return () => [added(), events(), lines()];
}

const NOTHING = [UNANSWERED, 0, UNANSWERED];
const EVERYTHING = [1, 1, ["line"]];

describe("with requireQuorum, answers, events and queries", () => {
  it.each([
    [3, [2, 3]],
    [3, [1, 2]],
    [5, [3, 4, 5]],
    // Half of the votes are a majority only with the lowest node id.
    [4, [1, 2]],
    [4, [2, 3, 4]],
    [1, [1]],
  ])("wait while %i nodes have stalled disks on %j, and need one of those disks", (count, stalled) => {
    const nodeIds = Array.from({ length: count }, (_, index) => index + 1);
    const ring = JournalRing.formed(journal(), nodeIds);
    for (const nodeId of stalled) ring.disk(nodeId).stall();
    const outputs = watchOutputs(ring);
    expect(outputs()).toEqual(NOTHING);
    resumeDisk(ring, stalled.at(-1)!);
    expect(outputs()).toEqual(EVERYTHING);
  });

  it.each([1, 2, 3])("do not wait for the disk of node %i alone", (nodeId) => {
    const ring = JournalRing.formed();
    ring.disk(nodeId).stall();
    expect(watchOutputs(ring)()).toEqual(EVERYTHING);
  });

  it("count the majority among the nodes of the cluster, and not among the members", () => {
    const ring = JournalRing.formed(journal(), [1, 2, 3, 4, 5]);
    ring.form(1, 2, 3);
    ring.disk(3).stall();
    const outputs = watchOutputs(ring);
    expect(outputs()).toEqual(NOTHING);
    resumeDisk(ring, 3);
    expect(outputs()).toEqual(EVERYTHING);
  });

  it("wait until all members have received the command, although all disks have it", () => {
    const ring = JournalRing.formed();
    ring.node(1).confirmsSafe = false;
    const outputs = watchOutputs(ring);
    expect(outputs()).toEqual(NOTHING);
    ring.node(1).confirmsSafe = true;
    ring.settle();
    expect(outputs()).toEqual(EVERYTHING);
  });

  it("are not released by the report of an earlier command", () => {
    const ring = JournalRing.formed();
    command(ring, 1, "context");
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    const outputs = watchOutputs(ring);
    for (const sender of [2, 3]) ring.forge(sender, { type: "stored", position: 2 });
    expect(outputs()).toEqual(NOTHING);
  });

  it("wait through a new ring until a majority has stored its round", () => {
    const ring = JournalRing.formed();
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    const outputs = watchOutputs(ring);
    ring.form(1, 2, 3);
    expect(outputs()).toEqual(NOTHING);
    resumeDisk(ring, 2);
    expect(outputs()).toEqual(EVERYTHING);
  });
});

describe("without requireQuorum, answers, events and queries", () => {
  const merging = () => JournalRing.formed(journal({ merge: concatenate }));

  it("wait for the node's own disk, although the other disks have the command", () => {
    const ring = merging();
    ring.disk(1).stall();
    const outputs = watchOutputs(ring);
    expect(outputs()).toEqual(NOTHING);
    resumeDisk(ring, 1);
    expect(outputs()).toEqual(EVERYTHING);
  });

  it("wait for no other disk", () => {
    const ring = merging();
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    expect(watchOutputs(ring)()).toEqual(EVERYTHING);
  });

  it("still wait for the own disk in the next ring", () => {
    const ring = merging();
    ring.disk(1).stall();
    const added = command(ring, 1, "add", "line");
    ring.form(1);
    expect(added()).toBe(UNANSWERED);
    resumeDisk(ring, 1);
    expect(added()).toBe(1);
  });
});

describe("the report that a member has stored a command", () => {
  function withDatagrams(): JournalRing {
    const ring = new JournalRing();
    ring.sendsDatagrams = true;
    ring.form(1, 2, 3);
    return ring;
  }

  const takeDatagram = (ring: JournalRing) =>
    ring.datagrams.splice(0).findLast(({ from, to }) => from === 2 && to === 1)!.bytes;

  function deliver(ring: JournalRing, bytes: Uint8Array, from = 2): void {
    ring.node(1).engines[0]!.datagram?.(from, bytes);
    ring.settle();
  }

  const reportCount = (ring: JournalRing) => ring.messages(1, "stored").length;

  it("commits the command as a datagram, without a message in the ring", () => {
    const ring = withDatagrams();
    const before = reportCount(ring);
    const outputs = watchOutputs(ring);
    expect(outputs()).toEqual(NOTHING);
    deliver(ring, takeDatagram(ring));
    expect([outputs(), reportCount(ring)]).toEqual([EVERYTHING, before]);
  });

  it("is not sent before the disk has the command", () => {
    const ring = withDatagrams();
    ring.disk(2).stall();
    command(ring, 1, "add", "line");
    expect(ring.datagrams.map(({ from }) => from)).not.toContain(2);
  });

  it("is repeated once through the ring, which makes good a lost datagram", () => {
    const ring = withDatagrams();
    const before = reportCount(ring);
    const outputs = watchOutputs(ring);
    ring.pass(REPORT_PERIOD_MS);
    expect(outputs()).toEqual(EVERYTHING);
    ring.run(500);
    expect(reportCount(ring)).toBe(before + 3);
  });

  it("is repeated within 200 ms although further commands keep arriving", () => {
    const ring = withDatagrams();
    const added = command(ring, 1, "add", "line");
    for (let ms = 0; ms < 200; ms += 10) {
      command(ring, 2, "context");
      ring.pass(10);
    }
    expect(added()).toBe(1);
  });

  it.each(["ring", "round", "incarnation"] as const)("is ignored if it names another %s", (field) => {
    const ring = withDatagrams();
    const outputs = watchOutputs(ring);
    const stored = decodeDatagram(takeDatagram(ring))!;
    for (const change of [-1, 1])
      deliver(ring, encodeDatagram({ ...stored, [field]: stored[field] + change }));
    expect(outputs()).toEqual(NOTHING);
    deliver(ring, encodeDatagram(stored));
    expect(outputs()).toEqual(EVERYTHING);
  });

  it("is ignored if it is malformed, or comes from a node that is not a member", () => {
    const ring = withDatagrams();
    const outputs = watchOutputs(ring);
    const bytes = takeDatagram(ring);
    deliver(ring, bytes.subarray(1));
    deliver(ring, bytes, 4);
    expect(outputs()).toEqual(NOTHING);
  });

  it("is not undone by an earlier datagram that arrives late", () => {
    const ring = withDatagrams();
    command(ring, 2, "context");
    const earlier = takeDatagram(ring);
    ring.disk(1).stall();
    const outputs = watchOutputs(ring);
    for (const bytes of [takeDatagram(ring), earlier]) deliver(ring, bytes);
    resumeDisk(ring, 1);
    expect(outputs()).toEqual(EVERYTHING);
  });
});
