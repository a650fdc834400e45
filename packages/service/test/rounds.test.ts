import { randomBytes } from "node:crypto";
import { describe, expect, it, vi } from "vitest";
import { OutcomeUnknownError, type SetupContext } from "../src/index.ts";
import { encodeMessage, MESSAGE } from "../src/protocol/messages.ts";
import { resumeDisk } from "./direct-calls.ts";
import { concatenate, ignoringCallers, type Journal, JournalRing, journal } from "./journal-ring.ts";

const recordOf = (ring: JournalRing, nodeId: number) => ring.node(nodeId).storage("journal").load();

describe("while a member has not accepted the state", () => {
  /** Node 3 joins, and takes no further step once it has received the state. */
  async function joining(): Promise<JournalRing> {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    ring.start(3, { hasLostDisk: true });
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    return ring;
  }

  it("it records no epoch and does not serve, whatever the other members report", async () => {
    const ring = await joining();
    for (const sender of ring.nodeIds) ring.forge(sender, { type: "stored", position: 1 });
    expect([recordOf(ring, 3), ring.status(3, "state")]).toEqual([null, "joining"]);
    ring.resume(3);
    expect([recordOf(ring, 3), ring.status(3, "state")]).toEqual([recordOf(ring, 1), "serving"]);
  });

  it("it does not accept it after the round has ended", async () => {
    const ring = await joining();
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

it("no member serves until a majority has stored the round's start, and a repeated report counts once", () => {
  const ring = JournalRing.formed();
  for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
  ring.form(1, 2, 3);
  ring.forge(1, { type: "stored", position: 1 });
  expect(ring.states).not.toContain("serving");
  resumeDisk(ring, 2);
  expect(ring.states).toEqual(["serving", "serving", "serving"]);
});

it("a part in which a command has hung does not displace one that has acknowledged it", async () => {
  const ring = JournalRing.formed(ignoringCallers(journal({ merge: concatenate })));
  ring.hangs = (nodeId, { type }) => nodeId !== 3 && type === "command";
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
  ring.pass(250);
  ring.form(1, 2, 3);
  expect(await ring.on(1).all()).toEqual(["slow"]);
});

describe("the write of a record", () => {
  const WRITE_LIMIT_MS = 15_000;

  it("that takes long in a ring of one stops the service only until it has finished", () => {
    const ring = new JournalRing(journal(), [1]);
    ring.disk(1).stall();
    ring.form(1);
    ring.pass(WRITE_LIMIT_MS);
    resumeDisk(ring, 1);
    ring.pass(250);
    expect(ring.states).toEqual(["serving"]);
  });

  it("does not count against a node that waits for others", () => {
    const ring = JournalRing.formed();
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    ring.form(1, 2, 3);
    ring.node(1).pass(WRITE_LIMIT_MS);
    expect(ring.errors(1)).toEqual([]);
  });

  it("is part of the round's start, which is not stored without it", () => {
    const ring = JournalRing.formed();
    for (const nodeId of [2, 3]) vi.spyOn(ring.disk(nodeId).files, "save").mockReturnValue();
    ring.form(1, 2, 3);
    expect(ring.states).not.toContain("serving");
  });

  it("does not name a round whose state the node has received but not accepted", async () => {
    const ring = JournalRing.formed();
    ring.form(3);
    ring.form(1, 2);
    await ring.on(1).add("line");
    const before = recordOf(ring, 3);
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    ring.form(3);
    ring.resume(3);
    expect(recordOf(ring, 3)).toBe(before);
    ring.start(3);
    expect(ring.linesOf(3)).toEqual([]);
  });

  it("is left out at a clean stop if the journal lacks entries that the record names", async () => {
    const ring = JournalRing.formed();
    const earlier = Uint8Array.from(ring.disk(2).journal.bytes!);
    await ring.on(1).add("line");
    await ring.stop(2);
    const before = JSON.parse(recordOf(ring, 2)!);
    ring.disk(2).changeJournal(() => earlier);
    ring.start(2);
    await ring.stop(2);
    expect(JSON.parse(recordOf(ring, 2)!)).toEqual(before);
  });

  it("is not repeated while the nodelist stays the same", async () => {
    const ring = JournalRing.formed();
    const save = vi.spyOn(ring.disk(3).files, "save");
    ring.form(1, 2, 3);
    await ring.on(3).add("line");
    expect(save).toHaveBeenCalledTimes(1);
  });

  it("has both nodelists until a majority of each has recorded the new one", () => {
    const ring = JournalRing.formed();
    const listsOf = (nodeId: number) => JSON.parse(recordOf(ring, nodeId)!).voterLists;
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    for (const nodeId of ring.nodeIds) ring.setNodelist(nodeId, [1, 2, 3, 4, 5]);
    ring.form(1, 2, 3);
    resumeDisk(ring, 2);
    expect(listsOf(1)).toMatchObject([{ length: 5 }, { length: 3 }]);
    resumeDisk(ring, 3);
    expect(listsOf(1)).toMatchObject([{ length: 5 }]);
  });
});

describe("a state transfer", () => {
  /** Delivers the last announcement, and no message after that. Returns the pieces that node 1 has queued by then. */
  function firstPieces(ring: JournalRing): unknown[] {
    ring.stall(2, "reset");
    ring.form(...ring.nodeIds);
    vi.spyOn(ring, "settle").mockImplementationOnce(() => ring.node(2).pass(0));
    ring.resume(2);
    for (const message of ring.node(2).sent.splice(0)) ring.ringOf(2).log.push({ sender: 2, message });
    for (const node of ring.nodes.values()) ring.catchUp(node);
    return piecesQueued(ring);
  }
  const piecesQueued = (ring: JournalRing) => ring.node(1).sent.filter(({ fn }) => fn === MESSAGE.piece);

  it("has three pieces under way, and is ended once", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add(randomBytes(400_000).toString("base64"));
    ring.start(3, { hasLostDisk: true });
    expect(firstPieces(ring)).toHaveLength(3);
    ring.settle();
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
    expect(
      ring.messages(1, "portion").filter(({ message }) => "isLast" in message && message.isLast),
    ).toHaveLength(1);
  });

  it("has no more pieces under way because another part arrives", async () => {
    const ring = JournalRing.formed(journal({ merge: concatenate }), [1, 2]);
    for (const nodeId of ring.nodeIds) ring.form(nodeId);
    await ring.on(1).add(randomBytes(400_000).toString("base64"));
    await ring.on(2).add("line");
    firstPieces(ring);
    expect(ring.node(2).sent).not.toEqual([]);
    for (const message of ring.node(2).sent) ring.node(1).deliver(2, message);
    expect(piecesQueued(ring)).toHaveLength(3);
  });

  it("of the initial state is ended once", () => {
    const ring = JournalRing.formed();
    expect(
      [...ring.messages(1, "piece"), ...ring.messages(1, "portion")].map(({ message }) => message),
    ).toEqual([
      { type: "piece", text: expect.stringMatching(/.\n$/) },
      { type: "portion", to: [1, 2, 3], begins: "state", isLast: true },
    ]);
  });

  it("takes no piece after its end", () => {
    const ring = JournalRing.formed();
    ring.start(3, { hasLostDisk: true });
    ring.stall(3, "prepare");
    ring.form(1, 2, 3);
    for (const text of ["damaged\n", ""]) ring.forge(1, { type: "piece", text });
    ring.resume(3);
    expect([ring.status(3, "state"), ring.errors(3)]).toEqual(["serving", []]);
  });

  it("that is damaged stops only the node that reads it, which tries again", () => {
    const ring = JournalRing.formed();
    ring.start(3, { hasLostDisk: true });
    firstPieces(ring);
    const { fn, bytes } = encodeMessage(ring.messages(1, "announcement")[0]!, {
      type: "piece",
      text: "damaged\n",
    });
    ring.node(1).sent.unshift({ fn, bytes: bytes.subarray() });
    ring.settle();
    expect(ring.states).toEqual(["serving", "serving", "stopped"]);
    expect(ring.status(3, "reason")).toContain("This node cannot load the service's state");
    ring.pass(250);
    expect(ring.status(3, "state")).toBe("serving");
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
  for (const nodeId of [2, 3]) {
    ring.disk(nodeId).changeJournal(() => null);
    ring.start(nodeId);
  }
  ring.form(2, 3);
  ring.node(2).map.setString("runtime.force_service.journal", "yes");
  ring.settle();
  ring.start(1, { hasLostDisk });
  ring.form(1, 2, 3);
  expect(ring.errors(1)).toHaveLength(count);
});

describe("a message is ignored", () => {
  const tick = { type: "tick", nowMs: 500, seed: "" } as const;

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

it("a record has no nodelist whose node ids are not all known", () => {
  const ring = new JournalRing();
  for (const nodeId of ring.nodeIds) {
    ring.setNodelist(nodeId, []);
    ring.node(nodeId).map.setNumber("quorum.expected_votes", "u32", 3);
  }
  ring.form(1, 2, 3);
  ring.form(1, 2);
  expect(ring.status(1, "state")).toBe("serving");
  // Only the first ring has shown the ids of all three nodes.
  const voterLists = [[1, 2, 3].map((nodeId) => ({ nodeId, votes: 1 }))];
  expect(JSON.parse(ring.disk(1).files.load()!)).toMatchObject({ epoch: { sequence: 8 }, voterLists });
});
