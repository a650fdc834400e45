import { randomBytes } from "node:crypto";
import { csErrorCode } from "@corosync/ipc/internal";
import { describe, expect, it } from "vitest";
import { encodeCall } from "../src/client/call-queue.ts";
import { REPLY_CODES, REQUEST } from "../src/defined/protocol.ts";
import { serialize } from "../src/defined/state-slices.ts";
import { memoryStorage } from "../src/internal.ts";
import { TestClient } from "../src/testing/index.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";
import { changeStorage, force, startAgain, unreadable } from "./recovery-steps.ts";

const LONGEST_DELAY_MS = 120_000;
const WITHDRAWAL_TIMEOUT_MS = 10_000;
const SHUTTING_DOWN = "The node is shutting down.";

/** Begins the clean stop of a node. Returns a function that lets the ring run until that has ended. */
function beginStop(ring: JournalRing, nodeId: number): () => Promise<void> {
  const stopping = ring.node(nodeId).engines[0]!.prepareStop!();
  return () => ring.during(stopping);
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

  it("saves a state that it has got since it began to stop", async () => {
    const ring = JournalRing.formed();
    ring.start(1);
    ring.stall(1, "prepare");
    ring.form(1, 2, 3);
    ring.node(1).confirmsSafe = false;
    const ended = beginStop(ring, 1);
    ring.resume(1);
    ring.node(1).confirmsSafe = true;
    await ended();
    expect(ring.hasSavedCopy(1)).toBe(true);
  });

  it("replaces a saved copy that is ahead only by a command which the majority has dropped", async () => {
    const ring = JournalRing.formed();
    new TestClient(ring.node(1).engines[0]!).ask(encodeCall(REQUEST.command, `add ${serialize(1)}`, "add"));
    ring.node(1).confirmsSafe = false;
    ring.node(1).flush();
    ring.form(2, 3);
    ring.form(1);
    await ring.stop(1);
    ring.start(1);
    await ring.formWithDisks(1, 2, 3);
    await ring.stop(1);
    await startAgain(ring, [1, 2, 3]);
    expect(await ring.on(1).all()).toEqual([]);
  });

  it("saves nothing and logs no error if it has not got the state yet", async () => {
    const ring = JournalRing.formed();
    ring.start(1);
    ring.form(1);
    await ring.stop(1);
    expect([ring.hasSavedCopy(1), ring.errors(1)]).toEqual([false, []]);
  });

  it("saves nothing and logs no error if it has never recorded a state", async () => {
    const ring = JournalRing.formed();
    ring.start(1, { hasLostDisk: true });
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    await ring.stop(1);
    expect([ring.hasSavedCopy(1), ring.errors(1)]).toEqual([false, []]);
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
    ["is empty", () => [], "the data is incomplete"],
    ["lacks the state", (texts) => texts.slice(0, 1), "the data is incomplete"],
    ["has been replaced", (texts) => texts.with(0, '{"copy":{"epoch":{"id":"other"}}}'), "has been replaced"],
  ])("is not used if it %s, and the state is reported as lost", async (_, damage, cause) => {
    const ring = await stopped();
    changeStorage(ring, 1, (real) => ({
      async *readSnapshot() {
        const texts: string[] = [];
        for await (const text of real.readSnapshot()) texts.push(text);
        yield* damage(texts);
      },
    }));
    await ring.settleUntil(() => ring.status(1, "state") === "serving");
    expect(ring.errors(1)).toEqual([expect.stringContaining(cause), expect.stringContaining("may be lost")]);
    expect(await ring.on(1).all()).toEqual([]);
  });

  it("is reported if its header is damaged", async () => {
    const ring = await stopped();
    changeStorage(ring, 1, () => ({ inspect: () => ({ isCopied: false, snapshotHeader: "{" }) }));
    expect(ring.status(1, "problem")).toContain("The file's header is damaged.");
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
    expect(ring.errors(1)).toEqual([expect.stringContaining("The service's process was killed.")]);
    expect(await ring.on(1).all()).toEqual(["line"]);
  });

  it("continues at its agreed time, however long its node has run before reading it", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    ring.pass(5000);
    await ring.stop(1);
    ring.start(1);
    ring.node(1).pass(700);
    await ring.formWithDisks(1);
    expect(await ring.on(1).context()).toMatchObject({ now: 5000 });
  });
});

