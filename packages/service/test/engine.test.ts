import { ByteSpan } from "@corosync/codec";
import { type RingMessage, TestNode, TestRing } from "@corosync/engine/testing";
import { describe, expect, it } from "vitest";
import { DefinedEngine } from "../src/internal.ts";
import type { RunnerListener } from "../src/process/runner.ts";
import { decodeMessage } from "../src/protocol/messages.ts";
import { command, resumeDisk } from "./direct-calls.ts";
import { OUTLINE } from "./idle-host.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import { force } from "./recovery-steps.ts";

const FORCE_KEY = "runtime.force_service.journal";
const LONGEST_DELAY_MS = 120_000;

/** An engine whose runner does nothing. The test reports in its place, at any time, as a process does. */
function withProcess(outline = OUTLINE) {
  const listeners: RunnerListener[] = [];
  const orders: string[] = [];
  const engine = new DefinedEngine(outline, {
    start: (listener) => listeners.push(listener),
    commandTimeoutMs: 10_000,
    run: () => undefined,
    fail: () => undefined,
    restart: () => orders.push("restart"),
    stop: () => orders.push("stop"),
  });
  const node = new TestNode();
  const start = () => {
    node.start(engine);
    return listeners[0]!;
  };
  const reason = () => node.map.string("runtime.defined_services.jobs.reason");
  return { engine, node, orders, start, reason };
}

describe("the engine of a service", () => {
  it("holds back only commands while the ring is busy, and fits its name to the log", () => {
    const { engine } = withProcess({ ...OUTLINE, name: "scheduler" });
    expect(engine.requests.map(({ flowControl }) => flowControl)).toEqual([true, false, false, false, false]);
    expect(engine.subsystem).toBe("SCHEDU");
  });

  it("tells the executive that a stop which cannot wait loses nothing", () => {
    expect(withProcess().engine.isDurable).toBe(true);
  });

  it("cannot be stopped before its start", () => {
    expect(() => withProcess().engine.stop()).toThrow("the service jobs is used before its start");
  });

  it("is joining before its first ring, and sends nothing", () => {
    const ring = new JournalRing();
    expect([ring.status(1, "state"), ring.node(1).sent]).toEqual(["joining", []]);
  });

  it("stops its runner, and no longer watches the map", () => {
    const { engine, node, orders, start } = withProcess();
    start();
    engine.stop();
    node.map.setString("runtime.force_service.jobs", "yes");
    expect([orders, node.timers]).toEqual([["stop"], []]);
  });

  it("withdraws once, although its stop outlasts the wait for open calls", () => {
    const ring = JournalRing.formed();
    ring.disk(1).stall();
    void ring.node(1).engines[0]!.prepareStop!();
    ring.settle();
    ring.pass(5000);
    expect(ring.messages(2, "withdrawal")).toHaveLength(1);
  });

  it("takes no part in a later ring after its stop", async () => {
    const ring = JournalRing.formed();
    ring.node(1).engines[0]!.stop?.();
    ring.form(1, 2, 3);
    expect(ring.status(2, "state")).toBe("serving");
    expect(await ring.on(2).context()).toMatchObject({ members: [2, 3] });
  });
});

describe("the process of a service", () => {
  it("has its uncaught errors logged", () => {
    const { node, start } = withProcess();
    start().uncaught("no such file");
    expect(node.log).toEqual([expect.stringMatching(/^error .*no such file/)]);
  });

  it("is not reported as behind while its node is in no round", () => {
    const { node, start } = withProcess();
    start().stalled();
    expect(node.log).toEqual([]);
  });

  it("is restarted although the disk stalls meanwhile", () => {
    const ring = JournalRing.formed();
    ring.disk(3).stall();
    command(ring, 1, "add", "line");
    ring.killProcess(3);
    ring.pass(20_000);
    expect(ring.status(3, "state")).toBe("joining");
    resumeDisk(ring, 3);
    expect(ring.status(3, "state")).toBe("serving");
  });

  it("is not restarted if it ends while its node shuts down", async () => {
    const { engine, node, orders, start } = withProcess();
    const listener = start();
    const stopped = engine.prepareStop();
    node.pass(0);
    await stopped;
    listener.failed("It was killed.");
    node.pass(LONGEST_DELAY_MS);
    expect(orders).toEqual([]);
  });

  it("does not rejoin if its restart ends while its node shuts down", async () => {
    const { engine, node, orders, start, reason } = withProcess();
    const listener = start();
    listener.failed("It was killed.");
    node.pass(LONGEST_DELAY_MS);
    const stopped = engine.prepareStop();
    node.pass(0);
    await stopped;
    listener.restarted();
    expect([orders, reason()]).toEqual([["restart"], "The node is shutting down."]);
  });
});

