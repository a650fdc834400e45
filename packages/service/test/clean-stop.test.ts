import { describe, expect, it, vi } from "vitest";
import { OutcomeUnknownError } from "../src/index.ts";
import { command, query, resumeDisk, UNANSWERED } from "./direct-calls.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import { startAgain } from "./recovery-steps.ts";

const OPEN_CALLS_TIMEOUT_MS = 5000;
const STOP_TIMEOUT_MS = 15_000;

/** Begins a clean stop. Returns a function that tells whether the node is ready to exit. */
function beginStop(ring: JournalRing, nodeId: number): () => Promise<boolean> {
  let hasEnded = false;
  void ring.node(nodeId).engines[0]!.prepareStop!().then(() => {
    hasEnded = true;
  });
  return async () => {
    await ring.settleWithDisks();
    return hasEnded;
  };
}

describe("a clean stop", () => {
  it("finishes the open calls, takes no new call, and then withdraws", async () => {
    const ring = JournalRing.formed();
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    const open = [command(ring, 1, "add", "open"), query(ring, 1, "count")];
    const hasEnded = beginStop(ring, 1);
    command(ring, 1, "add", "late");
    ring.pass(OPEN_CALLS_TIMEOUT_MS - 1);
    expect([await hasEnded(), ...open.map((answer) => answer())]).toEqual([false, UNANSWERED, UNANSWERED]);
    for (const nodeId of [2, 3]) resumeDisk(ring, nodeId);
    expect([await hasEnded(), ...open.map((answer) => answer())]).toEqual([true, 1, 1]);
    expect(command(ring, 2, "context")()).toMatchObject({ members: [2, 3] });
    expect(query(ring, 2, "all")()).toEqual(["open"]);
  });

  it("of all nodes at once finishes their open calls", async () => {
    const ring = JournalRing.formed();
    ring.flows = false;
    const answers = ring.nodeIds.map((nodeId) => command(ring, nodeId, "add", nodeId));
    await ring.stop(1, 2, 3);
    expect(answers.map((answer) => answer())).toEqual([1, 2, 3]);
  });

  it("gives up an open call after 5 s if the ring has stalled", async () => {
    const ring = JournalRing.formed();
    ring.node(1).confirmsSafe = false;
    const added = command(ring, 1, "add", "open");
    ring.node(1).room = 0;
    const hasEnded = beginStop(ring, 1);
    ring.pass(OPEN_CALLS_TIMEOUT_MS);
    expect([await hasEnded(), added()]).toEqual([true, expect.any(OutcomeUnknownError)]);
  });

  it("takes no snapshot, and the next start runs no command", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    command(ring, 1, "add", "line");
    const replace = vi.spyOn(ring.disk(1).journal, "replace");
    await ring.stop(1);
    expect(replace).not.toHaveBeenCalled();
    const { definition } = ring.service;
    const commands = { ...definition.commands, add: () => 0 };
    ring.start(1, { service: { definition: { ...definition, commands } } });
    expect(ring.linesOf(1)).toEqual(["line"]);
  });

  it("does not record entries that the node has only read, because they may not be on disk yet", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    const synced = Uint8Array.from(ring.disk(1).journal.bytes!);
    command(ring, 1, "add", "line");
    ring.start(1);
    await ring.stop(1);
    ring.disk(1).changeJournal(() => synced);
    await startAgain(ring, [1]);
    expect([ring.states, ring.errors(1)]).toEqual([["serving"], []]);
  });

  it("ends without a ring", async () => {
    expect(await beginStop(new JournalRing(), 1)()).toBe(true);
  });

  it("keeps its node out if the ring ends before the withdrawal is delivered", async () => {
    const ring = JournalRing.formed();
    const hasEnded = beginStop(ring, 1);
    ring.node(1).pass(0);
    ring.node(1).sent.length = 0;
    ring.form(1, 2, 3);
    expect([await hasEnded(), await ring.on(2).context()]).toMatchObject([true, { members: [2, 3] }]);
  });

  describe.each([journal(), journal({ merge: concatenate })])(
    "ends in time and loses nothing (%#)",
    (service) => {
      const fill = (ring: JournalRing) => Object.assign(ring.disk(1), { error: new Error("ENOSPC") });

      it.each<[string, number, (ring: JournalRing) => unknown]>([
        ["its disk stalls", STOP_TIMEOUT_MS, (ring) => ring.disk(1).stall()],
        ["its disk is full", 0, fill],
        ["its disk has failed before", 0, (ring) => [fill(ring), command(ring, 1, "context")]],
        ["its state machine does not answer", STOP_TIMEOUT_MS, (ring) => ring.stall(1, "ping")],
        ["its process has been killed", 0, (ring) => ring.killProcess(1)],
        ["its ring has no room", 0, (ring) => Object.assign(ring.node(1), { room: 0 })],
        ["its ring has ended", 0, (ring) => ring.install([1])],
      ])("if %s", async (_, ms, fault) => {
        const ring = JournalRing.formed(service, [1]);
        command(ring, 1, "add", "line");
        fault(ring);
        const hasEnded = beginStop(ring, 1);
        ring.pass(ms);
        expect(await hasEnded()).toBe(true);
        ring.node(1).engines[0]!.stop?.();
        ring.disk(1).error = null;
        ring.disk(1).dropWrites();
        ring.disk(1).resume();
        await startAgain(ring, [1]);
        expect([query(ring, 1, "all")(), ring.errors(1)]).toEqual([["line"], []]);
      });
    },
  );

  it("ends at once if the process is killed while the node waits for it", async () => {
    const ring = JournalRing.formed();
    ring.stall(1, "ping");
    const hasEnded = beginStop(ring, 1);
    expect(await hasEnded()).toBe(false);
    ring.killProcess(1);
    expect(await hasEnded()).toBe(true);
  });

  it("loses nothing if the node exits without waiting for it", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    command(ring, 1, "add", "line");
    const hasEnded = beginStop(ring, 1);
    ring.node(1).engines[0]!.stop?.();
    expect(await hasEnded()).toBe(true);
    await startAgain(ring, [1]);
    expect(query(ring, 1, "all")()).toEqual(["line"]);
  });
});
