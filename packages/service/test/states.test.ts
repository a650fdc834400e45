import { randomBytes } from "node:crypto";
import { describe, expect, it } from "vitest";
import { MESSAGE } from "../src/protocol/messages.ts";
import { concatenate, ignoringCallers, type Journal, JournalRing, journal } from "./journal-ring.ts";

const mergingRing = () => JournalRing.formed(journal({ merge: concatenate }));

function piecesSent(ring: JournalRing): number {
  return ring.ringOf(1).log.filter(({ message }) => message.fn === MESSAGE.piece).length;
}

describe("when the members change", () => {
  it("a node with an empty disk gets the state, and its initial state is not merged", async () => {
    const ring = mergingRing();
    // Random text is not compressed, and so takes several pieces.
    const long = `😀${randomBytes(200_000).toString("base64")}`;
    for (const line of [long, `x${long}`]) await ring.on(2).add(line);
    ring.start(1, { hasLostDisk: true, settings: new Map([["line", "initial"]]) });
    ring.form(1);
    ring.form(1, 2, 3);
    expect(await ring.on(1).all()).toEqual([long, `x${long}`]);
  });

  it("the state travels after the synchronization", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    ring.start(3, { hasLostDisk: true });
    for (const _ of ring.change(1, 2, 3)) expect(piecesSent(ring)).toBe(0);
    expect(piecesSent(ring)).toBeGreaterThan(0);
  });

  it("no state is sent if no node lacks it", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    ring.form(1, 2);
    expect(piecesSent(ring)).toBe(0);
  });

  it.each<[which: string, isQuorate: JournalRing["isQuorate"], lines: string[]]>([
    ["the one that was quorate last", (members) => members.includes(1), ["alone", "pair"]],
    ["the larger one, if none was quorate", () => false, ["pair", "alone"]],
  ])("the first part of merge is %s", async (_, isQuorate, lines) => {
    const ring = mergingRing();
    ring.isQuorate = isQuorate;
    ring.form(1);
    ring.form(2, 3);
    await ring.on(1).add("alone");
    await ring.on(2).add("pair");
    ring.form(1, 2, 3);
    expect(await ring.on(1).all()).toEqual(lines);
  });

  it("a merge that throws stops only the nodes of the later parts, which keep their states", async () => {
    const merge: typeof concatenate = (parts) => {
      for (const { state } of parts) state.lines.pop();
      throw new Error("no rule");
    };
    const ring = JournalRing.formed(journal({ merge }));
    ring.form(1);
    ring.form(2, 3);
    await ring.on(1).add("alone");
    await ring.on(2).add("pair");
    ring.form(1, 2, 3);
    await expect(ring.on(1).all()).rejects.toThrow("The partitions' states cannot be merged: no rule.");
    expect(ring.errors(1)[0]).toMatch(
      /Merging the partitions' states failed: no rule at .*states\.test\.ts:\d+/,
    );
    expect(await ring.on(2).all()).toEqual(["pair"]);
    ring.form(1);
    expect(await ring.on(1).all()).toEqual(["alone"]);
  });

  it("another service with the same id is a problem, and the others go on", async () => {
    const ring = JournalRing.formed();
    ring.start(3, { service: journal({ name: "other" }) });
    ring.form(1, 2, 3);
    expect(ring.status(1, "problem")).toContain(
      "Node 3 runs the service other with the same id as the service journal.",
    );
    expect(await ring.on(1).add("line")).toBe(1);
  });
});

