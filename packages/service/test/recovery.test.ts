import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, vi } from "vitest";
import { concatenate, eventsOf, JournalRing, journal } from "./journal-ring.ts";
import { changeStorage, failSnapshots, startAgain } from "./recovery-steps.ts";

const LOSS = "The newest state may be lost";
const FIRST_DELAY_MS = 250;

const losses = (ring: JournalRing, nodeId: number) =>
  ring.errors(nodeId).filter((line) => line.includes(LOSS));

it.each([[[2]], [[2, 3]]])(
  "a new service has lost nothing if its ring changes before %j have its state",
  (slow) => {
    const ring = new JournalRing(journal({ onLoss: "wait" }));
    for (const nodeId of slow) ring.stall(nodeId, "prepare");
    ring.form(1, 2, 3);
    ring.form(1, 2, 3);
    for (const nodeId of slow) ring.resume(nodeId);
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
    expect(ring.errors(1)).toEqual([]);
  },
);

describe("a service whose process is killed", () => {
  it("is restarted in the same ring, and fetches the state", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("before");
    ring.killProcess(1);
    await ring.on(2).add("meanwhile");
    const waiting = ring.on(1).all();
    await ring.requests(2);
    ring.pass(FIRST_DELAY_MS);
    expect(await waiting).toEqual(["before", "meanwhile"]);
    expect(ring.status(1, "problem")).toContain("The service's process was killed.");
    expect(losses(ring, 1)).toEqual([]);
  });

  it("rejoins although it has missed rounds and a ring", async () => {
    const ring = JournalRing.formed();
    ring.killProcess(1);
    ring.form(1, 2, 3);
    for (const nodeId of [2, 3]) ring.setNodelist(nodeId, [3, 2, 1]);
    ring.settle();
    ring.pass(FIRST_DELAY_MS);
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
  });

  it("rejoins if it is restarted during a synchronization", () => {
    const stepCount = [...JournalRing.formed().change(1, 2, 3)].length;
    for (let restartStep = 0; restartStep < stepCount; restartStep++) {
      const ring = JournalRing.formed();
      ring.killProcess(1);
      let step = 0;
      for (const _ of ring.change(1, 2, 3)) if (step++ === restartStep) ring.node(1).pass(FIRST_DELAY_MS);
      ring.settle();
      expect(ring.states).toEqual(["serving", "serving", "serving"]);
    }
  });

  it("waits twice as long after each repeat, until it has served for a minute", () => {
    const ring = JournalRing.formed();
    const expectDelay = (delayMs: number) => {
      ring.killProcess(1);
      ring.pass(delayMs - 1);
      expect(ring.status(1, "state")).toBe("joining");
      ring.pass(1);
      expect(ring.status(1, "state")).toBe("serving");
    };
    for (const factor of [1, 2, 4]) expectDelay(factor * FIRST_DELAY_MS);
    ring.pass(60_000);
    expectDelay(FIRST_DELAY_MS);
  });

  it("is no longer a problem after an hour", () => {
    const ring = JournalRing.formed();
    ring.killProcess(1);
    ring.pass(3_600_000);
    expect(ring.status(1, "problem")).toBeUndefined();
  });

  it("has the newest copy again, although the only other node with that copy is away", async () => {
    const ring = JournalRing.formed();
    ring.form(3);
    ring.form(1, 2);
    await ring.on(1).add("newest");
    ring.form(1);
    ring.killProcess(2);
    ring.form(2, 3);
    ring.pass(FIRST_DELAY_MS);
    expect(await ring.on(3).all()).toEqual(["newest"]);
  });

  it.each([journal(), journal({ merge: concatenate })])(
    "on all nodes loses nothing (%#)",
    async (service) => {
      const ring = JournalRing.formed(service);
      await ring.on(1).add("line");
      await ring.disconnect(1);
      for (const nodeId of ring.nodeIds) ring.killProcess(nodeId);
      ring.pass(FIRST_DELAY_MS);
      expect([await ring.on(3).all(), losses(ring, 3)]).toEqual([["line"], []]);
    },
  );
});

