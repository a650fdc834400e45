/** Nodes whose code differs. The line "odd" becomes "odd a" on a node with the mark "a"; see `marking`. */
import { describe, expect, it, vi } from "vitest";
import { OutcomeUnknownError } from "../src/index.ts";
import { Journal as JournalFile } from "../src/journal/journal.ts";
import { LOSS_NOTICE } from "../src/plan/round-facts.ts";
import { command, countEvents, query, UNANSWERED } from "./direct-calls.ts";
import { concatenate, type Journal, JournalRing, journal, marking } from "./journal-ring.ts";
import { expectLines, force, lossReports } from "./recovery-steps.ts";

const CAUSES = /changed code without a new version, the environment .* variable of the service's module/;
const ALL_SERVING = ["serving", "serving", "serving"];

/** @param marks one letter for each node */
function ringOf(marks: string, service = journal()) {
  const nodeIds = [...marks].map((_, at) => at + 1);
  const ring = new JournalRing(service, nodeIds);
  const restart = (nodeId: number, hasLostDisk = false) =>
    ring.start(nodeId, { service: marking(marks[nodeId - 1]!, service), hasLostDisk });
  for (const nodeId of nodeIds) restart(nodeId);
  ring.form(...nodeIds);
  return Object.assign(ring, { restart });
}

const setAsideCounts = (ring: JournalRing) =>
  ring.nodeIds.map((nodeId) => ring.disk(nodeId).journal.setAsideCount);

describe("if one of three nodes differs", () => {
  it("answers, events and queries wait until a majority has the same checksum", () => {
    const ring = ringOf("aab");
    const events = [1, 3].map((nodeId) => countEvents(ring, nodeId));
    ring.stall(2, "command");
    // The reports are held back, so that the round continues until the queries have run.
    ring.sendsDatagrams = true;
    const answer = command(ring, 1, "add", "odd");
    const queries = [1, 3].map((nodeId) => query(ring, nodeId, "all", { local: true }));
    const outputs = () => [answer, ...queries, ...events].map((output) => output());
    ring.sendsDatagrams = false;
    ring.run(500);
    expect(outputs()).toEqual([UNANSWERED, UNANSWERED, UNANSWERED, 0, 0]);
    ring.resume(2);
    expect(outputs()).toEqual(["odd a", ["odd a"], expect.any(Error), 1, 0]);
  });

  it.each([
    ["baa", 1, 2],
    ["aab", 3, 1],
  ])("with the marks %s, node %i takes the state while the others serve", async (marks, odd, other) => {
    const ring = ringOf(marks);
    ring.stall(odd, "read");
    expect(command(ring, other, "add", "odd")()).toBe("odd a");
    expect(command(ring, other, "add", "meanwhile")()).toBe(2);
    expect(ring.status(odd, "state")).toBe("joining");
    ring.resume(odd);
    await expectLines(ring, ["odd a", "meanwhile"]);
    expect([lossReports(ring), setAsideCounts(ring)]).toEqual([[], [0, 0, 0]]);
  });

  it("the error of its caller, and the log and the status of all nodes, name the command and the causes", () => {
    const ring = ringOf("aab");
    command(ring, 1, "context");
    const error = command(ring, 3, "add", "odd")() as Error;
    expect(error).toBeInstanceOf(OutcomeUnknownError);
    const reports = ring.nodeIds.flatMap((id) => [ring.errors(id).join(" "), ring.status(id, "problem")]);
    for (const text of [error.message, ...reports]) {
      expect(text).toContain("the command add had another effect on node 3 than on nodes 1, 2.");
      expect(text).toMatch(CAUSES);
    }
  });

  it("a call with an idempotency key gets the result that has survived", async () => {
    const ring = ringOf("aab");
    expect(await ring.on(3).add("odd", { idempotencyKey: "key" })).toBe("odd a");
    await expectLines(ring, ["odd a"]);
  });

  it("it cannot outvote a node that knows of the commit, although the third node is absent", async () => {
    const ring = ringOf("aba");
    ring.stall(2, "command");
    expect(command(ring, 1, "add", "odd")()).toBe("odd a");
    ring.form(2, 3);
    ring.resume(2);
    await expectLines(ring, ["odd a"], [2, 3]);
  });
});