describe("a part that has run no command since the split", () => {
  /** Node 3 is cut off with the line "old". A merge would repeat that line. */
  async function split(service = ignoringCallers(journal({ merge: concatenate }))) {
    const ring = JournalRing.formed(service);
    await ring.on(3).add("old");
    ring.form(3);
    ring.form(1, 2);
    return ring;
  }

  async function healed(ring: JournalRing): Promise<unknown[]> {
    ring.form(1, 2, 3);
    return await ring.on(3).all();
  }

  it.each([
    ["the minority", 1],
    ["the majority", 3],
  ])("does not undo a deletion if it is %s", async (_, activeNode) => {
    const ring = await split();
    await ring.on(activeNode).removeLast();
    expect(await healed(ring)).toEqual([]);
  });

  it("is not merged with another such part", async () => {
    expect(await healed(await split())).toEqual(["old"]);
  });

  it("is not merged after the others have restarted and merged among themselves", async () => {
    const ring = await split();
    await ring.on(1).removeLast();
    for (const nodeId of [1, 2]) {
      ring.start(nodeId);
      ring.form(1, 2);
    }
    for (const nodeId of [1, 2]) ring.form(nodeId);
    for (const nodeId of [1, 2]) await ring.on(nodeId).add(nodeId);
    ring.form(1, 2);
    expect(await healed(ring)).toEqual([1, 2]);
  });

  it("is not merged if its node has joined after the last command", async () => {
    const ring = new JournalRing(ignoringCallers(journal({ merge: concatenate })));
    ring.form(1, 2);
    await ring.on(1).add("old");
    ring.form(1, 2, 3);
    ring.form(3);
    ring.form(1, 2);
    await ring.on(1).removeLast();
    ring.form(1, 2);
    expect(await healed(ring)).toEqual([]);
  });

  it("is not merged if the split follows a merge", async () => {
    const ring = await split();
    for (const nodeId of [1, 3]) await ring.on(nodeId).add(nodeId);
    const merged = await healed(ring);
    ring.form(3);
    ring.form(1, 2);
    await ring.on(1).removeLast();
    expect(await healed(ring)).toEqual(merged.slice(0, -1));
  });

  it("is merged if the others have missed its last command", async () => {
    const ring = JournalRing.formed(ignoringCallers(journal({ merge: concatenate })));
    await ring.on(1).add("old");
    ring.flows = false;
    const added = ring.on(3).add("last");
    await ring.requests(1);
    for (const message of ring.node(3).sent.splice(0)) ring.node(3).deliver(3, message);
    ring.flows = true;
    ring.form(3);
    await added;
    ring.form(1, 2);
    await ring.on(1).removeLast();
    expect(await healed(ring)).toEqual(["old", "last"]);
  });

  it("is merged if the others have lost the common past", async () => {
    const ring = await split();
    for (const nodeId of [1, 2]) ring.start(nodeId, { hasLostDisk: true });
    ring.form(1, 2);
    await ring.on(1).add("new");
    expect(await healed(ring)).toEqual(["new", "old"]);
  });

  it.each([
    ["is merged while it has a caller for whom the others have run callerLeft", false, ["old"]],
    ["is not merged if that caller has gone before the split", true, []],
  ])("%s", async (_, hasGone, lines) => {
    const ring = mergingRing();
    await ring.on(3).add("old");
    if (hasGone) await ring.disconnect(3);
    ring.form(3);
    ring.form(1, 2);
    await ring.on(3).count();
    await ring.on(1).removeLast();
    expect(await healed(ring)).toEqual(lines);
  });

  it("does not move the time with its clock, which no command has seen", async () => {
    const ring = await split();
    await ring.on(1).add("new");
    ring.node(3).startedAtMs = 30_000;
    ring.run(1000);
    ring.form(1, 2, 3);
    expect((await ring.on(3).context()).now).toBe(1000);
  });
});