describe("a node that has withdrawn", () => {
  it("rejoins in the same ring when its slow write has finished, and pauses nobody until then", async () => {
    const ring = JournalRing.formed();
    let stalled: (() => void)[] | null = [];
    changeStorage(ring, 3, (real) => ({
      save: (text, done) =>
        stalled === null ? real.save(text, done) : void stalled.push(() => real.save(text, done)),
    }));
    ring.pass(15_000);
    ring.pass(10_000);
    expect(ring.states).toEqual(["serving", "serving", "stopped"]);
    const writes = stalled;
    stalled = null;
    for (const finish of writes) finish();
    ring.settle();
    ring.pass(FIRST_DELAY_MS);
    expect(await ring.on(3).add("line")).toBe(1);
  });

  it("rejoins when its disk has room again", async () => {
    const ring = JournalRing.formed();
    let isFull = true;
    changeStorage(ring, 3, (real) => ({
      save: (text, done) => (isFull ? done(new Error("ENOSPC")) : real.save(text, done)),
    }));
    ring.pass(1000);
    isFull = false;
    ring.run(2000);
    expect(await ring.on(3).add("line")).toBe(1);
  });

  it("rejoins when the state can be sent again", async () => {
    const ring = JournalRing.formed();
    const repair = failSnapshots();
    // Node 1 can neither read its journal nor write a snapshot instead.
    const read = vi.spyOn(ring.disk(1).journal, "read");
    read.mockImplementationOnce((_offset, _length, done) => done(new Error("EIO")));
    ring.start(3, { hasLostDisk: true });
    ring.form(1, 2, 3);
    await expect(ring.on(3).count()).rejects.toThrow(
      "has stopped on this node. Node 1 cannot send its state.",
    );
    expect(await ring.on(1).add("meanwhile")).toBe(1);
    repair();
    ring.pass(FIRST_DELAY_MS);
    expect(await ring.on(3).add("line")).toBe(2);
  });
});

describe("after a clean stop of all nodes", () => {
  /** Node 1 stops first, and misses the second line. */
  async function stoppedInTurn(): Promise<JournalRing> {
    const ring = JournalRing.formed();
    await ring.on(1).add("first");
    await ring.stop(1);
    ring.form(2, 3);
    await ring.on(2).add("second");
    await ring.stop(2);
    ring.form(3);
    await ring.stop(3);
    return ring;
  }

  it.each([[[1, 2, 3]], [[1, 2]], [[1, 3]], [[2, 3]]])("nodes %j have every command", async (nodeIds) => {
    const ring = await stoppedInTurn();
    await startAgain(ring, nodeIds);
    for (const nodeId of nodeIds) {
      expect(await ring.on(nodeId).all()).toEqual(["first", "second"]);
      expect(ring.errors(nodeId)).toEqual([]);
    }
  });

  it("a copy has the commands that were ordered before its node's withdrawal", async () => {
    const ring = JournalRing.formed();
    ring.flows = false;
    const answer = ring.on(1).add("last");
    await ring.requests(1);
    ring.settle();
    await ring.stop(2, 3);
    expect(await answer).toBe(1);
    ring.flows = true;
    await startAgain(ring, [2, 3]);
    expect(await ring.on(2).all()).toEqual(["last"]);
  });

  it("a node is joining until it has read its files", async () => {
    const ring = await stoppedInTurn();
    vi.spyOn(ring.disk(1).journal, "read").mockReturnValue();
    await startAgain(ring, [1], "joining");
  });

  it("a second stop before the service has served loses nothing", async () => {
    const ring = await stoppedInTurn();
    await startAgain(ring, [2], "waiting");
    await ring.stop(2);
    await startAgain(ring, [1, 2]);
    expect(await ring.on(1).all()).toEqual(["first", "second"]);
  });

  it("a second stop while the files are being read loses nothing", async () => {
    const ring = await stoppedInTurn();
    vi.spyOn(ring.disk(2).journal, "read").mockReturnValueOnce();
    for (const nodeId of [1, 2]) ring.start(nodeId);
    ring.form(1, 2);
    await ring.stop(1, 2);
    await startAgain(ring, [1, 2]);
    expect(await ring.on(1).all()).toEqual(["first", "second"]);
  });

  it("a process that is killed before the service has served reads the files again", async () => {
    const ring = await stoppedInTurn();
    await startAgain(ring, [2], "waiting");
    ring.killProcess(2);
    ring.start(1);
    ring.form(1, 2);
    ring.pass(FIRST_DELAY_MS);
    await ring.settleUntil(() => ring.status(1, "state") === "serving");
    expect(await ring.on(1).all()).toEqual(["first", "second"]);
  });

  it("an older copy does not win if the newer one is unreadable", async () => {
    const ring = await stoppedInTurn();
    vi.spyOn(ring.disk(2).journal, "read").mockImplementation((_offset, _length, done) =>
      done(new Error("EIO")),
    );
    await startAgain(ring, [1, 2], "waiting");
    expect(ring.status(2, "problem")).toContain("This node cannot use its file");
    expect(ring.status(1, "reason")).toContain("is waiting for node 3");
  });

  it("a node that stops while it still writes the record of its first round keeps its state", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    let held: (() => void)[] | null = null;
    changeStorage(ring, 1, (real) => ({
      save: (text, done) => (held === null ? real.save(text, done) : held.push(() => real.save(text, done))),
    }));
    await ring.on(1).add("saved");
    await ring.stop(1);
    const writes: (() => void)[] = [];
    held = writes;
    await startAgain(ring, [1], "joining");
    expect(writes).toHaveLength(1);
    const stopped = ring.stop(1);
    ring.pass(15_000);
    await stopped;
    held = null;
    for (const write of writes) write();
    await startAgain(ring, [1]);
    expect(await ring.on(1).all()).toEqual(["saved"]);
  });

  it("callers have left, and timers that fell due meanwhile run", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }), [1]);
    await ring.on(1).addCaller();
    await ring.on(1).later({ line: "due", ms: 5000 });
    await ring.on(1).later({ line: "not due", ms: 7000 });
    await ring.stop(1);
    ring.start(1, { timeOfDayMs: 6000 });
    ring.form(1);
    await ring.settleUntil(() => ring.status(1, "state") === "serving");
    expect(await ring.on(1).all()).toEqual(["due"]);
  });

  it("a clock that was corrected meanwhile does not move the agreed time", async () => {
    const timeOfDayMs = 1_000_000_000;
    const ring = new JournalRing(journal({ merge: concatenate }));
    for (const nodeId of [2, 3]) ring.start(nodeId, { timeOfDayMs });
    ring.form(1, 2, 3);
    expect((await ring.on(2).context()).now).toBe(timeOfDayMs);
    await ring.stop(1, 2, 3);
    for (const nodeId of ring.nodeIds) ring.start(nodeId, { timeOfDayMs: timeOfDayMs + 1000 });
    await ring.formWithDisks(1, 2, 3);
    expect((await ring.on(2).context()).now).toBe(timeOfDayMs + 1000);
  });

  it("one clock that is ahead does not move the agreed time", async () => {
    for (const aheadId of [1, 2, 3]) {
      const ring = JournalRing.formed();
      await ring.on(1).later({ line: "not due", ms: 60_000 });
      await ring.stop(1, 2, 3);
      for (const nodeId of ring.nodeIds)
        ring.start(nodeId, { timeOfDayMs: nodeId === aheadId ? 86_400_000 : 1000 });
      await ring.formWithDisks(aheadId);
      await ring.formWithDisks(1, 2, 3);
      expect((await ring.on(aheadId).context()).now).toBe(1000);
      expect(await ring.on(1).all()).toEqual([]);
    }
  });

  it("a node that serves alone counts the time for which it was stopped", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).later({ line: "not due", ms: 60_000 });
    await ring.stop(1, 2, 3);
    ring.start(1, { timeOfDayMs: 7000 });
    await ring.formWithDisks(1);
    expect((await ring.on(1).context()).now).toBe(7000);
  });
});

