import { randomBytes } from "node:crypto";
import { describe, expect, it, vi } from "vitest";
import { OutcomeUnknownError, type SetupContext } from "../src/index.ts";
import { concatenate, ignoringCallers, type Journal, JournalRing, journal } from "./journal-ring.ts";

const recordOf = (ring: JournalRing, nodeId: number) => ring.node(nodeId).storage("journal").load();

describe("while a member has not accepted the state", () => {
  /** Node 3 joins, and takes no further step once node 1 has begun to send the state. */
  async function joining() {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    ring.start(3);
    const before = ring.nodeIds.map((nodeId) => recordOf(ring, nodeId));
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    return { ring, before };
  }

  it("no member records the epoch, and none serves", async () => {
    const { ring, before } = await joining();
    expect(ring.nodeIds.map((nodeId) => recordOf(ring, nodeId))).toEqual(before);
    expect(ring.states).toEqual(["synchronizing", "synchronizing", "joining"]);
    ring.resume(3);
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
    for (const nodeId of ring.nodeIds) expect(recordOf(ring, nodeId)).not.toBe(before[nodeId - 1]);
  });

  it.each(["accepted", "recorded"] as const)(
    "a repeated %s does not stand in for its message",
    async (type) => {
      const { ring, before } = await joining();
      for (const sender of [1, 1, 2, 2]) ring.forge(sender, { type });
      expect(recordOf(ring, 1)).toBe(before[0]);
      expect(ring.states).not.toContain("serving");
    },
  );

  it.each(["accepted", "recorded"] as const)("it does nothing if all claim to have %s", async (type) => {
    const { ring, before } = await joining();
    for (const sender of ring.nodeIds) ring.forge(sender, { type });
    expect([recordOf(ring, 3), ring.status(3, "state")]).toEqual([before[2], "joining"]);
  });

  it("it does not accept it after the round has ended", async () => {
    const { ring } = await joining();
    ring.form(3);
    ring.resume(3);
    ring.form(3);
    expect(ring.messages(3, "announcement")).toMatchObject([{ message: { copy: null } }]);
  });

  it("a crash of one that has accepted it does not make the others wait", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    ring.start(1);
    ring.form(1, 3);
    ring.resume(3);
    expect(ring.status(1, "state")).toBe("serving");
    expect(await ring.on(1).all()).toEqual(["line"]);
  });
});

it("no member serves until all have recorded the epoch", () => {
  const ring = JournalRing.formed();
  const writes = ring.startWithSlowDisk(3);
  ring.form(1, 2, 3);
  expect(ring.states).not.toContain("serving");
  for (const write of writes) write();
  ring.settle();
  expect(ring.states).toEqual(["serving", "serving", "serving"]);
});

it("a part in which a command was interrupted does not displace one that has acknowledged it", async () => {
  const ring = JournalRing.formed(ignoringCallers(journal({ merge: concatenate })));
  for (const nodeId of [1, 2]) ring.interruptsAt.set(nodeId, "slow");
  ring.flows = false;
  const answer = ring.on(3).add("slow");
  await ring.requests(1);
  for (const command of ring.node(3).sent.splice(0))
    for (const node of ring.nodes.values()) node.deliver(3, command);
  ring.flows = true;
  ring.install([3]);
  ring.form(1, 2);
  ring.form(3);
  expect(await answer).toBe(1);
  ring.form(1, 2, 3);
  expect(await ring.on(1).all()).toEqual(["slow"]);
});

