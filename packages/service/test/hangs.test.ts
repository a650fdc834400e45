import { describe, expect, it } from "vitest";
import { OutcomeUnknownError } from "../src/index.ts";
import type { Activity } from "../src/internal.ts";
import { command, countEvents, query } from "./direct-calls.ts";
import { concatenate, ignoringCallers, JournalRing, journal } from "./journal-ring.ts";

type Options = NonNullable<Parameters<typeof journal>[0]>;

const RESTART_MS = 250;
const MEMBERS_RETURN_MS = 60_000;
/** Keeps the first part, and adds the lines that only other parts have. */
const unite: Options["merge"] = (parts) => {
  const { lines } = parts[0].state;
  return { lines: [...lines, ...new Set(concatenate(parts).lines.filter((line) => !lines.includes(line)))] };
};

const always = (type: Activity["type"], nodeIds: number[]) => (nodeId: number, activity: Activity) =>
  activity.type === type && nodeIds.includes(nodeId);

/** Matches the first function of this type on each of the nodes. */
function once(type: Activity["type"], nodeIds: number[]) {
  const left = new Set(nodeIds);
  return (nodeId: number, activity: Activity) => activity.type === type && left.delete(nodeId);
}

const restartsOf = (ring: JournalRing, nodeId: number) =>
  ring.errors(nodeId).filter((line) => line.includes("is restarting the process")).length;

/** Lets the nodes restart their processes, one node after another, for five seconds. */
function recover(ring: JournalRing, order: number[] | "together" = "together"): void {
  for (let step = 0; step < 20; step++) {
    if (order === "together") ring.pass(RESTART_MS);
    else
      for (const nodeId of order) {
        ring.node(nodeId).pass(RESTART_MS);
        ring.settle();
      }
  }
}

/** Checks that all nodes serve the same lines and take commands, and returns the lines. */
function servedLines(ring: JournalRing, nodeIds = ring.nodeIds): unknown[] {
  expect(nodeIds.map((nodeId) => ring.status(nodeId, "state"))).toEqual(nodeIds.map(() => "serving"));
  const lines = query(ring, nodeIds[0]!, "all")();
  for (const nodeId of nodeIds) {
    expect(query(ring, nodeId, "all")()).toEqual(lines);
    expect(command(ring, nodeId, "cancel", "none")()).toBe(false);
    expect(ring.errors(nodeId).join()).not.toContain("may be lost");
  }
  return lines as unknown[];
}