const hasReportedLoss = (ring: JournalRing, nodeId = 1) => ring.errors(nodeId).join().includes("may be lost");
/** Stops a node. Returns the name under which it has kept its former saved copy, or null. */
async function keptAtStop(ring: JournalRing, nodeId: number): Promise<string | null> {
  await ring.stop(nodeId);
  return /is kept as (\S+)\./.exec(ring.node(nodeId).log.join())?.[1] ?? null;
}

const KINDS = [
  { kind: "with requireQuorum", service: journal() },
  { kind: "without requireQuorum", service: journal({ merge: concatenate }) },
];

describe("a node whose withdrawal the ring does not order", () => {
  async function stopUnheard(ring: JournalRing, nodeId: number): Promise<void> {
    ring.node(nodeId).room = 0;
    const ended = beginStop(ring, nodeId);
    ring.node(nodeId).pass(WITHDRAWAL_TIMEOUT_MS);
    expect(ring.status(nodeId, "reason")).toBe(SHUTTING_DOWN);
    await ended();
  }

  it.each(KINDS)("saves its copy $kind", async ({ service }) => {
    const ring = JournalRing.formed(service);
    await ring.on(1).add("line");
    for (const nodeId of ring.nodeIds) await stopUnheard(ring, nodeId);
    await startAgain(ring, [1, 2, 3]);
    expect(await ring.on(2).all()).toEqual(["line"]);
    expect(new Set(ring.messages(1, "piece").map(({ sender }) => sender)).size).toBe(1);
    expect(ring.errors(1)).toEqual([]);
  });

  it.each(["serves", "has recorded the epoch"])(
    "does not vouch for later commands if it %s",
    async (phase) => {
      const ring = JournalRing.formed();
      const writes = ring.startWithSlowDisk(2);
      const serve = () => {
        writes.pop()?.();
        ring.settle();
      };
      ring.form(1, 2, 3);
      if (phase === "serves") serve();
      await stopUnheard(ring, 1);
      serve();
      await ring.on(3).add("acknowledged");
      ring.form(3);
      await startAgain(ring, [1, 2], "waiting");
      ring.form(1, 2, 3);
      serve();
      expect(await ring.on(1).all()).toEqual(["acknowledged"]);
    },
  );

  it.each([
    ["reset", false],
    ["prepare", false],
    ["prepare", true],
  ] as const)("vouches for its copy while a round waits for %s (new disk: %s)", async (task, hasLostDisk) => {
    const ring = JournalRing.formed();
    if (hasLostDisk) ring.start(1, { hasLostDisk });
    ring.stall(2, task);
    ring.form(1, 2, 3);
    await stopUnheard(ring, 1);
    await startAgain(ring, [1, 2], hasLostDisk ? "waiting" : "serving");
  });

  it("has lost nothing if the other processes end without a further command", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    await stopUnheard(ring, 1);
    ring.install([2, 3]);
    for (const nodeId of [2, 3]) ring.killProcess(nodeId);
    ring.start(1);
    ring.pass(1000);
    await ring.formWithDisks(1, 2, 3);
    expect([await ring.on(1).all(), hasReportedLoss(ring)]).toEqual([["line"], false]);
  });

  it("does not know the outcome of a command that it has sent", async () => {
    const ring = JournalRing.formed();
    const client = new TestClient(ring.node(1).engines[0]!);
    client.ask(encodeCall(REQUEST.command, `add ${serialize("queued")}`, "add"));
    ring.node(1).sent.length = 0;
    await stopUnheard(ring, 1);
    expect(client.error()).toBe(csErrorCode(REPLY_CODES.outcomeUnknown));
  });
});

/** All nodes have saved the line "saved", and have then replaced it with "later". */
async function servedSinceSaving(service = journal({ merge: concatenate }), hadLoss = false) {
  const ring = JournalRing.formed(service);
  if (hadLoss) await startAgain(ring, [1, 2, 3]);
  await ring.on(1).add("saved");
  await ring.stop(1, 2, 3);
  await startAgain(ring, [1, 2, 3]);
  await ring.on(1).removeLast();
  await ring.on(1).add("later");
  return ring;
}