describe("the write of a record", () => {
  const WRITE_LIMIT_MS = 15_000;

  it("is counted once, even if its message is repeated", () => {
    const ring = JournalRing.formed();
    const writes = ring.startWithSlowDisk(3);
    ring.form(1, 2, 3);
    ring.forge(1, { type: "accepted" });
    expect(writes).toHaveLength(1);
  });

  it("has no time limit in a ring of one", () => {
    const ring = new JournalRing(journal(), [1]);
    const writes = ring.startWithSlowDisk(1);
    ring.form(1);
    ring.pass(WRITE_LIMIT_MS);
    writes[0]!();
    ring.settle();
    expect([ring.states, ring.errors(1)]).toEqual([["serving"], []]);
  });

  it("does not count against a node that waits for another", () => {
    const ring = JournalRing.formed();
    ring.startWithSlowDisk(3);
    ring.form(1, 2, 3);
    ring.node(1).pass(WRITE_LIMIT_MS);
    expect(ring.errors(1)).toEqual([]);
  });

  it("neither times out nor fails after its round has ended", () => {
    const ring = JournalRing.formed();
    const writes = ring.startWithSlowDisk(3);
    ring.form(1, 2, 3);
    ring.form(3);
    ring.pass(WRITE_LIMIT_MS);
    writes[0]!(new Error("EIO"));
    expect(ring.errors(3)).toEqual([]);
  });

  it("is not repeated while the nodelist stays the same", () => {
    const ring = JournalRing.formed();
    const writes = ring.startWithSlowDisk(3);
    ring.form(1, 2, 3);
    writes[0]!();
    ring.settle();
    expect([ring.status(3, "state"), writes.length]).toEqual(["serving", 1]);
  });

  it("has both nodelists until all members have recorded the new one", () => {
    const ring = JournalRing.formed();
    const writes = ring.startWithSlowDisk(3);
    const listsOf = (nodeId: number) => JSON.parse(recordOf(ring, nodeId)!).voterLists;
    for (const nodeId of ring.nodeIds) ring.setNodelist(nodeId, [1, 2, 3, 4]);
    ring.form(1, 2, 3);
    expect(listsOf(1)).toMatchObject([{ length: 4 }, { length: 3 }]);
    for (const write of writes) write();
    ring.settle();
    expect(listsOf(1)).toMatchObject([{ length: 4 }]);
  });
});

describe("a state transfer", () => {
  async function withLargeState(): Promise<JournalRing> {
    const ring = JournalRing.formed();
    await ring.on(1).add(randomBytes(400_000).toString("base64"));
    ring.start(3);
    return ring;
  }

  it("has three pieces under way, and ends with one empty piece", async () => {
    const ring = await withLargeState();
    ring.stall(2, "read");
    ring.stall(1, "write");
    ring.form(1, 2, 3);
    ring.node(1).confirmsSafe = false;
    ring.resume(1);
    expect(ring.messages(1, "piece")).toHaveLength(3);
    ring.node(1).confirmsSafe = true;
    ring.settle();
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
    expect(
      ring.messages(1, "piece").filter(({ message }) => "text" in message && !message.text),
    ).toHaveLength(1);
  });

  it("has no more pieces under way because another part arrives", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }), [1, 2]);
    for (const nodeId of ring.nodeIds) ring.form(nodeId);
    await ring.on(1).add(randomBytes(400_000).toString("base64"));
    await ring.on(2).add("line");
    ring.stall(1, "write");
    ring.form(1, 2);
    vi.spyOn(ring, "settle").mockImplementationOnce(() => ring.node(1).pass(0));
    ring.resume(1);
    expect(ring.node(1).sent).toHaveLength(3);
  });

  it("is ended once, and takes no piece after its end", () => {
    const ring = JournalRing.formed();
    ring.startWithSlowDisk(3);
    ring.form(1, 2, 3);
    expect(ring.messages(1, "piece")).toHaveLength(2);
    ring.forge(1, { type: "piece", text: "" });
    expect(ring.errors(3)).toEqual([]);
  });

  it("that is damaged stops only the node that reads it", () => {
    const ring = JournalRing.formed();
    ring.start(3);
    ring.stall(1, "write");
    ring.form(1, 2, 3);
    ring.forge(1, { type: "piece", text: "damaged\n" });
    ring.resume(1);
    expect(ring.states).toEqual(["serving", "serving", "stopped"]);
    expect(ring.status(3, "reason")).toContain("This node cannot load the service's state");
  });

  it("gives merge the members of each part", async () => {
    const ring = JournalRing.formed(
      journal({ merge: (parts) => ({ lines: parts.map(({ members }) => members) }) }),
    );
    ring.form(1);
    ring.form(2, 3);
    for (const nodeId of [1, 2]) await ring.on(nodeId).add("line");
    ring.form(1, 2, 3);
    expect(await ring.on(1).all()).toEqual([[2, 3], [1]]);
  });
});

it("the log and the status tell of a new state and of each new version", () => {
  const ring = JournalRing.formed();
  const service = journal({ version: 2 });
  const numberOf = (key: string) => ring.node(1).map.number(`runtime.defined_services.journal.${key}`, "u32");
  const notices = () => ring.node(1).log.filter((line) => line.startsWith("notice"));
  expect(notices()).toEqual([expect.stringContaining("initial state")]);
  for (const nodeId of ring.nodeIds) {
    ring.start(nodeId, { service });
    if (nodeId === 2) expect([numberOf("declared_version"), numberOf("version")]).toEqual([2, 1]);
    ring.form(1, 2, 3);
  }
  ring.form(1, 2, 3);
  expect([notices(), numberOf("version")]).toEqual([[expect.stringContaining("version 2")], 2]);
});