describe("if the two remaining nodes differ", () => {
  /** Node 1 acknowledges "odd a" with the help of node 3. No other report arrives. */
  function afterAcknowledgement(service = journal()) {
    const ring = ringOf("aba", service);
    ring.sendsDatagrams = true;
    const answer = command(ring, 1, "add", "odd");
    const { bytes } = ring.datagrams.find(({ from, to }) => from === 3 && to === 1)!;
    ring.node(1).engines[0]!.datagram!(3, bytes);
    ring.settle();
    expect(answer()).toBe("odd a");
    return ring;
  }

  function form(ring: JournalRing, ...nodeIds: number[]): void {
    ring.sendsDatagrams = false;
    ring.form(...nodeIds);
  }

  it("they wait for the absent node, whose copy decides", async () => {
    const ring = afterAcknowledgement();
    const open = command(ring, 2, "add", "open");
    form(ring, 2, 3);
    expect(ring.status(3, "reason")).toMatch(/waiting for node 1, because .* differ.* force journal$/);
    expect(ring.status(3, "problem")).toContain("the command add");
    expect(open()).toBeInstanceOf(OutcomeUnknownError);
    form(ring, 1, 2, 3);
    await expectLines(ring, ["odd a", "open"]);
    expect(lossReports(ring)).toEqual([]);
  });

  it("they continue at once if the absent node was not in their round", async () => {
    const ring = ringOf("aab");
    ring.form(2, 3);
    expect(command(ring, 2, "add", "odd")()).toBe("odd a");
    await expectLines(ring, ["odd a"], [2, 3]);
    expect(lossReports(ring)).toEqual([]);
  });

  it("a forced start reports a loss, and the other journals are kept", async () => {
    const ring = afterAcknowledgement();
    form(ring, 2, 3);
    force(ring, 3);
    expect(ring.status(3, "problem")).toContain(`${LOSS_NOTICE}: the nodes' copies differ`);
    form(ring, 1, 2, 3);
    await expectLines(ring, ["odd b"]);
    expect(setAsideCounts(ring)).toEqual([1, 0, 1]);
  });

  it("the absent node keeps its journal although the round of its return finds another difference", () => {
    const ring = afterAcknowledgement();
    form(ring, 2, 3);
    force(ring, 3);
    ring.sendsDatagrams = true;
    command(ring, 2, "add", "odd");
    form(ring, 1, 2, 3);
    expect([ring.states, setAsideCounts(ring)]).toEqual([ALL_SERVING, [1, 0, 1]]);
  });

  it.each(["wait", "continue"] as const)("and the third has lost its disk, onLoss: %s decides", (onLoss) => {
    const ring = afterAcknowledgement(journal({ onLoss }));
    ring.restart(1, true);
    form(ring, 1, 2, 3);
    if (onLoss === "wait") {
      expect(ring.status(2, "reason")).toMatch(/waiting for an administrator.* copies differ/);
      force(ring, 2);
    }
    expect([ring.states, setAsideCounts(ring)]).toEqual([ALL_SERVING, [0, 0, 1]]);
    expect(lossReports(ring)).toHaveLength(3);
  });

  it.each([
    ["a crash", 0],
    ["a snapshot and a crash", 1],
  ])("the longer copy does not win after %s", async (_, snapshots) => {
    const ring = afterAcknowledgement();
    for (const nodeId of [1, 3]) ring.stall(nodeId, "command");
    {
      using replace = vi.spyOn(ring.disk(2).journal, "replace");
      using growth = vi.spyOn(JournalFile.prototype, "growth", "get");
      growth.mockReturnValue(2 * snapshots);
      command(ring, 2, "add", "only on node 2");
      expect(replace).toHaveBeenCalledTimes(snapshots);
    }
    for (const nodeId of ring.nodeIds) ring.restart(nodeId);
    form(ring, 2, 3);
    expect(ring.linesOf(2)).toEqual(["odd b", "only on node 2"]);
    expect(ring.status(2, "reason")).toContain("waiting for node 1, because");
    form(ring, 1, 2, 3);
    await expectLines(ring, ["odd a"]);
  });
});