describe("without requireQuorum, the copy of a node that has stopped earlier", () => {
  /** Node 1 stops cleanly, and misses the second line. */
  async function outdated(): Promise<JournalRing> {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).add("first");
    await ring.stop(1);
    ring.form(2, 3);
    await ring.on(2).add("second");
    return ring;
  }

  async function restart(ring: JournalRing, nodeIds: number[], rings: number[][]): Promise<void> {
    for (const nodeId of nodeIds) ring.start(nodeId);
    for (const members of [...rings, [1, 2, 3], [1, 2, 3]]) await ring.formWithDisks(...members);
  }

  const lossCounts = (ring: JournalRing) => ring.nodeIds.map((nodeId) => losses(ring, nodeId).length);

  it.each([[[]], [[[1], [2], [3]]], [[[1, 2], [3]]]])(
    "replaces nothing if the others have crashed, and first form the rings %j",
    async (rings) => {
      const ring = await outdated();
      await restart(ring, [1, 2, 3], rings);
      expect(await ring.on(1).all()).toEqual(["first", "second"]);
      expect(lossCounts(ring)).toEqual([0, 0, 0]);
    },
  );

  it.each([[[]], [[[1], [2], [3]]], [[[1, 2], [3]]]])(
    "is no loss if one of the others has kept the state, and they first form the rings %j",
    async (rings) => {
      const ring = await outdated();
      await restart(ring, [1, 2], rings);
      expect(await ring.on(1).all()).toContain("second");
      expect(lossCounts(ring)).toEqual([0, 0, 0]);
    },
  );

  it("is no loss if the others crash in turn, and pass the state on", async () => {
    const ring = await outdated();
    for (const nodeId of [2, 3]) {
      ring.start(nodeId);
      ring.form(nodeId);
      ring.form(2, 3);
    }
    await restart(ring, [1], [[1]]);
    expect(await ring.on(1).all()).toContain("second");
    expect(lossCounts(ring)).toEqual([0, 0, 0]);
  });
});

it("the events of one command are written over several turns, in their order", { tags: "slow" }, async () => {
  const count = 5000;
  const ring = JournalRing.formed(journal(), [1]);
  const lines = Array.from({ length: count }, (_, line) => line);
  const subscribers = [await eventsOf(ring.on(1)), await eventsOf(ring.on(1))];
  const node = ring.node(1);
  ring.flows = false;
  const answer = ring.on(1).announce(lines);
  await ring.requests(1);
  node.flush();
  node.token();
  node.expireTimers();
  await answer;
  await waitFor(() => subscribers.every((events) => events.length > 0));
  expect(subscribers[0]!.length).toBeLessThan(count);
  ring.settle();
  await waitFor(() => subscribers.every((events) => events.length === count));
  for (const events of subscribers) expect(events).toEqual(lines.map((line) => ({ type: "added", line })));
});