describe("a part without commands since the split is merged", () => {
  /** Node 3 is cut off, and runs one command. Time passes only for the others. */
  async function linesAfterSplit(ring: JournalRing): Promise<unknown[]> {
    ring.form(3);
    ring.form(1, 2);
    for (const nodeId of [1, 2]) ring.node(nodeId).pass(100);
    ring.settle();
    await ring.on(3).add("alone");
    ring.form(1, 2, 3);
    return await ring.on(3).all();
  }

  it("if it has run a timer", async () => {
    const ring = JournalRing.formed(ignoringCallers(journal({ merge: concatenate })));
    await ring.on(1).later({ line: "due", ms: 100 });
    // The timer of node 3's part is still set, and runs after the merge.
    expect(await linesAfterSplit(ring)).toEqual(["due", "alone", "due"]);
  });

  it("if it has run a timer of the initial state, and never a command", async () => {
    const service = journal({
      merge: concatenate,
      initial(_settings, { timers }) {
        timers.set("first", 100, "add", "due");
        return { lines: [] };
      },
    });
    expect(await linesAfterSplit(JournalRing.formed(service))).toEqual(["due", "alone", "due"]);
  });

  it("if it has run callerLeft", async () => {
    const ring = mergingRing();
    await ring.on(3).add("old");
    expect(await linesAfterSplit(ring)).toEqual(["old", "old", "alone"]);
  });
});

describe("a class instance in the state", () => {
  it("fails a merge that returns it, and the nodes keep their states", async () => {
    const ring = JournalRing.formed(journal({ merge: () => ({ lines: [new (class Seat {})()] }) }));
    ring.form(1);
    ring.form(2, 3);
    for (const nodeId of [1, 2]) await ring.on(nodeId).add(nodeId);
    ring.form(1, 2, 3);
    await expect(ring.on(1).all()).rejects.toThrow(/cannot be merged: .*an instance of Seat/);
    expect([ring.linesOf(1), await ring.on(2).all()]).toEqual([[1], [2]]);
  });
});

it("a node that joins gets the state unchanged", async () => {
  const ring = JournalRing.formed();
  await ring.on(1).add(Object.assign([1], { total: 1 }));
  ring.start(3, { hasLostDisk: true });
  ring.form(1, 2, 3);
  expect(await ring.on(3).all()).toHaveProperty("0.total", 1);
});

describe("a serving ring", () => {
  it.each([1, 3])("repairs node %i so that the repair outlasts a crash of all nodes", async (nodeId) => {
    let runs = 0;
    // The result of this command depends on more than its argument, so a second run would give yet another state.
    const draw = ({ lines }: Journal) => lines.push(++runs === nodeId || runs > 3 ? `odd ${runs}` : "common");
    const ring = JournalRing.formed(journal({ timerCommands: { draw } }));
    await ring.on(1).later({ line: "draw", ms: 1, command: "draw" });
    for (const ms of [1, 1000]) ring.pass(ms);
    expect(ring.status(2, "problem")).toContain(
      `the command draw of a timer had another effect on node ${nodeId} than`,
    );
    await ring.on(2).add("after");
    for (const each of ring.nodeIds) ring.start(each);
    for (const each of ring.nodeIds) expect(ring.linesOf(each)).toEqual(["common", "after"]);
  });

  it("takes a constant of the module for equal to the clone in a received state", async () => {
    const plan = Object.freeze({ seats: 1 });
    const ring = JournalRing.formed(
      journal({ timerCommands: { signUp: ({ lines }) => lines.push({ plan }) } }),
    );
    const signUp = async () => {
      await ring.on(1).later({ line: "user", ms: 1, command: "signUp" });
      for (const ms of [1, 1000]) ring.pass(ms);
    };
    await signUp();
    ring.start(3, { hasLostDisk: true });
    ring.form(1, 2, 3);
    await signUp();
    expect(await ring.on(3).count()).toBe(2);
    expect(ring.errors(1)).toEqual([]);
  });

  it("publishes the size of the state", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("x".repeat(50_000));
    ring.pass(1000);
    expect(ring.node(2).map.number("runtime.defined_services.journal.bytes", "u32")).toBeCloseTo(50_000, -3);
  });

  it("sends nothing while the service is not used", () => {
    const ring = JournalRing.formed();
    ring.pass(1000);
    const { log } = ring.ringOf(1);
    const before = log.length;
    ring.pass(60_000);
    expect(log).toHaveLength(before);
  });
});