describe("a node with a new disk cannot have agreed with either of two nodes that differ", () => {
  it.each<[string, (ring: JournalRing) => void]>([
    ["while it receives the state", (ring) => ring.stall(3, "read")],
    ["while it writes its first record", (ring) => ring.disk(3).stall()],
  ])("%s", async (_, delay) => {
    const ring = ringOf("abb");
    command(ring, 1, "add", "old");
    ring.restart(3, true);
    delay(ring);
    ring.form(1, 2, 3);
    command(ring, 1, "add", "odd");
    ring.disk(3).resume();
    ring.resume(3);
    expect([ring.states, lossReports(ring)]).toEqual([ALL_SERVING, []]);
    expect(await ring.on(3).count()).toBe(2);
  });

  it("unless it has stored their round, and has lost its journal since", () => {
    const ring = ringOf("aba");
    ring.sendsDatagrams = true;
    command(ring, 1, "add", "odd");
    ring.disk(3).changeJournal((bytes) => bytes.subarray(0, 20));
    ring.killProcess(3);
    ring.run(500);
    expect(ring.status(1, "reason")).toMatch(/waiting for an administrator.* only node 3 could show/);
  });
});

it("a copy that is only shorter does not differ after a crash", async () => {
  const ring = ringOf("aaa");
  ring.sendsDatagrams = true;
  command(ring, 1, "add", "first");
  ring.stall(2, "command");
  command(ring, 1, "add", "second");
  ring.sendsDatagrams = false;
  for (const nodeId of [2, 3]) ring.restart(nodeId);
  ring.form(2, 3);
  await expectLines(ring, ["first", "second"], [2, 3]);
  expect(ring.errors(2)).toEqual([]);
});

describe("a node that keeps differing", () => {
  /** Lets node 3 differ, and returns how long it then stays out. The other nodes must serve meanwhile. */
  function absenceMs(ring: JournalRing): number {
    command(ring, 1, "add", "odd");
    expect(command(ring, 2, "add", "meanwhile")()).toBeTypeOf("number");
    let ms = 0;
    for (; ring.status(3, "state") !== "serving" && ms < 10_000; ms += 250) ring.pass(250);
    return ms;
  }

  function suspended(): JournalRing {
    const ring = ringOf("aab");
    for (let count = 0; count < 3; count++) absenceMs(ring);
    command(ring, 1, "add", "odd");
    expect(ring.status(3, "reason")).toMatch(/the command add .* keeps differing/);
    return ring;
  }

  it("returns ever later, until it has agreed for a minute", () => {
    const ring = ringOf("aab");
    expect(Array.from({ length: 5 }, () => absenceMs(ring))).toEqual([0, 250, 500, 1000, 2000]);
    ring.pass(60_000);
    expect([absenceMs(ring), absenceMs(ring)]).toEqual([0, 250]);
  });

  it.each<[string, (ring: JournalRing) => void]>([
    ["another node's process dies", (ring) => ring.killProcess(1)],
    ["another node leaves the ring", (ring) => ring.form(2, 3)],
  ])("returns at once if %s", (_, fail) => {
    const ring = suspended();
    fail(ring);
    expect(command(ring, 3, "add", "line")()).toBe(8);
  });

  it("does not stay out if the others need it", () => {
    const ring = ringOf("aab");
    ring.form(2, 3);
    for (let count = 0; count < 3; count++) command(ring, 2, "add", "odd");
    expect(ring.messages(2, "withdrawal")).toEqual([]);
    expect(command(ring, 3, "add", "line")()).toBe(4);
  });
});

