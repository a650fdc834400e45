import { waitFor } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import type { SetupContext } from "../src/index.ts";
import { defineService } from "../src/index.ts";
import { concatenate, eventsOf, JournalRing, journal } from "./journal-ring.ts";

describe("a caller", () => {
  it("stays the same until it reconnects", async () => {
    const ring = JournalRing.formed();
    const { caller } = await ring.on(2).context();
    expect(await ring.on(2).context()).toMatchObject({ caller, nodeId: 2, members: [1, 2, 3] });
    await ring.disconnect(2);
    expect((await ring.on(2).context()).caller).not.toBe(caller);
  });

  it.each<[when: string, fault: (ring: JournalRing) => unknown]>([
    ["it disconnects", (ring) => ring.disconnect(3)],
    ["its node is cut off", (ring) => ring.form(1, 2)],
    [
      "its node restarts",
      (ring) => {
        ring.start(3);
        ring.form(1, 2, 3);
      },
    ],
    [
      "it disconnects while no ring is quorate",
      async (ring) => {
        for (const nodeId of ring.nodeIds) ring.form(nodeId);
        await ring.disconnect(3);
        ring.form(1, 2, 3);
      },
    ],
  ])("is reported once when %s", async (_, fault) => {
    const ring = JournalRing.formed();
    const events = await eventsOf(ring.on(1));
    await ring.on(3).addCaller();
    await fault(ring);
    expect(await ring.on(1).add("end")).toBe(1);
    await waitFor(() =>
      expect(events).toEqual([
        { type: "left", nodeId: 3 },
        { type: "added", line: "end" },
      ]),
    );
  });

  it("is not reported by a ring without quorum", async () => {
    const ring = JournalRing.formed();
    await ring.on(3).addCaller();
    for (const nodeId of ring.nodeIds) ring.form(nodeId);
    ring.form(1, 2, 3);
    expect(await ring.on(1).count()).toBe(1);
  });

  it("keeps what it registered between its node's restart and that node's joining", async () => {
    // This would keep the entry of the former caller, unless that is removed before the merge.
    const keepFirstLine: typeof concatenate = (parts) => ({ lines: concatenate(parts).lines.slice(0, 1) });
    const ring = JournalRing.formed(journal({ merge: keepFirstLine }));
    await ring.on(3).addCaller();
    ring.start(3);
    ring.form(3);
    await ring.on(3).addCaller();
    ring.form(1, 2, 3);
    const lines = await ring.on(1).all();
    const { caller } = await ring.on(3).context();
    expect(lines).toEqual([caller]);
  });
});

it("synchronized comes before the events of timers and callers that a new round finds", async () => {
  const ring = JournalRing.formed();
  await ring.on(3).later({ line: "due", ms: 100 });
  const events = await ring.on(1).subscribe();
  for (const nodeId of ring.nodeIds) ring.form(nodeId);
  ring.pass(100);
  ring.form(1, 2);
  const types: string[] = [];
  for await (const { type } of events) if (types.push(type) === 4) break;
  expect(types).toEqual(["unavailable", "synchronized", "added", "left"]);
});

describe("the agreed time", () => {
  const HOUR_MS = 3_600_000;

  it("starts at the median of the nodes' times of day", async () => {
    const ring = new JournalRing();
    ring.start(1, { timeOfDayMs: 900 * HOUR_MS });
    ring.start(3, { timeOfDayMs: HOUR_MS });
    ring.form(1, 2, 3);
    expect((await ring.on(1).context()).now).toBe(HOUR_MS);
  });

  it("does not go back for a node whose clock is slower", async () => {
    const ring = JournalRing.formed();
    ring.node(1).pass(500);
    ring.flows = false;
    const calls = Promise.all([ring.on(1).context(), ring.on(2).context()]);
    await ring.requests(2);
    ring.settle();
    expect(await calls).toMatchObject([{ now: 500 }, { now: 500 }]);
  });

  it("does not jump when a node with a wrong time of day joins", async () => {
    const ring = JournalRing.formed();
    ring.start(1, { timeOfDayMs: 900 * HOUR_MS });
    ring.pass(500);
    ring.form(1, 2, 3);
    expect((await ring.on(1).context()).now).toBe(500);
  });

  it("does not fall behind although each round takes time", async () => {
    const ring = new JournalRing();
    const { settle } = ring;
    /** Forms a ring in which each message takes 10 ms. */
    const formSlowly = () => {
      ring.settle = () => {
        for (const node of ring.nodes.values()) node.pass(0);
        for (const node of ring.nodes.values()) node.pass(10);
        settle.call(ring);
      };
      ring.form(1, 2, 3);
      ring.settle = settle;
    };
    const timeOfDayMs = () => ring.node(1).startedAtMs + ring.node(1).nowMs;
    formSlowly();
    for (const nodeId of [1, 2, 3]) {
      expect((await ring.on(nodeId).context()).now).toBe(timeOfDayMs());
      ring.start(nodeId, { timeOfDayMs: timeOfDayMs() });
      formSlowly();
    }
    expect((await ring.on(3).context()).now).toBe(timeOfDayMs());
  });

  it.each([
    ["catches up with the clocks of a majority", [1, 2], [1, 2, 3], HOUR_MS],
    ["does not follow one of two members", [1], [1, 2], 0],
    ["follows the clock of a node that serves alone", [1], [1], HOUR_MS],
  ])("%s", async (_, stepped, members, now) => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).add("line");
    for (const nodeId of stepped) ring.node(nodeId).startedAtMs = nodeId * HOUR_MS;
    ring.form(...members);
    expect(await ring.on(1).context()).toMatchObject({ now });
  });
});