/** Runs commands in further rounds, until the history no longer lists the round of the saved copy. */
async function forgetHistory(ring: JournalRing): Promise<void> {
  for (let round = 0; round < 3; round++) {
    await ring.on(2).cancel("none");
    ring.form(1, 2, 3);
  }
}

describe.each(KINDS)("$kind, the last saved copy", ({ service }) => {
  it("remains when all processes die, and the loss is reported", async () => {
    const ring = await servedSinceSaving(service);
    for (const nodeId of ring.nodeIds) ring.killProcess(nodeId);
    ring.pass(1000);
    await ring.settleWithDisks();
    expect(await ring.on(2).all()).toEqual(["saved"]);
    expect(hasReportedLoss(ring)).toBe(true);
    await forgetHistory(ring);
    expect(await keptAtStop(ring, 1)).toBeNull();
  });

  it.each([false, true])(
    "is simply replaced after a crash that the state has survived (earlier loss: %s)",
    async (hadLoss) => {
      const ring = await servedSinceSaving(service, hadLoss);
      ring.form(1, 2, 3);
      ring.start(1);
      ring.form(1);
      await ring.formWithDisks(1, 2, 3);
      expect(await keptAtStop(ring, 1)).toBeNull();
    },
  );

  it("is set aside if it could not be read, and commands have run since", async () => {
    const ring = JournalRing.formed(service, [1]);
    await ring.on(1).add("saved");
    await ring.stop(1);
    const { storage } = ring.node(1);
    const before = storage("journal").inspect();
    changeStorage(ring, 1, () => ({ readSnapshot: unreadable }));
    await ring.settleWithDisks();
    await ring.on(1).add("new");
    expect(storage(`${await keptAtStop(ring, 1)}`).inspect()).toEqual(before);
    expect(ring.hasSavedCopy(1)).toBe(true);
  });

  it.each(["crash", "clean stop"])("outlasts a start at which it cannot be read, and a %s", async (end) => {
    const ring = JournalRing.formed(service, [1]);
    await ring.on(1).add("saved");
    await ring.stop(1);
    const { storage } = ring.node(1);
    changeStorage(ring, 1, () => ({ readSnapshot: unreadable }));
    await ring.settleWithDisks();
    expect(ring.status(1, "problem")).toMatch(/may be lost.*cannot use the copy .* has saved. EIO/);
    if (end === "clean stop") await ring.stop(1);
    ring.node(1).storage = storage;
    await startAgain(ring, [1]);
    expect(await ring.on(1).all()).toEqual(["saved"]);
  });
});