describe("an administrator's request to continue", () => {
  /** Nodes 2 and 3 have lost their disks, and wait for node 1. */
  function waiting(): JournalRing {
    const ring = JournalRing.formed();
    for (const nodeId of [2, 3]) ring.start(nodeId, { hasLostDisk: true });
    ring.form(2, 3);
    return ring;
  }

  it("needs the value yes", () => {
    const ring = waiting();
    ring.node(2).map.setString(FORCE_KEY, "no");
    ring.settle();
    expect([ring.status(2, "state"), ring.node(2).map.has(FORCE_KEY)]).toEqual(["waiting", false]);
  });

  it("is noticed although its key was there before the service", () => {
    const { node, start } = withProcess();
    node.map.setString("runtime.force_service.jobs", "no");
    start();
    node.map.setString("runtime.force_service.jobs", "yes");
    node.pass(0);
    expect(node.log).toEqual([expect.stringContaining("The administrator's request to continue")]);
  });

  it("is not kept for the time when its ring becomes quorate", () => {
    const ring = waiting();
    ring.isQuorate = () => false;
    ring.form(2, 3);
    force(ring, 2);
    expect(ring.node(2).log.at(-1)).toContain("is ignored");
    for (const nodeId of [2, 3]) ring.node(nodeId).quorum.report([2, 3], true, ring.ringOf(nodeId).id);
    ring.settle();
    expect(ring.status(2, "reason")).toContain("is waiting for node 1");
  });

  it("is not implied by the withdrawal of a member", () => {
    const ring = waiting();
    ring.killProcess(3);
    expect(ring.status(2, "state")).toBe("waiting");
  });

  it("is suggested by a warning, but a ring without quorum logs none", () => {
    const ring = waiting();
    expect(ring.node(2).log.at(-1)).toMatch(/^warning .*corosync-service force journal/);
    ring.form(2);
    expect(ring.node(2).log.at(-1)).toMatch(/^info .*not quorate/);
  });
});

it.each<[string, (map: TestNode["map"]) => unknown]>([
  ["added", (map) => map.setNumber("nodelist.node.3.nodeid", "u32", 4)],
  ["changed", (map) => map.setNumber("nodelist.node.2.nodeid", "u32", 4)],
  ["removed", (map) => map.delete("nodelist.node.2.nodeid")],
])("a round begins when a node of the nodelist is %s", (_, change) => {
  const ring = JournalRing.formed();
  change(ring.node(1).map);
  ring.settle();
  expect(ring.messages(1, "nextRound")).toHaveLength(1);
});

describe("without a quorum provider", () => {
  function formed(service: ReturnType<typeof journal>) {
    const ring = new TestRing();
    const node = ring.add(new TestNode(1));
    node.map.setNumber("nodelist.node.0.nodeid", "u32", 1);
    node.start(service.createEngine(new Map()));
    ring.form(1);
    return node;
  }

  it.each([
    ["counts as quorate for a service with requireQuorum", journal(), true],
    ["does not count as quorate for the order of a merge", journal({ merge: concatenate }), false],
  ])("a ring %s", (_, service, isQuorate) => {
    const node = formed(service);
    node.pass(0);
    const [{ fn, bytes }] = node.sent as [RingMessage];
    expect(decodeMessage(fn, new ByteSpan(bytes))?.message).toMatchObject({
      type: "announcement",
      isQuorate,
    });
  });
});