describe.each<[string, Options]>([
  ["with requireQuorum", {}],
  ["without requireQuorum", { merge: unite }],
])("%s", (_title, options) => {
  const ORDERS: [number[] | "together"][] = [["together"], [[1, 2, 3]], [[3, 2, 1]]];

  describe("a command that hangs", () => {
    it.each(ORDERS)("is undone, and is replayed by no restart (return: %j)", (order) => {
      const ring = JournalRing.formed(journal(options));
      command(ring, 2, "add", "before");
      ring.hangs = once("command", [1, 2, 3]);
      expect(command(ring, 2, "add", "hangs")()).toBeInstanceOf(OutcomeUnknownError);
      recover(ring, order);
      command(ring, 3, "add", "after");
      expect(servedLines(ring)).toEqual(["before", "after"]);
      expect(ring.status(1, "problem")).toContain("A function has hung.");
      for (const nodeId of ring.nodeIds) ring.start(nodeId);
      ring.form(1, 2, 3);
      expect(servedLines(ring)).toEqual(["before", "after"]);
    });

    it("on one node takes effect everywhere", () => {
      const ring = JournalRing.formed(journal(options));
      ring.hangs = once("command", [3]);
      expect(command(ring, 1, "add", "slow")()).toBe(1);
      recover(ring);
      expect(servedLines(ring)).toEqual(["slow"]);
    });

    it("on two nodes takes effect everywhere, because the third node has completed it", () => {
      const ring = JournalRing.formed(journal(options));
      ring.hangs = once("command", [1, 2]);
      const added = command(ring, 3, "add", "slow");
      recover(ring);
      expect(servedLines(ring)).toEqual(["slow"]);
      expect(added()).toEqual(options.merge ? 1 : expect.any(OutcomeUnknownError));
    });

    it("is followed by no answer or event from the state machine that was killed", () => {
      const ring = JournalRing.formed(journal(options));
      const events = countEvents(ring, 1);
      ring.hangs = once("command", [1]);
      ring.flows = false;
      const answers = ["slow", "next"].map((line) => command(ring, 1, "add", line));
      ring.flows = true;
      ring.settle();
      for (const answer of answers) expect(answer()).toBeInstanceOf(OutcomeUnknownError);
      recover(ring);
      expect([servedLines(ring), events()]).toEqual([["slow", "next"], 0]);
    });

    it("is noticed on a node that reaches it only after the next round has begun", () => {
      const ring = JournalRing.formed(journal(options));
      ring.hangs = once("command", [1, 2]);
      ring.stall(2, "command");
      command(ring, 3, "add", "slow");
      expect(ring.status(3, "state")).toBe("synchronizing");
      ring.resume(2);
      recover(ring);
      expect([servedLines(ring), restartsOf(ring, 2)]).toEqual([["slow"], 1]);
    });

    it("is undone if the process of the last node is killed before it reaches the command", () => {
      const ring = JournalRing.formed(journal(options));
      command(ring, 1, "add", "before");
      ring.hangs = once("command", [1, 2]);
      ring.stall(3, "command");
      expect(command(ring, 1, "add", "hangs")()).toBeInstanceOf(OutcomeUnknownError);
      ring.killProcess(3);
      recover(ring);
      expect(servedLines(ring)).toEqual(["before"]);
    });

    it("holds up neither the clean stop of a node on which it runs, nor the other nodes", async () => {
      const ring = JournalRing.formed(journal(options));
      command(ring, 1, "add", "before");
      ring.hangs = once("command", [1, 2, 3]);
      ring.stall(3, "command");
      command(ring, 1, "add", "hangs");
      const stopped = ring.stop(3);
      ring.resume(3);
      await stopped;
      ring.form(1, 2);
      recover(ring);
      expect(servedLines(ring, [1, 2])).toEqual(["before"]);
    });

    it("is kept if another node has completed it and hangs in the next one, and the caller is told the cause", () => {
      const ring = JournalRing.formed(journal(options));
      const commandsUntilHang = [1, 2, 2];
      ring.hangs = (nodeId, { type }) => type === "command" && --commandsUntilHang[nodeId - 1]! === 0;
      const answers = ["slow", "slower"].map((line) => command(ring, 3, "add", line)());
      expect(answers).toMatchObject([1, { message: expect.stringContaining("A function has hung.") }]);
      recover(ring);
      expect(servedLines(ring)).toEqual(["slow"]);
    });

    it("does not prolong the restart when it is repeated", () => {
      const ring = JournalRing.formed(journal(options));
      for (let count = 0; count < 4; count++) {
        ring.hangs = once("command", [1, 2, 3]);
        command(ring, 1, "add", "hangs");
        ring.pass(RESTART_MS);
        expect(servedLines(ring)).toEqual([]);
      }
    });
  });

  describe("a timer that hangs", () => {
    /** Sets a timer that adds the line "good", and timers that run `addLength`, all due in the first second. */
    function withTimers(badTimes: number[], nodeIds?: number[]): JournalRing {
      const ring = JournalRing.formed(journal(options), nodeIds);
      for (const [index, ms] of badTimes.entries())
        command(ring, 1, "later", { line: `bad ${index}`, ms, command: "addLength" });
      command(ring, 1, "later", { line: "good", ms: 200 });
      return ring;
    }
    /** Without requireQuorum, a node that returns first is a partition, and a timer can run in each partition. */
    const timersRun = (ring: JournalRing) =>
      options.merge ? [...new Set(servedLines(ring))] : servedLines(ring);
    const isBad = (_nodeId: number, activity: Activity) =>
      activity.type === "timer" && activity.name === "addLength";

    it.each(ORDERS)("is dropped, and the other timers run (return: %j)", (order) => {
      const ring = withTimers([100]);
      ring.hangs = isBad;
      ring.pass(100);
      recover(ring, order);
      expect(timersRun(ring)).toEqual(["good"]);
      expect(ring.nodeIds.map((nodeId) => restartsOf(ring, nodeId))).toEqual([1, 1, 1]);
      expect(ring.status(1, "problem")).toContain("is not repeated");
    });

    it.each(ORDERS)("is dropped together with others that hang (return: %j)", (order) => {
      const ring = withTimers([100, 100, 100, 300]);
      ring.hangs = isBad;
      ring.pass(100);
      recover(ring, order);
      expect(timersRun(ring)).toEqual(["good"]);
    });

    it("is dropped in a cluster of one, and stays dropped after a crash", () => {
      const ring = withTimers([100, 100], [1]);
      ring.hangs = isBad;
      recover(ring);
      ring.start(1);
      ring.form(1);
      recover(ring);
      expect([servedLines(ring), restartsOf(ring, 1)]).toEqual([["good"], 0]);
    });

    it("is dropped although all nodes crash before their processes have restarted", () => {
      const ring = withTimers([100]);
      ring.hangs = isBad;
      ring.pass(100);
      for (const nodeId of ring.nodeIds) ring.start(nodeId, { timeOfDayMs: 100 });
      ring.form(1, 2, 3);
      recover(ring);
      expect(servedLines(ring)).toEqual(["good"]);
    });

    it.each([[[1]], [[3]], [[1, 2]]])("only on nodes %j is not dropped, and runs once", (nodeIds) => {
      const ring = withTimers([100]);
      ring.hangs = (nodeId, activity) => nodeIds.includes(nodeId) && isBad(nodeId, activity);
      ring.pass(100);
      recover(ring);
      expect(servedLines(ring)).toEqual(["bad 0", "good"]);
    });

    it("is tried again if the process has only died in it once", () => {
      const ring = withTimers([100]);
      ring.dies = once("timer", [1, 2, 3]);
      recover(ring);
      expect(servedLines(ring)).toEqual(["bad 0", "good"]);
    });

    it.each(ORDERS)("is dropped if the process always dies in it (return: %j)", (order) => {
      const ring = withTimers([100, 100]);
      ring.dies = isBad;
      ring.pass(100);
      recover(ring, order);
      expect(timersRun(ring)).toEqual(["good"]);
    });
  });

  describe("a callerLeft that hangs", () => {
    /** The clients of these nodes add their callers as lines, which `callerLeft` removes. */
    async function withCallers(callerNodes: number[], nodeIds?: number[]): Promise<JournalRing> {
      const ring = JournalRing.formed(journal(options), nodeIds);
      for (const nodeId of callerNodes) await ring.on(nodeId).addCaller();
      return ring;
    }

    describe.each(["hangs", "dies"] as const)("or kills the process (%s)", { tags: "slow" }, (fault) => {
      it.each(ORDERS)("is dropped for each caller that disconnects (return: %j)", async (order) => {
        const ring = await withCallers([1, 2]);
        ring[fault] = always("callerLeft", [1, 2, 3]);
        for (const nodeId of [1, 2]) await ring.disconnect(nodeId);
        recover(ring, order);
        expect(servedLines(ring)).toHaveLength(2);
      });

      it("is dropped in a cluster of one", async () => {
        const ring = await withCallers([1], [1]);
        ring[fault] = always("callerLeft", [1]);
        await ring.disconnect(1);
        recover(ring);
        expect(servedLines(ring)).toHaveLength(1);
      });

      it.each(ORDERS)("is dropped for a caller whose node has crashed (return: %j)", async (order) => {
        const ring = await withCallers([3]);
        ring[fault] = always("callerLeft", [1, 2, 3]);
        ring.start(3);
        ring.form(1, 2, 3);
        recover(ring, order);
        expect(servedLines(ring)).toHaveLength(1);
      });
    });

    it.each([1, 3])("only on node %i is not dropped", async (nodeId) => {
      const ring = await withCallers([2]);
      ring.hangs = always("callerLeft", [nodeId]);
      await ring.disconnect(2);
      recover(ring);
      expect(servedLines(ring)).toEqual([]);
    });
  });

  describe("a membersChanged that hangs", () => {
    const membersChanged: Options["membersChanged"] = ({ lines }, { joined, left }) =>
      void lines.push(`-${left} +${joined}`);
    const noting = () => journal({ ...options, membersChanged });

    describe.each(["hangs", "dies"] as const)("or kills the process (%s)", { tags: "slow" }, (fault) => {
      it.each(ORDERS)("in every call does not block the service (return: %j)", (order) => {
        const ring = JournalRing.formed(ignoringCallers(noting()));
        command(ring, 1, "add", "before");
        ring[fault] = always("membersChanged", [1, 2, 3]);
        ring.start(3);
        ring.form(1, 2, 3);
        recover(ring, order);
        expect(servedLines(ring)).toEqual(["- +1,2,3", "before"]);
        const restarts = restartsOf(ring, 1);
        ring.pass(MEMBERS_RETURN_MS);
        recover(ring);
        expect(restartsOf(ring, 1)).toBe(restarts);
      });

      it.each(ORDERS)("in the first round does not block the service (return: %j)", (order) => {
        const ring = new JournalRing(ignoringCallers(noting()));
        ring[fault] = always("membersChanged", [1, 2, 3]);
        ring.form(1, 2, 3);
        recover(ring, order);
        expect(servedLines(ring)).toEqual([]);
      });
    });

    it.each(ORDERS)("once is called for the next change (return: %j)", (order) => {
      const ring = JournalRing.formed(ignoringCallers(noting()));
      ring.hangs = once("membersChanged", [1, 2, 3]);
      ring.start(3);
      ring.form(1, 2, 3);
      recover(ring, order);
      ring.form(1, 2);
      expect(servedLines(ring, [1, 2])).toEqual(["- +1,2,3", "-3 +"]);
    });

    it("is told after a minute of a member that has not returned", () => {
      const ring = JournalRing.formed(ignoringCallers(noting()));
      ring.hangs = once("membersChanged", [1, 2, 3]);
      ring.start(3);
      ring.form(1, 2, 3);
      ring.form(1, 2);
      ring.remove(3);
      for (const ms of [RESTART_MS, MEMBERS_RETURN_MS]) ring.pass(ms);
      expect(servedLines(ring, [1, 2])).toEqual(["- +1,2,3", "-3 +"]);
    });

    it.each([false, true])("only on one node is not dropped (with a caller there: %s)", (hasCaller) => {
      const ring = JournalRing.formed(noting());
      if (hasCaller) command(ring, 2, "context");
      ring.hangs = once("membersChanged", [2]);
      ring.start(3);
      ring.form(1, 2, 3);
      recover(ring);
      const [first, second, third, last] = servedLines(ring);
      expect([first, second, third]).toEqual(["- +1,2,3", "-3 +3", "-2 +"]);
      // After a merge, a node has joined unless all parts knew the node.
      expect(last).toMatch(/\+.*2/);
    });
  });
});

it.each(["hangs", "dies"] as const)("a callerLeft that %s before a merge is dropped", (fault) => {
  const ring = JournalRing.formed(journal({ merge: concatenate }));
  ring.form(3);
  ring.form(1, 2);
  for (const nodeId of [1, 3]) command(ring, nodeId, "add", nodeId);
  ring[fault] = always("callerLeft", [1, 2, 3]);
  ring.start(3);
  ring.form(1, 2, 3);
  recover(ring);
  expect(servedLines(ring)).toEqual([1, 3]);
});