it("a new state whose upgrade fails stays at the first version", async () => {
  const upgrade = (state: Journal, { now }: SetupContext) => (now === 0 ? state : (null as never));
  const ring = new JournalRing(journal({ version: 2, upgrades: { 2: upgrade } }));
  ring.pass(1);
  ring.form(1, 2, 3);
  expect(ring.status(1, "problem")).toContain("The service is staying at version 1.");
});

it.each([
  ["is reported to a node that has restarted while it was away", false, 1],
  ["is not reported to a new node", true, 0],
])("an earlier loss %s", (_, hasLostDisk, count) => {
  const ring = JournalRing.formed();
  for (const nodeId of [2, 3]) ring.start(nodeId);
  ring.form(2, 3);
  ring.node(2).map.setString("runtime.force_service.journal", "yes");
  ring.settle();
  ring.start(1, { hasLostDisk });
  ring.form(1, 2, 3);
  expect(ring.errors(1)).toHaveLength(count);
});

describe("a message is ignored", () => {
  const tick = { type: "tick", nowMs: 500 } as const;

  it.each<[string, (ring: JournalRing) => void]>([
    ["if it is of another ring", (ring) => ring.forge(2, tick, { ring: 999 })],
    ["if it is of another round", (ring) => ring.forge(2, tick, { round: 999 })],
    [
      "if its sender has withdrawn",
      (ring) => {
        ring.killProcess(2);
        ring.forge(2, tick);
      },
    ],
    [
      "if its sender has another service with the same id",
      (ring) => {
        ring.start(2, { service: journal({ merge: concatenate }) });
        ring.form(1, 2, 3);
        ring.forge(2, { type: "rejoin" });
        expect(ring.status(1, "problem")).toContain("its requireQuorum differs");
      },
    ],
    [
      "if it is a late introduction",
      (ring) =>
        ring.forge(2, {
          type: "hello",
          name: "other",
          requireQuorum: true,
          incarnation: 1,
          hasStopped: false,
        }),
    ],
  ])("%s", async (_, send) => {
    const ring = JournalRing.formed();
    send(ring);
    expect((await ring.on(1).context()).now).toBe(0);
  });

  it("if it follows the end of its ring, where messages may be missing before it", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }));
    await ring.on(1).add("line");
    ring.flows = false;
    const added = ring
      .on(1)
      .add("late")
      .catch((error) => error);
    await ring.requests(1);
    for (const message of ring.node(1).sent.splice(0)) ring.ringOf(1).log.push({ sender: 1, message });
    ring.flows = true;
    const { install } = ring;
    ring.install = (members) => install.call(ring, members, 0);
    ring.form(1, 2);
    // A node that has left the ring may have applied it.
    expect(await added).toBeInstanceOf(OutcomeUnknownError);
    expect(await ring.on(2).all()).toEqual(["line"]);
  });
});

it("a round is not repeated while quorum and nodelist stay as they are", () => {
  const ring = JournalRing.formed();
  for (const nodeId of ring.nodeIds) ring.setNodelist(nodeId, [1, 2, 3]);
  ring.settle();
  expect(ring.messages(1, "announcement")).toHaveLength(3);
});

it("a node that loses quorum in its ring stops serving at once", async () => {
  const ring = JournalRing.formed();
  ring.flows = false;
  ring.node(1).quorum.report([1, 2, 3], false, ring.ringOf(1).id);
  expect(ring.states).toEqual(["waiting", "serving", "serving"]);
  ring
    .on(1)
    .add("line")
    .catch(() => undefined);
  await ring.requests(1);
  ring.settle();
  expect(ring.messages(1, "command")).toEqual([]);
});

it("an administrator's request is ignored while the service serves", () => {
  const ring = JournalRing.formed();
  ring.node(1).map.setString("runtime.force_service.journal", "yes");
  ring.settle();
  expect(ring.node(1).log.at(-1)).toContain("is ignored");
  expect(ring.node(1).map.has("runtime.force_service.journal")).toBe(false);
});

describe("a clean stop", () => {
  it("ends without a ring", async () => {
    const engine = new JournalRing().node(1).engines[0]!;
    await expect(engine.prepareStop?.()).resolves.toBeUndefined();
  });

  it("saves the copy if the ring ends before the withdrawal is delivered", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    const stopped = ring.node(1).engines[0]!.prepareStop?.();
    ring.node(1).sent.length = 0;
    ring.form(1, 2, 3);
    await ring.settleUntil(() => ring.hasSavedCopy(1));
    await stopped;
    expect(await ring.on(2).context()).toMatchObject({ members: [2, 3] });
  });
});