it("a command that differs on all nodes stops the others only for a transfer", async () => {
  const ring = ringOf("abc");
  const outcomes = [1, 2, 3, 1].map((nodeId) => command(ring, nodeId, "add", "odd")());
  const unknown = expect.any(OutcomeUnknownError);
  expect(outcomes).toEqual(["odd a", unknown, unknown, "odd a"]);
  expect(await ring.on(3).add("odd", { idempotencyKey: "key" })).toBe("odd a");
  await expectLines(ring, Array(5).fill("odd a"));
  expect([lossReports(ring), ring.messages(1, "withdrawal")]).toEqual([[], []]);
});

describe("timers that repeat faster than a transfer", () => {
  const TRANSFER_MS = 300;
  type Run = { name: string; now: number };

  /**
   * Starts timers that log their runs. The command `even` is the same on all nodes. `odd` and `other` log their node's
   * mark, and the line "odd" differs on all nodes.
   */
  function repeating(marks: string, periodsMs: Record<string, number[]>): JournalRing {
    const ring = new JournalRing();
    for (const nodeId of ring.nodeIds) {
      const repeat =
        (name: string, mark = marks[nodeId - 1]) =>
        ({ lines }: Journal, key: string, { timers, now }) => {
          lines.push({ name, now, mark });
          timers.set(key, Number.parseInt(key, 10), name, key);
        };
      const timerCommands = { even: repeat("even", ""), odd: repeat("odd"), other: repeat("other") };
      ring.start(nodeId, { service: marking(String(nodeId), journal({ timerCommands })) });
    }
    ring.form(...ring.nodeIds);
    for (const [name, periods] of Object.entries(periodsMs))
      for (const ms of periods) command(ring, 1, "later", { line: `${ms} ${name}`, ms, command: name });
    for (const nodeId of [2, 3]) ring.stall(nodeId, "read");
    return ring;
  }

  /** Lets time pass in steps as long as a transfer. Returns in how many of the steps node 1 serves. */
  function servingSteps(ring: JournalRing, steps: number): number {
    let count = 0;
    for (let step = 0; step < steps; step++) {
      const reading = ring.nodeIds.filter((nodeId) => ring.isStalled(nodeId));
      ring.pass(TRANSFER_MS);
      for (const nodeId of reading) ring.resume(nodeId, "read");
      if (ring.status(1, "state") === "serving") count++;
    }
    return count;
  }

  function longestGapMs(ring: JournalRing, name: string): number {
    const times = (ring.linesOf(1) as Run[]).filter((run) => run.name === name).map(({ now }) => now);
    return Math.max(...[...times, ring.node(1).nowMs].map((now, at) => now - (times[at - 1] ?? 0)));
  }

  it.each([
    ["one timer", { odd: [100] }],
    ["20 timers", { odd: Array.from({ length: 20 }, (_, at) => 100 + 7 * at) }],
    ["two commands", { odd: [100], other: [250] }],
  ])("and differ on all nodes are held back, so that the service serves: %s", (_, periodsMs) => {
    const ring = repeating("abc", periodsMs);
    expect(servingSteps(ring, 30)).toBeGreaterThanOrEqual(24);
    expect(command(ring, 3, "add", "line")()).toBeTypeOf("number");
    expect(longestGapMs(ring, "odd")).toBeGreaterThan(10 * TRANSFER_MS);
    expect(longestGapMs(ring, "odd")).toBeLessThan(14 * TRANSFER_MS);
  });

  it("keep their pace if only the timers of another command differ", () => {
    const ring = repeating("abc", { odd: [100], even: [100] });
    servingSteps(ring, 15);
    expect(longestGapMs(ring, "even")).toBeLessThanOrEqual(TRANSFER_MS);
  });

  it("keep their pace if a caller's command differs", () => {
    const ring = repeating("abc", { even: [100] });
    for (let count = 0; count < 3; count++) {
      command(ring, 1, "add", "odd");
      servingSteps(ring, 1);
    }
    servingSteps(ring, 5);
    expect(longestGapMs(ring, "even")).toBeLessThanOrEqual(TRANSFER_MS);
  });

  it("are not held back again by another difference, once their hold has ended", () => {
    const ring = repeating("abc", { odd: [6000] });
    servingSteps(ring, 33);
    command(ring, 1, "add", "odd");
    servingSteps(ring, 1);
    command(ring, 1, "later", { line: "100 odd", ms: 100, command: "odd" });
    servingSteps(ring, 1);
    expect(ring.linesOf(1).filter(({ name }) => name === "odd").length).toBeGreaterThan(1);
  });
});

