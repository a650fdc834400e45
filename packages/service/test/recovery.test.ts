import { waitFor } from "@corosync/lab-process";
import { assert, describe, expect, it } from "vitest";
import { defineService, OutcomeUnknownError } from "../src/index.ts";
import { TestRing } from "../src/testing/index.ts";
import { concatenate, eventsOf, JournalRing, journal } from "./journal-ring.ts";
import { changeStorage, force, startAgain, unreadable } from "./recovery-steps.ts";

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

  it("does not serve an older copy while the only node with the newest one is away", async () => {
    const ring = JournalRing.formed();
    ring.form(3);
    ring.form(1, 2);
    await ring.on(1).add("newest");
    ring.form(1);
    ring.killProcess(2);
    ring.form(2, 3);
    ring.pass(FIRST_DELAY_MS);
    expect(ring.status(2, "reason")).toContain("is waiting for node 1");
  });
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
    ring.pass(1000);
    expect(await ring.on(3).add("line")).toBe(1);
  });

  it("rejoins when the state can be sent again", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).addInstance();
    ring.start(3);
    ring.form(1, 2, 3);
    await ring.on(1).removeLast();
    ring.pass(FIRST_DELAY_MS);
    expect(await ring.on(3).add("line")).toBe(1);
  });
});

describe("an interrupted command", () => {
  function interrupting(nodeIds: number[], service = journal()): JournalRing {
    const ring = JournalRing.formed(service);
    for (const nodeId of nodeIds) ring.interruptsAt.set(nodeId, "slow");
    return ring;
  }

  /** Node 3 completes the command and acknowledges it. The ring ends before the others' `nextRound` is delivered. */
  async function acknowledgedByNode3(): Promise<JournalRing> {
    const ring = interrupting([1, 2]);
    ring.flows = false;
    const answer = ring.on(3).add("slow");
    await ring.requests(1);
    const [command] = ring.node(3).sent.splice(0);
    assert(command);
    for (const node of ring.nodes.values()) {
      node.deliver(3, command);
      node.token();
    }
    ring.node(3).pass(0);
    expect(await answer).toBe(1);
    ring.flows = true;
    ring.form(1, 2);
    return ring;
  }

  it("fails, and the service continues with the earlier commands", async () => {
    const ring = interrupting([1, 2, 3]);
    await ring.on(2).add("before");
    await expect(ring.on(2).add("slow")).rejects.toThrow(OutcomeUnknownError);
    await ring.on(3).add("after");
    for (const nodeId of ring.nodeIds) expect(await ring.on(nodeId).all()).toEqual(["before", "after"]);
    expect(ring.status(1, "problem")).toContain("It was interrupted.");
    expect(losses(ring, 1)).toEqual([]);
  });

  it.each([journal(), journal({ merge: concatenate })])(
    "takes effect everywhere if one node has completed it (%#)",
    async (service) => {
      const ring = interrupting([1, 2], service);
      expect(await ring.on(3).add("slow")).toBe(1);
      for (const nodeId of ring.nodeIds) expect(await ring.on(nodeId).all()).toEqual(["slow"]);
    },
  );

  it("is followed by no answer or event from a copy that is then replaced", async () => {
    const ring = interrupting([1]);
    const events = await eventsOf(ring.on(1));
    ring.flows = false;
    const outcomes = Promise.allSettled([ring.on(1).add("slow"), ring.on(1).add("next"), ring.on(1).count()]);
    await ring.requests(3);
    ring.flows = true;
    ring.settle();
    const unknown = { reason: expect.any(OutcomeUnknownError) };
    expect(await outcomes).toMatchObject([unknown, unknown, { value: 2 }]);
    await ring.on(1).add("last");
    await waitFor(() => events.length > 0);
    expect(events).toEqual([{ type: "added", line: "last" }]);
  });

  it("is noticed on a node that reaches it only after the next round has begun", async () => {
    const ring = interrupting([1, 2]);
    const deliverOnly = () => TestRing.prototype.settle.call(ring);
    ring.flows = false;
    const answer = ring.on(3).add("slow");
    await ring.requests(1);
    deliverOnly();
    ring.node(1).pass(0);
    deliverOnly();
    ring.flows = true;
    ring.settle();
    expect(await answer).toBe(1);
    expect(await ring.on(2).all()).toEqual(["slow"]);
  });

  it("makes a majority wait for the node that may have acknowledged it", async () => {
    const ring = await acknowledgedByNode3();
    expect(ring.status(1, "reason")).toContain("is waiting for node 3");
    ring.form(1, 2, 3);
    expect(await ring.on(1).all()).toEqual(["slow"]);
  });

  it("is no loss if the process of a node is killed before it completes the command", async () => {
    const ring = interrupting([1, 2]);
    await ring.on(3).add("before");
    ring.stall(3, "command");
    await expect(ring.on(1).add("slow")).rejects.toThrow(OutcomeUnknownError);
    ring.killProcess(3);
    ring.pass(FIRST_DELAY_MS);
    expect(await ring.on(3).all()).toEqual(["before"]);
    expect(ring.nodeIds.flatMap((nodeId) => losses(ring, nodeId))).toEqual([]);
  });

  it("does not make the majority wait for a node that stops cleanly while it runs", async () => {
    const ring = interrupting([1, 2, 3]);
    await ring.on(3).add("before");
    ring.stall(3, "command");
    await expect(ring.on(1).add("slow")).rejects.toThrow(OutcomeUnknownError);
    const stopped = ring.stop(3);
    ring.resume(3);
    await stopped;
    ring.form(1, 2);
    expect(ring.status(1, "state")).toBe("serving");
    expect(await ring.on(1).all()).toEqual(["before"]);
    expect(losses(ring, 1)).toEqual([]);
  });

  it("is reported as a loss if the process of the node that has acknowledged it is killed", async () => {
    const ring = await acknowledgedByNode3();
    ring.killProcess(3);
    ring.pass(FIRST_DELAY_MS);
    ring.form(1, 2, 3);
    expect(losses(ring, 1)).toEqual([expect.stringContaining("node 3 may have completed it")]);
  });

  it("is reported as a loss if that node has crashed", async () => {
    const ring = await acknowledgedByNode3();
    ring.start(3);
    ring.form(1, 2, 3);
    expect(losses(ring, 1)).toEqual([expect.stringContaining("node 3 may have completed it")]);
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

  it("a saved copy has the commands that were ordered before its node's withdrawal", async () => {
    const ring = JournalRing.formed();
    ring.flows = false;
    const answer = ring.on(1).add("last");
    await ring.requests(1);
    await ring.stop(2, 3);
    expect(await answer).toBe(1);
    ring.flows = true;
    await startAgain(ring, [2, 3]);
    expect(await ring.on(2).all()).toEqual(["last"]);
  });

  it("a node with a saved copy is joining until a round has accepted it", async () => {
    const ring = await stoppedInTurn();
    ring.start(1);
    for (const _ of ring.change(1)) expect(ring.status(1, "state")).toBe("joining");
  });

  it("a second stop before the service has served loses nothing", async () => {
    const ring = await stoppedInTurn();
    await startAgain(ring, [2], "waiting");
    await ring.stop(2);
    await startAgain(ring, [1, 2]);
    expect(await ring.on(1).all()).toEqual(["first", "second"]);
  });

  it("a second stop while the saved copy is being read loses nothing", async () => {
    const ring = await stoppedInTurn();
    for (const nodeId of [1, 2]) ring.start(nodeId);
    ring.stall(2, "prepare");
    ring.form(1, 2);
    await ring.settleUntil(() => ring.isStalled(2));
    await ring.stop(1, 2);
    await startAgain(ring, [1, 2]);
    expect(await ring.on(1).all()).toEqual(["first", "second"]);
  });

  it("a process that is killed before the service has served reads the saved copy again", async () => {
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
    const real = ring.node(2).storage("journal");
    ring.node(2).storage = () => ({ ...real, readSnapshot: unreadable });
    await startAgain(ring, [1, 2], "waiting");
    expect(ring.status(2, "problem")).toContain("cannot use the copy of its state that this node has saved");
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
    await ring.stop(1);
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

  it("a node that stops before its withdrawal is delivered saves nothing, and says so", async () => {
    const ring = JournalRing.formed();
    const engine = ring.node(1).engines[0];
    const preparing = engine?.prepareStop?.();
    engine?.stop?.();
    await expect(preparing).rejects.toThrow("the node did not wait for the service to finish saving");
    expect(ring.hasSavedCopy(1)).toBe(false);
  });

  it("a state that cannot be saved is reported, and so is its loss", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    await ring.on(1).addInstance();
    await expect(ring.stop(1)).rejects.toThrow("an instance of Seat");
    await startAgain(ring, [1]);
    expect(losses(ring, 1)).toHaveLength(1);
  });
});

describe("a loss", () => {
  function loseAll(ring: JournalRing): void {
    for (const nodeId of ring.nodeIds) ring.killProcess(nodeId);
    ring.pass(1000);
  }

  it("is an event before synchronized, and a problem for a day", async () => {
    const ring = JournalRing.formed();
    const events = (await ring.on(2).subscribe())[Symbol.asyncIterator]();
    loseAll(ring);
    let event = (await events.next()).value;
    while (event?.type === "synchronized" || event?.type === "unavailable")
      event = (await events.next()).value;
    expect(event).toEqual({ type: "stateLost", reason: expect.stringContaining(LOSS) });
    expect((await events.next()).value).toMatchObject({ type: "synchronized" });
    ring.pass(23 * 3_600_000);
    expect(ring.status(2, "problem")).toContain(LOSS);
    ring.pass(3_600_000);
    expect(ring.status(2, "problem")).toBeUndefined();
  });

  describe.each([
    ["with requireQuorum", journal()],
    ["without requireQuorum", journal({ merge: concatenate })],
  ])("%s", (_title, service) => {
    /** Subscribes on node 1. `lossesTold` counts the events `stateLost` since its last call. */
    async function subscriber(ring: JournalRing) {
      const subscription = await ring.on(1).subscribe();
      async function lossesTold(): Promise<number> {
        await ring.on(2).add("marker");
        let count = 0;
        for await (const { type } of subscription) {
          if (type === "added") break;
          if (type === "stateLost") count++;
        }
        return count;
      }
      expect(await lossesTold()).toBe(0);
      return { lossesTold, reconnect: ring.reconnecter(1) };
    }

    it.each([0, 1, 2])("is told once to a subscriber that reconnects after %i rings", async (ringCount) => {
      const ring = JournalRing.formed(service);
      const { lossesTold, reconnect } = await subscriber(ring);
      for (let loss = 0; loss < 2; loss++) {
        for (const nodeId of ring.nodeIds) ring.start(nodeId);
        for (let count = 0; count < ringCount; count++) ring.form(1, 2, 3);
        await reconnect();
        ring.form(1, 2, 3);
        expect(await lossesTold()).toBe(1);
        await reconnect();
        expect(await lossesTold()).toBe(0);
      }
    });

    it("is told to a subscriber whose node has restarted again since", async () => {
      const ring = JournalRing.formed(service);
      const { lossesTold, reconnect } = await subscriber(ring);
      for (const nodeId of ring.nodeIds) ring.start(nodeId);
      ring.form(1, 2, 3);
      await ring.on(2).add("after the loss");
      ring.start(1);
      ring.form(1, 2, 3);
      await reconnect();
      expect(await lossesTold()).toBe(1);
    });

    it("is not told to a later subscriber, even after its node restarts", async () => {
      const ring = JournalRing.formed(service);
      loseAll(ring);
      const { lossesTold, reconnect } = await subscriber(ring);
      ring.start(1);
      await reconnect();
      ring.form(1);
      ring.form(1, 2, 3);
      expect(await lossesTold()).toBe(0);
    });
  });

  it("is reported once to a node that was away, and not to one that restarts later", async () => {
    const ring = JournalRing.formed();
    ring.form(1);
    for (const nodeId of [2, 3]) ring.start(nodeId);
    ring.form(2, 3);
    force(ring, 2);
    ring.start(3);
    for (let count = 0; count < 2; count++) ring.form(1, 2, 3);
    expect(ring.nodeIds.map((nodeId) => losses(ring, nodeId).length)).toEqual([1, 1, 0]);
  });

  it('waits for an administrator each time with onLoss: "wait"', async () => {
    const ring = JournalRing.formed(journal({ onLoss: "wait" }));
    for (const count of [1, 2]) {
      expect(await ring.on(1).add("line")).toBe(1);
      loseAll(ring);
      expect(ring.status(1, "reason")).toContain("is waiting for an administrator");
      force(ring, 2);
      expect(losses(ring, 1)).toHaveLength(count);
    }
  });

  it("is reported after a crash of a cluster of one without requireQuorum", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }), [1]);
    await startAgain(ring, [1]);
    expect(losses(ring, 1)).toHaveLength(1);
  });

  it.each([
    [{ onLoss: "stop" }, 'onLoss must be "continue" or "wait", but is "stop"'],
    [{ onLoss: "wait", requireQuorum: false, merge: concatenate }, 'onLoss: "wait" needs requireQuorum'],
  ])("has an option that refuses %j", (options, text) => {
    expect(() => defineService({ ...journal().definition, ...(options as object) })).toThrow(text);
  });
});

describe("without requireQuorum, an outdated saved copy", () => {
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
    "is a loss if the others have crashed, and first form the rings %j",
    async (rings) => {
      const ring = await outdated();
      await restart(ring, [1, 2, 3], rings);
      expect(await ring.on(2).all()).toEqual(["first"]);
      expect(lossCounts(ring)).toEqual([1, 1, 1]);
      expect(ring.status(1, "problem")).toContain(
        "The service is continuing with the newest state that is left.",
      );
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