describe("a timer without a caller", () => {
  const sweeping: Parameters<typeof journal>[0] = {
    initial(_settings, { now, timers }) {
      timers.set("sweep", 100, "sweep", now);
      return { lines: [] };
    },
    timerCommands: {
      sweep: ({ lines }, setAt: number, { nodeId, now }) => lines.push({ nodeId, afterMs: now - setAt }),
    },
  };

  it.each([
    ["requireQuorum", journal(sweeping)],
    ["merge", journal({ ...sweeping, merge: concatenate })],
  ])("is set once by initial, with %s", async (_, service) => {
    const ring = new JournalRing(service);
    ring.pass(5000);
    ring.form(1, 2, 3);
    ring.pass(60);
    ring.start(1, { timeOfDayMs: 5060 });
    ring.form(1);
    ring.form(1, 2, 3);
    ring.pass(40);
    expect(await ring.on(1).all()).toEqual([{ nodeId: 0, afterMs: 100 }]);
  });

  it("is set by an upgrade", async () => {
    const ring = JournalRing.formed();
    ring.pass(5000);
    const upgrades = { 2: (_: unknown, context: SetupContext) => sweeping.initial!(new Map(), context) };
    const service = journal({ timerCommands: sweeping.timerCommands!, version: 2, upgrades });
    for (const nodeId of ring.nodeIds) {
      ring.start(nodeId, { service });
      ring.form(1, 2, 3);
    }
    ring.pass(100);
    expect(await ring.on(1).all()).toEqual([{ nodeId: 0, afterMs: 100 }]);
  });

  it("has a command that no client can call", async () => {
    const service = journal(sweeping);
    expect(JournalRing.formed(service).on(1)).not.toHaveProperty("sweep");
    const commands = { ...service.definition.commands, sweep: () => undefined };
    const ring = new JournalRing({ ...service, definition: { ...service.definition, commands } });
    for (const nodeId of ring.nodeIds) ring.start(nodeId, { service });
    ring.form(1, 2, 3);
    await expect(Reflect.get(ring.on(1), "sweep")()).rejects.toThrow("Only a timer can run this command.");
    expect(await ring.on(1).all()).toEqual([]);
  });
});

describe("a timer", () => {
  it("runs its command once, when it is due", async () => {
    const ring = JournalRing.formed();
    await ring.on(2).later({ line: "second", ms: 200 });
    await ring.on(2).later({ line: "first", ms: 100 });
    ring.pass(99);
    expect(await ring.on(3).all()).toEqual([]);
    ring.pass(1);
    expect(await ring.on(3).all()).toEqual(["first"]);
    ring.pass(5000);
    expect(await ring.on(3).all()).toEqual(["first", "second"]);
  });

  it("outlives the restart of every node", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).later({ line: "due", ms: 400 });
    for (const nodeId of ring.nodeIds) {
      ring.pass(100);
      ring.start(nodeId);
      ring.form(1, 2, 3);
    }
    expect(await ring.on(3).all()).toEqual([]);
    ring.pass(100);
    expect(await ring.on(3).all()).toEqual(["due"]);
  });

  it("is replaced by one with the same key", async () => {
    const ring = JournalRing.formed();
    for (const ms of [100, 200]) await ring.on(1).later({ line: "due", ms });
    ring.pass(100);
    expect(await ring.on(1).all()).toEqual([]);
    ring.pass(100);
    expect(await ring.on(1).all()).toEqual(["due"]);
  });

  it("can be cancelled", async () => {
    const ring = JournalRing.formed();
    for (const line of ["a", "b", "c"]) await ring.on(1).later({ line, ms: 100 });
    expect(await ring.on(2).cancel("b")).toBe(true);
    ring.pass(100);
    expect(await ring.on(1).all()).toEqual(["a", "c"]);
  });

  it("cannot be set for an unknown command", async () => {
    const client = JournalRing.formed().on(1);
    await expect(client.later({ line: "a", ms: 1, command: "ad" })).rejects.toThrow(
      'A timer cannot run "ad"',
    );
  });

  it("is logged, and is listed as a problem, if its command throws", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).later({ line: "a", ms: 1, command: "fail" });
    ring.pass(1);
    expect(ring.errors(2)).toEqual([
      expect.stringContaining(
        "error Service journal: The command fail of a timer failed: The journal is closed. at ",
      ),
      expect.stringContaining("error Service journal: A timer or callback had no effect"),
    ]);
    expect(ring.status(2, "problem")).toContain("The command fail of a timer failed");
  });
});

it("a misspelt timer command does not compile", () => {
  const service = defineService({
    name: "seats",
    id: 20,
    requireQuorum: true,
    initial(_settings, { timers }) {
      timers.set("first", 1, "expire");
      // @ts-expect-error: the compiler must refuse the misspelt name
      timers.set("first", 1, "exprie");
      return { held: 0 };
    },
    commands: {
      hold(state, _argument, { timers }) {
        timers.set("seat", 1, "expire");
        timers.set("seat", 1, "hold");
        // @ts-expect-error: the compiler must refuse the misspelt name
        timers.set("seat", 1, "exprie");
        return ++state.held;
      },
    },
    timerCommands: { expire: (state, _argument, { timers }) => timers.set(`${state.held}`, 1, "expire") },
  });
  expect(() => service.createEngine(new Map())).toThrow('cannot run "exprie"');
});