it("a process that is always behind the others' reports still commits its commands", () => {
  const ring = ringOf("aaa");
  ring.stall(3, "command");
  let previous = command(ring, 3, "add", 1);
  for (let count = 1; count < 5; count++) {
    const next = command(ring, 3, "add", count + 1);
    ring.runNextTask(3);
    expect([previous(), next()]).toEqual([count, UNANSWERED]);
    previous = next;
  }
});

it("without requireQuorum nothing waits, and the next report leads to a state loss", async () => {
  const ring = ringOf("aab", journal({ merge: concatenate }));
  for (const lines of [["odd a"], ["odd a", "odd a"]]) {
    expect(command(ring, 3, "add", "odd")()).toBe("odd b");
    ring.run(1000);
    await expectLines(ring, lines);
  }
  expect(ring.status(3, "problem")).toMatch(/may be lost: .* on node 3 .* the command add had/);
  expect([lossReports(ring).length, setAsideCounts(ring)]).toEqual([6, [0, 0, 1]]);
});

describe("code that builds a whole state", () => {
  type Options = Parameters<typeof journal>[0];

  /** Upgrades a state with one line. `upgrade` receives the id of its node, and is not used in the trial at a start. */
  function upgraded(upgrade: (nodeId: number) => string, options: Options = {}) {
    const ring = JournalRing.formed(journal(options));
    command(ring, 1, "add", "old");
    for (const nodeId of ring.nodeIds) {
      const convert = ({ lines }: Journal) => ({ lines: lines.map(() => upgrade(nodeId)) });
      ring.start(nodeId, { service: journal({ ...options, version: 2, upgrades: { 2: convert } }) });
    }
    ring.form(1, 2, 3);
    return ring;
  }

  it.each([
    ["baa", "a"],
    ["cba", "c"],
  ])("is compared before any call: an upgrade with the results %s", async (marks, kept) => {
    const ring = upgraded((nodeId) => marks[nodeId - 1]!);
    await expectLines(ring, [kept]);
    expect(ring.status(2, "problem")).toContain("merge or an upgrade had another effect");
    expect(lossReports(ring)).toEqual([]);
  });

  it.each<[string, number[], Options]>([
    ["node 1, and the others differ", [1], {}],
    ["two of three nodes without requireQuorum", [1, 2], { merge: concatenate }],
  ])("is not repeated without end if an upgrade throws on %s", async (_, failing, options) => {
    let failures = 0;
    const upgrade = (nodeId: number) => {
      if (failing.includes(nodeId) && ++failures < 20) throw new Error("A setting is missing.");
      return `new ${nodeId}`;
    };
    await expectLines(upgraded(upgrade, options), [`new ${failing.length + 1}`]);
    expect(failures).toBe(failing.length);
  });

  it("leaves one state if a merge has other results on the nodes", async () => {
    let runs = 0;
    const ring = JournalRing.formed(journal({ merge: () => ({ lines: [++runs === 1 ? "odd" : "common"] }) }));
    ring.form(1);
    ring.form(2, 3);
    for (const nodeId of [1, 2]) command(ring, nodeId, "add", nodeId);
    ring.form(1, 2, 3);
    await expectLines(ring, ["common"]);
    expect([runs, ring.status(2, "problem")]).toEqual([3, expect.stringContaining("merge or an upgrade")]);
  });
});
