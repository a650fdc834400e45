import { randomBytes } from "node:crypto";
import { csErrorCode } from "@corosync/ipc/internal";
import { describe, expect, it } from "vitest";
import { encodeCall } from "../src/client/call-queue.ts";
import { REPLY_CODES, REQUEST } from "../src/defined/protocol.ts";
import { serialize } from "../src/defined/state-slices.ts";
import { TestClient } from "../src/testing/index.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import { changeStorage, restored, startAgain } from "./recovery-steps.ts";

const LONGEST_DELAY_MS = 120_000;
const SHUTTING_DOWN = "The node is shutting down.";

const hasSavedCopy = (ring: JournalRing, nodeId: number) =>
  ring.node(nodeId).storage("journal").load()?.includes("snapshotId") === true;

/** Begins the clean stop of a node. Returns a function that lets the ring run until that has ended. */
function beginStop(ring: JournalRing, nodeId: number): () => Promise<void> {
  let hasEnded = false;
  void ring
    .node(nodeId)
    .engines[0]!.prepareStop?.()
    .then(() => {
      hasEnded = true;
    });
  return () => ring.settleUntil(() => hasEnded);
}

describe("a node that shuts down", () => {
  it("stays a member until its own withdrawal is ordered, although another node withdraws first", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    ring.node(1).room = 0;
    const ended = beginStop(ring, 1);
    ring.killProcess(3);
    expect(ring.status(1, "state")).toBe("synchronizing");
    expect(ring.status(1, "reason")).not.toBe(SHUTTING_DOWN);
    ring.node(1).room = Number.POSITIVE_INFINITY;
    await ended();
    expect([ring.status(1, "state"), ring.status(1, "reason")]).toEqual(["synchronizing", SHUTTING_DOWN]);
  });

  it("defers a command that the ring has not ordered", async () => {
    const ring = JournalRing.formed();
    const client = new TestClient(ring.node(1).engines[0]!);
    client.ask(encodeCall(REQUEST.command, `add ${serialize("unsent")}`, "add"));
    ring.node(1).sent.length = 0;
    await ring.stop(1);
    expect(client.error()).toBe(csErrorCode(REPLY_CODES.deferred));
  });

  it("does not try again after a failed write of its record", async () => {
    const ring = JournalRing.formed();
    const writes = ring.startWithSlowDisk(3);
    ring.form(1, 2, 3);
    ring.node(3).room = 0;
    beginStop(ring, 3);
    writes.pop()!(new Error("EIO"));
    ring.pass(LONGEST_DELAY_MS);
    expect([writes, ring.status(3, "reason")]).toEqual([[], SHUTTING_DOWN]);
  });

  it("saves a whole copy although its withdrawal is ordered meanwhile", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    const lineOfSeveralPieces = randomBytes(100_000).toString("base64");
    await ring.on(1).add(lineOfSeveralPieces);
    const synchronization = ring.change(1);
    synchronization.next();
    ring.stall(1, "write");
    const ended = beginStop(ring, 1);
    await ring.settleUntil(() => ring.isStalled(1));
    Array.from(synchronization);
    ring.resume(1);
    await ended();
    await startAgain(ring, [1]);
    expect(await ring.on(1).all()).toEqual([lineOfSeveralPieces]);
  });

  it("saves nothing and logs no error if it has not got the state yet", async () => {
    const ring = JournalRing.formed();
    ring.start(1);
    ring.form(1);
    await ring.stop(1);
    expect([hasSavedCopy(ring, 1), ring.errors(1)]).toEqual([false, []]);
  });

  it("saves nothing and logs no error if it has never recorded a state", async () => {
    const ring = JournalRing.formed();
    ring.start(1, { hasLostDisk: true });
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    await ring.stop(1);
    expect([hasSavedCopy(ring, 1), ring.errors(1)]).toEqual([false, []]);
  });

  it("says why its state cannot be saved", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    await ring.on(1).addInstance();
    await ring.stop(1);
    expect(ring.errors(1)).toEqual([expect.stringContaining("an instance of Seat")]);
  });
});

describe("a saved copy", () => {
  async function stopped(): Promise<JournalRing> {
    const ring = JournalRing.formed(journal(), [1]);
    await ring.on(1).add("line");
    await ring.stop(1);
    return ring;
  }

  it.each<[string, (texts: string[]) => string[], string]>([
    ["is empty", () => [], "it is empty"],
    ["lacks the state", (texts) => texts.slice(0, 1), "it is incomplete"],
  ])("is not used if it %s, and the state is reported as lost", async (_, damage, cause) => {
    const ring = await stopped();
    changeStorage(ring, 1, (real) => ({
      async *readSnapshot(id) {
        const texts: string[] = [];
        for await (const text of real.readSnapshot(id)) texts.push(text);
        yield* damage(texts);
      },
    }));
    await ring.settleUntil(() => ring.status(1, "state") === "serving");
    expect(ring.errors(1)).toEqual([expect.stringContaining(cause), expect.stringContaining("may be lost")]);
    expect(await ring.on(1).all()).toEqual([]);
  });

  it("is read again, and not reported as unusable, if the process ends while it is read", async () => {
    const ring = await stopped();
    ring.start(1);
    ring.stall(1, "prepare");
    ring.form(1);
    await ring.settleUntil(() => ring.isStalled(1));
    ring.killProcess(1);
    await new Promise(setImmediate);
    ring.pass(LONGEST_DELAY_MS);
    await ring.settleUntil(() => ring.status(1, "state") === "serving");
    expect(ring.errors(1)).toEqual([expect.stringContaining("Its process was killed.")]);
    expect(await ring.on(1).all()).toEqual(["line"]);
  });

  it("continues at its agreed time, however long its node has run before reading it", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    ring.pass(5000);
    await ring.stop(1);
    ring.start(1);
    ring.node(1).pass(700);
    await restored(ring, [1]);
    ring.form(1);
    expect(await ring.on(1).context()).toMatchObject({ now: 5000 });
  });
});