describe("without requireQuorum, a saved copy", () => {
  async function crashAndServeAlone(ring: JournalRing, nodeIds: number[]): Promise<void> {
    for (const nodeId of nodeIds) {
      await startAgain(ring, [nodeId]);
      await ring.on(nodeId).add(nodeId);
    }
    await ring.formWithDisks(1, 2, 3);
  }

  it.each([[[1, 2, 3]], [[3]]])(
    "is not used after a crash in the ring %j while the state survives",
    async (members) => {
      const ring = await servedSinceSaving();
      ring.form(...members);
      await crashAndServeAlone(ring, [3]);
      expect(await ring.on(3).all()).toEqual(["later", 3]);
    },
  );

  it("is merged once with what the nodes have done alone after a power cut", async () => {
    const ring = await servedSinceSaving();
    await crashAndServeAlone(ring, [1, 2, 3]);
    await ring.formWithDisks(1, 2, 3);
    expect(await ring.on(3).all()).toEqual([1, 2, 3, "saved"]);
    expect(hasReportedLoss(ring)).toBe(true);
  });

  it("outlasts nodes that start alone after a power cut, and stop", async () => {
    const ring = await servedSinceSaving();
    for (const nodeId of ring.nodeIds) {
      await startAgain(ring, [nodeId]);
      await ring.stop(nodeId);
    }
    await startAgain(ring, [1, 2, 3]);
    expect(await ring.on(1).all()).toEqual(["saved"]);
  });

  it("that no majority has ever had is set aside after a loss, which is then not reported again", async () => {
    const ring = new JournalRing(journal({ merge: concatenate }));
    ring.form(1);
    await ring.on(1).add("alone");
    await ring.stop(1);
    await startAgain(ring, [1]);
    await startAgain(ring, [1]);
    expect(await keptAtStop(ring, 1)).not.toBeNull();
    await startAgain(ring, [1]);
    expect(ring.errors(1)).toEqual([]);
  });

  it.each(["node", "process"])(
    "is set aside if a %s has crashed, and has run a command alone",
    async (what) => {
      const ring = await servedSinceSaving();
      ring.killProcess(1);
      if (what === "node") ring.start(1);
      ring.form(1);
      ring.pass(1000);
      await ring.on(1).add("alone");
      expect(await keptAtStop(ring, 1)).not.toBeNull();
    },
  );

  it("is reported while it waits for a dead node, until an administrator forces its use", async () => {
    const ring = await servedSinceSaving();
    await startAgain(ring, [1, 2]);
    expect(ring.status(1, "problem")).toMatch(/reconnect node 3.*force_service.journal/);
    await ring.on(1).add("new");
    force(ring, 2);
    await ring.settleWithDisks();
    expect(await ring.on(1).all()).toEqual(["new", "saved"]);
    expect(ring.status(1, "problem")).not.toContain("node 3");
    expect(hasReportedLoss(ring)).toBe(true);
  });

  /** Node 3 has saved "old". The others have saved "newest" too, have served again, and have crashed. */
  async function savedAtDifferentTimes(): Promise<JournalRing> {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).add("old");
    await ring.stop(3);
    await ring.on(1).add("newest");
    await ring.stop(1, 2);
    await startAgain(ring, [1, 2]);
    for (const nodeId of ring.nodeIds) ring.start(nodeId);
    return ring;
  }

  it.each([[[]], [[[1], [2], [3]]], [[[3], [1, 3]]], [[[3], [1, 2]]]])(
    "wins over an older one after a loss and the rings %j",
    async (rings) => {
      const ring = await savedAtDifferentTimes();
      for (const members of [...rings, [1, 2, 3]]) await ring.formWithDisks(...members);
      expect(await ring.on(3).all()).toEqual(["old", "newest"]);
      expect(hasReportedLoss(ring)).toBe(true);
    },
  );

  it("wins over an older one that was saved again later", async () => {
    const ring = await savedAtDifferentTimes();
    await ring.formWithDisks(3);
    await ring.stop(3);
    await startAgain(ring, [1, 2, 3]);
    expect(await ring.on(3).all()).toEqual(["old", "newest"]);
  });

  it("is set aside if a client has changed the older one", async () => {
    const ring = await savedAtDifferentTimes();
    await ring.formWithDisks(3);
    await ring.on(3).add("alone");
    await ring.formWithDisks(1, 2, 3);
    expect(hasReportedLoss(ring)).toBe(true);
    expect(await keptAtStop(ring, 1)).not.toBeNull();
  });

  it.each([
    { merge: concatenate, lines: [1, 2], state: "serving" },
    { merge: () => expect.unreachable(), lines: [1], state: "stopped" },
  ])("of each partition is merged, or else the first serves: $lines", async ({ merge, lines, state }) => {
    const ring = JournalRing.formed(journal({ merge }), [1, 2]);
    for (const nodeId of ring.nodeIds) ring.form(nodeId);
    for (const nodeId of ring.nodeIds) await ring.on(nodeId).add(nodeId);
    await ring.stop(1, 2);
    for (const nodeId of ring.nodeIds) ring.start(nodeId);
    await ring.formWithDisks(1, 2);
    expect(ring.states).toEqual(["serving", state]);
    expect(await ring.on(1).all()).toEqual(lines);
  });

  it("counts its timers as changes again once a client has run a command", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).later({ line: "due", ms: 100 });
    await ring.stop(1, 2, 3);
    await startAgain(ring, [1, 2]);
    await ring.on(1).removeLast();
    for (const nodeId of [1, 2]) ring.form(nodeId);
    ring.pass(100);
    ring.form(1, 2);
    expect(await ring.on(1).all()).toEqual(["due", "due"]);
  });

  it("is given up if that merge throws", async () => {
    const ring = await servedSinceSaving(journal({ merge: () => expect.unreachable() }));
    await startAgain(ring, [1, 2]);
    await ring.on(1).add("new");
    ring.start(3);
    await ring.formWithDisks(1, 2, 3);
    // The copy of each node is tried in turn.
    for (const _ of ring.nodeIds) {
      ring.pass(LONGEST_DELAY_MS);
      await ring.settleWithDisks();
    }
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
    expect(await ring.on(3).all()).toEqual(["new"]);
    expect(ring.messages(1, "nextRound").map(({ sender }) => sender)).toEqual([1, 2, 3]);
  });

  it.each([
    ["is not merged if only a timer has run on it", [], ["due"]],
    ["is merged if a client has run a command on it", ["alone"], ["due", "deleted", "due", "alone"]],
  ])("that is outdated %s", async (_, commands, expected) => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).add("deleted");
    await ring.on(1).later({ line: "due", ms: 3000 });
    await ring.stop(3);
    await ring.on(1).removeLast();
    await ring.stop(1, 2);
    for (const nodeId of ring.nodeIds) ring.start(nodeId, { timeOfDayMs: 5000 });
    await ring.formWithDisks(3);
    for (const line of commands) await ring.on(3).add(line);
    await ring.formWithDisks(1, 2);
    await ring.formWithDisks(1, 2, 3);
    expect(await ring.on(1).all()).toEqual(expected);
  });
});

