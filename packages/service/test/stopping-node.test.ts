import { CS_OK, csErrorCode } from "@corosync/ipc/internal";
import { describe, expect, it } from "vitest";
import { REPLY_CODES } from "../src/protocol/requests.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import {
  crash,
  expectLines,
  KINDS,
  LONGEST_DELAY_MS,
  lossReports,
  sendLine,
  startAgain,
} from "./recovery-steps.ts";

const OPEN_CALLS_TIMEOUT_MS = 5000;
const SHUTTING_DOWN = "The node is shutting down.";

/** Begins the clean stop of a node. Returns a function that lets the ring run until that has ended. */
function beginStop(ring: JournalRing, nodeId: number): () => Promise<void> {
  const stopping = ring.node(nodeId).engines[0]!.prepareStop!();
  return () => ring.during(stopping);
}

describe("a node that shuts down", () => {
  it("finishes its stop although another node withdraws first", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).add("line");
    ring.node(1).room = 0;
    const ended = beginStop(ring, 1);
    ring.killProcess(3);
    ring.node(1).room = Number.POSITIVE_INFINITY;
    await ended();
    expect([ring.status(1, "state"), ring.status(1, "reason")]).toEqual(["synchronizing", SHUTTING_DOWN]);
    await expectLines(ring, ["line"], [2]);
  });

  it("answers a command that it has sent", async () => {
    const ring = JournalRing.formed();
    const client = sendLine(ring, 1, "sent");
    await ring.stop(1);
    expect(client.error()).toBe(CS_OK);
  });

  it("does not know the outcome of a command that the ring has not ordered in time", async () => {
    const ring = JournalRing.formed();
    const client = sendLine(ring, 1, "queued");
    ring.node(1).sent.length = 0;
    const ended = beginStop(ring, 1);
    ring.pass(OPEN_CALLS_TIMEOUT_MS);
    await ended();
    expect(client.error()).toBe(csErrorCode(REPLY_CODES.outcomeUnknown));
  });

  it("does not rejoin when its failed disk works again", async () => {
    const ring = JournalRing.formed();
    ring.disk(3).error = new Error("EIO");
    ring.form(1, 2, 3);
    await beginStop(ring, 3)();
    ring.disk(3).error = null;
    ring.pass(LONGEST_DELAY_MS);
    expect([ring.messages(1, "rejoin"), ring.status(3, "reason")]).toEqual([[], SHUTTING_DOWN]);
  });

  it("gives up a command that the majority has dropped", async () => {
    const ring = JournalRing.formed();
    sendLine(ring, 1, "dropped");
    ring.node(1).confirmsSafe = false;
    ring.node(1).flush();
    ring.form(2, 3);
    ring.form(1);
    await ring.stop(1);
    await startAgain(ring, [1, 2, 3]);
    await expectLines(ring, []);
  });

  it("writes no file and logs no error if it has not got the state yet", async () => {
    const ring = JournalRing.formed();
    ring.start(1, { hasLostDisk: true });
    ring.form(1);
    await ring.stop(1);
    expect([ring.disk(1).journal.bytes, ring.disk(1).files.load(), ring.errors(1)]).toEqual([null, null, []]);
  });

  it("writes no file and logs no error if it is still loading its first state", async () => {
    const ring = JournalRing.formed();
    ring.start(1, { hasLostDisk: true });
    ring.stall(1, "prepare");
    ring.form(1, 2, 3);
    const ended = beginStop(ring, 1);
    ring.settle();
    ring.resume(1);
    await ended();
    expect([ring.disk(1).journal.bytes, ring.disk(1).files.load(), ring.errors(1)]).toEqual([null, null, []]);
  });

  it("stores a command that was ordered before its withdrawal, although it has not run the command yet", async () => {
    const ring = JournalRing.formed();
    for (const nodeId of [2, 3]) ring.stall(nodeId, "command");
    sendLine(ring, 1, "last");
    ring.settle();
    const stopped = ring.stop(2, 3);
    await ring.settleWithDisks();
    for (const nodeId of [2, 3]) ring.resume(nodeId);
    await stopped;
    await startAgain(ring, [2, 3]);
    await expectLines(ring, ["last"], [2, 3]);
  });

  it.each([0, 1, 2])("loses nothing if the power fails after %i writes of the stop", async (writes) => {
    const ring = JournalRing.formed(journal(), [1]);
    await ring.on(1).add("line");
    ring.disk(1).stallAfter(writes);
    beginStop(ring, 1);
    ring.settle();
    crash(ring, 1);
    ring.form(1);
    await ring.settleWithDisks();
    await expectLines(ring, ["line"]);
  });
});

describe("a node whose withdrawal the ring does not order", () => {
  async function stopUnheard(ring: JournalRing, nodeId: number): Promise<void> {
    ring.node(nodeId).room = 0;
    await beginStop(ring, nodeId)();
    expect(ring.status(nodeId, "reason")).toBe(SHUTTING_DOWN);
  }

  it.each(KINDS)("keeps its copy $kind", async ({ service }) => {
    const ring = JournalRing.formed(service);
    await ring.on(1).add("line");
    for (const nodeId of ring.nodeIds) await stopUnheard(ring, nodeId);
    await startAgain(ring, [1, 2, 3]);
    await expectLines(ring, ["line"]);
    expect([ring.messages(1, "piece"), ring.errors(1)]).toEqual([[], []]);
  });

  it("does not count as a disk for later commands", async () => {
    const ring = JournalRing.formed();
    await stopUnheard(ring, 1);
    ring.disk(2).stall();
    const client = sendLine(ring, 3, "later");
    ring.settle();
    expect(client.responses).toEqual([]);
    ring.disk(2).resume();
    ring.settle();
    expect(client.error()).toBe(CS_OK);
    await startAgain(ring, [1, 2]);
    await expectLines(ring, ["later"], [1, 2]);
  });

  it.each(["reset", "prepare"] as const)("keeps intact files while a round waits for %s", async (task) => {
    const ring = JournalRing.formed();
    ring.stall(2, task);
    ring.form(1, 2, 3);
    await stopUnheard(ring, 1);
    await startAgain(ring, [1, 2]);
  });

  it("has lost nothing if the other processes end without a further command", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    await stopUnheard(ring, 1);
    ring.install([2, 3]);
    for (const nodeId of [2, 3]) ring.killProcess(nodeId);
    ring.start(1);
    ring.pass(1000);
    ring.form(1, 2, 3);
    expect([await ring.on(1).all(), lossReports(ring)]).toEqual([["line"], []]);
  });
});
