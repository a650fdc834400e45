import { describe, expect, it } from "vitest";
import { NO_QUORUM } from "../src/plan/round-facts.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";

const SYNCHRONIZED = expect.objectContaining({ type: "synchronized" });
const unavailable = (reason: string) => ({ type: "unavailable", reason: expect.stringContaining(reason) });

/** Subscribes on a node. Returns a function that takes the events that the node has sent since its last call. */
async function listen(ring: JournalRing, nodeId: number) {
  const subscription = await ring.on(nodeId).subscribe();
  const events: unknown[] = [];
  for (const type of ["unavailable", "synchronized", "disconnected", "reconnected"] as const)
    subscription.on(type, (event) => events.push(event));
  // Its connection is closed at the end of the test.
  subscription.on("error", () => undefined);
  return async () => {
    // The answer to a later request arrives after the events that were sent before it.
    await (await ring.on(nodeId).subscribe()).close();
    return events.splice(0);
  };
}

describe("a subscriber gets unavailable", () => {
  it("once while its node is in a minority, and synchronized when the node serves again", async () => {
    const ring = JournalRing.formed();
    const heard = await listen(ring, 1);
    ring.form(1);
    ring.form(2, 3);
    expect(await heard()).toEqual([unavailable(NO_QUORUM)]);
    ring.form(1);
    expect(await heard()).toEqual([]);
    ring.form(1, 2, 3);
    expect(await heard()).toEqual([{ type: "synchronized", members: [1, 2, 3] }]);
    ring.form(1);
    expect(await heard()).toEqual([unavailable(NO_QUORUM)]);
  });

  it.each([
    ["in a stalled ring", () => undefined],
    ["before its next ring is synchronized", (ring: JournalRing) => ring.install([1, 2])],
  ])("when its node gives up its quorum %s", async (_name, prepare) => {
    const ring = JournalRing.formed();
    const heard = await listen(ring, 1);
    ring.flows = false;
    prepare(ring);
    expect(await heard()).toEqual([]);
    ring.node(1).quorum.suspend();
    expect(await heard()).toEqual([unavailable(NO_QUORUM)]);
  });

  it("when a quorate ring waits for an absent node", async () => {
    const ring = JournalRing.formed();
    const heard = await listen(ring, 3);
    ring.isQuorate = () => true;
    ring.form(3);
    expect(await heard()).toEqual([unavailable(ring.status(3, "reason")!)]);
  });

  it("when the service's process dies, and synchronized when it has been replaced", async () => {
    const ring = JournalRing.formed();
    const heard = await listen(ring, 1);
    ring.killProcess(1);
    expect(await heard()).toEqual([unavailable("The service's process was killed.")]);
    ring.pass(250);
    expect(await heard()).toEqual([SYNCHRONIZED]);
  });

  it("when the process falls behind, and no synchronized for a round that the process has not begun", async () => {
    const ring = JournalRing.formed();
    const heard = await listen(ring, 1);
    ring.stall(1, "start");
    ring.form(1, 2, 3);
    ring.reportStall(1);
    expect(await heard()).toEqual([unavailable("")]);
    ring.resume(1);
    expect(await heard()).toEqual([SYNCHRONIZED]);
  });

  it("when its node withdraws because its disk has failed", async () => {
    const ring = JournalRing.formed();
    const heard = await listen(ring, 1);
    ring.disk(1).error = new Error("EIO");
    ring.form(1, 2, 3);
    expect(await heard()).toEqual([unavailable("EIO")]);
  });

  it("while its node fetches a state with which the others have continued, as after a pause", async () => {
    const ring = JournalRing.formed();
    const heard = await listen(ring, 3);
    ring.form(1, 2);
    await ring.on(1).add("line");
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    expect(await heard()).toEqual([unavailable("does not have the service's state")]);
  });

  it("when its node stops cleanly", async () => {
    const ring = JournalRing.formed();
    const heard = await listen(ring, 1);
    await ring.during(ring.node(1).engines[0]!.prepareStop!());
    expect(await heard()).toEqual([unavailable("shutting down")]);
  });

  it("at once, with the latest reason, if it subscribes or reconnects while the service is not serving", async () => {
    const ring = JournalRing.formed();
    ring.form(1);
    ring.killProcess(1);
    const heard = await listen(ring, 1);
    const event = unavailable("The service's process was killed.");
    expect(await heard()).toEqual([event]);
    await ring.disconnect(1);
    expect(await heard()).toMatchObject([{ type: "disconnected" }, { type: "reconnected" }, event]);
  });

  it("after the events that fill its buffer", async () => {
    const ring = JournalRing.formed();
    const events = await ring.on(1).subscribe();
    for (let count = 0; count < 8; count++) await ring.on(1).announce(["x".repeat(800_000)]);
    ring.form(1);
    const types: string[] = [];
    for await (const { type } of events) if (types.push(type) === 9) break;
    expect(types).toEqual([...Array(8).fill("added"), "unavailable"]);
  });
});

describe("a subscriber gets only synchronized", () => {
  it("when another node leaves, restarts and joins", async () => {
    const ring = JournalRing.formed();
    const heard = await listen(ring, 2);
    ring.form(2, 3);
    ring.start(1);
    ring.form(1, 2, 3);
    expect(await heard()).toEqual([
      { type: "synchronized", members: [2, 3] },
      { type: "synchronized", members: [1, 2, 3] },
    ]);
  });

  it("in a minority, if the service does not require quorum", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    const heard = await listen(ring, 1);
    ring.form(1);
    expect(await heard()).toEqual([{ type: "synchronized", members: [1] }]);
  });
});

it("a round that starts to serve after its node has lost quorum sends no synchronized", async () => {
  const ring = JournalRing.formed();
  const heard = await listen(ring, 1);
  for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
  ring.form(1, 2, 3);
  ring.disk(3).resume();
  ring.flows = false;
  // The report that commits the round's start is ordered before the request for another round.
  const stored = ring
    .node(3)
    .sent.splice(0)
    .map((message) => ({ sender: 3, message }));
  ring.node(1).quorum.suspend();
  ring.ringOf(1).log.push(...stored);
  ring.settle();
  expect(await heard()).toEqual([unavailable(NO_QUORUM)]);
});

it("a round whose ring ends before its start is safe sends no synchronized", async () => {
  const ring = JournalRing.formed();
  const heard = await listen(ring, 1);
  ring.stall(3, "reset");
  ring.form(1, 2, 3);
  ring.node(1).confirmsSafe = false;
  ring.resume(3);
  ring.form(1);
  expect(await heard()).toEqual([unavailable(NO_QUORUM)]);
});
