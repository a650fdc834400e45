import { describe, expect, it } from "vitest";
import { defineService } from "../src/index.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import { force, startAgain } from "./recovery-steps.ts";

const LOSS = "The newest state may be lost";

const losses = (ring: JournalRing, nodeId: number) =>
  ring.errors(nodeId).filter((line) => line.includes(LOSS));

/** Deletes the journals. The records still show that there was a state. */
function deleteJournals(ring: JournalRing, nodeIds = ring.nodeIds): void {
  for (const nodeId of nodeIds) ring.disk(nodeId).changeJournal(() => null);
}

describe("a loss", () => {
  function loseAll(ring: JournalRing): void {
    for (const nodeId of ring.nodeIds) ring.killProcess(nodeId);
    deleteJournals(ring);
    ring.pass(1000);
  }

  it("is an event before synchronized, and a problem for a day", async () => {
    const ring = JournalRing.formed(journal({ onLoss: "continue" }));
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
    ["with requireQuorum", journal({ onLoss: "continue" })],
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
        deleteJournals(ring);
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
      deleteJournals(ring);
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
    deleteJournals(ring, [2, 3]);
    for (const nodeId of [2, 3]) ring.start(nodeId);
    ring.form(2, 3);
    force(ring, 2);
    ring.start(3);
    for (let count = 0; count < 2; count++) ring.form(1, 2, 3);
    expect(ring.nodeIds.map((nodeId) => losses(ring, nodeId).length)).toEqual([1, 1, 0]);
  });

  it("waits for an administrator each time by default", async () => {
    const ring = JournalRing.formed();
    for (const count of [1, 2]) {
      expect(await ring.on(1).add("line")).toBe(1);
      loseAll(ring);
      expect(ring.status(1, "reason")).toContain("is waiting for an administrator");
      force(ring, 2);
      expect(losses(ring, 1)).toHaveLength(count);
    }
  });

  it("is reported in a cluster of one without requireQuorum", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }), [1]);
    deleteJournals(ring);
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