describe("a state directory from a backup", () => {
  /** Returns a function that restores it. */
  async function backUp(ring: JournalRing, nodeId: number, hasRecord = true): Promise<() => void> {
    const [real, copy] = [ring.node(nodeId).storage("journal"), memoryStorage()("journal")];
    if (hasRecord) copy.save(real.load()!, () => undefined);
    await copy.writeSnapshot(real.readSnapshot());
    return () => {
      const inspect = () => ({ ...copy.inspect(), isCopied: hasRecord });
      ring.node(nodeId).storage = () => ({ ...copy, inspect });
    };
  }

  it.each([true, false])("is reported and kept if the others have begun anew (record: %s)", async (has) => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).add("saved");
    await ring.stop(2);
    (await backUp(ring, 2, has))();
    for (const nodeId of ring.nodeIds) ring.start(nodeId, { hasLostDisk: nodeId !== 2 });
    await ring.formWithDisks(1, 3);
    await ring.on(1).add("new");
    await ring.formWithDisks(2);
    expect(ring.status(2, "problem")).not.toContain("backup");
    await ring.formWithDisks(1, 2, 3);
    expect(ring.status(2, "problem")).toContain(
      "is not using the saved copy that was restored from a backup",
    );
    expect(await keptAtStop(ring, 2)).not.toBeNull();
  });

  it("is not reported with requireQuorum if the others have simply gone on", async () => {
    const ring = await servedSinceSaving(journal());
    await forgetHistory(ring);
    (await backUp(ring, 1))();
    ring.start(1);
    await ring.formWithDisks(1, 2, 3);
    expect([await ring.on(1).all(), ring.errors(1)]).toEqual([["later"], []]);
  });

  it("does not make a majority with a node that was down", async () => {
    const ring = JournalRing.formed();
    await ring.stop(3, 1);
    const restore = await backUp(ring, 1);
    ring.start(1);
    ring.form(1, 2);
    await ring.on(1).add("after the backup");
    await ring.stop(1, 2);
    restore();
    await startAgain(ring, [1, 3], "waiting");
    await startAgain(ring, [1, 2, 3]);
    expect(await ring.on(1).all()).toEqual(["after the backup"]);
    expect(ring.errors(1)).toEqual([]);
  });

  it.each([...KINDS, { kind: 'with onLoss: "wait"', service: journal({ onLoss: "wait" }) }])(
    "gives its state to nodes without directories $kind, and a loss is reported",
    async ({ service }) => {
      const ring = JournalRing.formed(service);
      await ring.on(1).add("saved");
      await ring.stop(2);
      (await backUp(ring, 2))();
      for (const nodeId of ring.nodeIds) ring.start(nodeId, { hasLostDisk: nodeId !== 2 });
      await ring.formWithDisks(1, 2, 3);
      expect(ring.status(1, "state")).toBe(service.definition.onLoss ? "waiting" : "serving");
      force(ring, 1);
      await ring.settleWithDisks();
      expect(await ring.on(1).all()).toEqual(["saved"]);
      expect(hasReportedLoss(ring)).toBe(true);
    },
  );
});
