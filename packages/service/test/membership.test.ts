import { TestClient } from "@corosync/engine/testing";
import { describe, expect, it } from "vitest";
import { encodeCall } from "../src/client/call-codec.ts";
import { OutcomeUnknownError } from "../src/index.ts";
import { encodeMessage, type ProtocolMessage } from "../src/protocol/messages.ts";
import { REQUEST } from "../src/protocol/requests.ts";
import { serialize } from "../src/values/state-slices.ts";
import { concatenate, JournalRing, journal } from "./journal-ring.ts";

const FIRST_DELAY_MS = 250;
const ALL_SERVING = ["serving", "serving", "serving"];
const UNLIMITED = Number.POSITIVE_INFINITY;

describe("a node whose process has ended", () => {
  it("is not awaited in a new ring, and says why it does not serve", () => {
    const ring = JournalRing.formed();
    ring.killProcess(1);
    ring.form(1, 2, 3);
    expect(ring.states).toEqual(["joining", "serving", "serving"]);
    expect(ring.status(1, "reason")).toContain("The service's process was killed.");
  });

  it("restarts it before it has ever recorded a state", () => {
    const ring = new JournalRing();
    ring.killProcess(1);
    ring.form(1, 2, 3);
    ring.pass(FIRST_DELAY_MS);
    expect(ring.states).toEqual(ALL_SERVING);
  });

  it("is not made a member by a late introduction", () => {
    const ring = JournalRing.formed();
    ring.killProcess(1);
    ring.forge(1, { type: "hello", name: "journal", requireQuorum: true, incarnation: 1, hasStopped: false });
    ring.forge(2, { type: "nextRound" });
    expect(ring.states).toEqual(["joining", "serving", "serving"]);
  });

  it("does not begin a round that is ordered before its withdrawal", () => {
    const ring = JournalRing.formed();
    ring.node(1).room = 0;
    ring.killProcess(1);
    ring.forge(2, { type: "nextRound" });
    ring.node(1).room = UNLIMITED;
    ring.settle();
    ring.pass(FIRST_DELAY_MS);
    expect(ring.states).toEqual(ALL_SERVING);
  });

  it("asks for no round when its nodelist changes", () => {
    const ring = JournalRing.formed();
    ring.killProcess(1);
    ring.setNodelist(1, [1, 2, 3, 4]);
    ring.settle();
    expect(ring.messages(1, "nextRound")).toEqual([]);
  });

  it("tells the caller of a queued command that it may be applied, as it then is", async () => {
    const ring = JournalRing.formed();
    ring.flows = false;
    const added = ring.on(1).add("queued");
    await ring.requests(1);
    ring.flows = true;
    ring.killProcess(1);
    await expect(added).rejects.toThrow(OutcomeUnknownError);
    expect(await ring.on(2).all()).toEqual(["queued"]);
  });

  it("rejoins although another node's rejoin is ordered before its withdrawal", async () => {
    const ring = JournalRing.formed();
    ring.node(1).room = 0;
    ring.killProcess(1);
    ring.pass(FIRST_DELAY_MS);
    ring.forge(2, { type: "rejoin" });
    ring.node(1).room = UNLIMITED;
    ring.settle();
    expect(ring.states).toEqual(ALL_SERVING);
    expect(await ring.on(1).context()).toMatchObject({ members: [1, 2, 3] });
  });
});

describe("a node that cannot write its files", () => {
  /** Node 3 has withdrawn with its copy, because it could not store the start of a round. */
  function withdrawn(): JournalRing {
    const ring = JournalRing.formed();
    ring.disk(3).error = new Error("EIO");
    ring.form(1, 2, 3);
    return ring;
  }

  it("does not pause the others for as long as that fails", () => {
    const ring = withdrawn();
    ring.run(10_000);
    expect([ring.states, ring.messages(1, "rejoin")]).toEqual([["serving", "serving", "stopped"], []]);
  });

  it("is joining from the end of its delay until it is a member", () => {
    const ring = withdrawn();
    ring.node(3).room = 0;
    ring.disk(3).error = null;
    ring.run(2 * FIRST_DELAY_MS);
    expect(ring.status(3, "state")).toBe("joining");
    ring.forge(1, { type: "rejoin" });
    expect(ring.status(3, "state")).toBe("joining");
  });

  it("rejoins once if a new ring forms between its first good write and the end of its delay", () => {
    const ring = withdrawn();
    ring.disk(3).error = null;
    ring.pass(FIRST_DELAY_MS);
    ring.form(1, 2, 3);
    ring.run(2000);
    expect([ring.states, ring.messages(3, "rejoin").length]).toEqual([ALL_SERVING, 1]);
  });

  it("ends its open calls with the cause", async () => {
    const ring = JournalRing.formed();
    ring.flows = false;
    const added = ring.on(1).add("unsent");
    await ring.requests(1);
    ring.node(1).sent.length = 0;
    ring.flows = true;
    ring.disk(1).error = new Error("ENOSPC");
    ring.form(1, 2, 3);
    await expect(added).rejects.toThrow(/may have been applied.*ENOSPC/);
  });
});

describe("while the members announce their copies", () => {
  /** Node 1 is late with its announcement. */
  function announcing(service = journal()): JournalRing {
    const ring = JournalRing.formed(service);
    ring.stall(1, "reset");
    ring.form(1, 2, 3);
    return ring;
  }

  it("no other message stands in for an announcement", () => {
    const ring = announcing();
    ring.forge(2, { type: "stored", position: 1 });
    ring.resume(1);
    expect(ring.states).toEqual(ALL_SERVING);
  });

  it("a late member announces only in the last round that has begun", () => {
    const ring = announcing();
    ring.forge(2, { type: "nextRound" });
    ring.resume(1);
    expect(ring.messages(1, "announcement").filter(({ sender }) => sender === 1)).toHaveLength(1);
  });

  it("their order does not change that of the members", async () => {
    const ring = announcing(journal({ merge: (parts) => ({ lines: parts.map(({ members }) => members) }) }));
    ring.resume(1);
    ring.start(4);
    ring.form(4);
    for (const nodeId of [1, 4]) await ring.on(nodeId).add("line");
    ring.form(1, 2, 3, 4);
    expect(await ring.on(1).all()).toContainEqual([1, 2, 3]);
  });
});

it("a repeated announcement changes nothing in a ring that waits", () => {
  const ring = JournalRing.formed();
  ring.form(1);
  ring.forge(1, ring.messages(1, "announcement")[0]!.message as ProtocolMessage);
  expect(ring.status(1, "state")).toBe("waiting");
});

it("a node with an outdated copy is joining while it receives the state", async () => {
  const ring = JournalRing.formed();
  ring.form(1, 2);
  await ring.on(1).add("line");
  ring.stall(3, "prepare");
  ring.form(1, 2, 3);
  expect(ring.states).toEqual(["serving", "serving", "joining"]);
});

describe("without requireQuorum", () => {
  const merging = () => JournalRing.formed(journal({ merge: concatenate }));

  /** Node 1 has queued its first command, which the ring has not ordered. */
  async function withQueuedCommand() {
    const ring = merging();
    ring.flows = false;
    const answer = ring.on(1).add("queued");
    await ring.requests(1);
    ring.flows = true;
    return { ring, answer, queued: ring.node(1).sent.splice(0) };
  }

  it("a command is answered before it is safe", async () => {
    const ring = merging();
    ring.node(1).confirmsSafe = false;
    expect(await ring.on(1).add("line")).toBe(1);
  });

  it("a withdrawal that follows the end of its ring begins no round", () => {
    const ring = merging();
    const { fn, bytes } = encodeMessage(ring.messages(1, "announcement")[0]!, { type: "withdrawal" });
    const { id: ringId } = ring.ringOf(1);
    ring
      .node(1)
      .configurationChanged({ kind: "transitional", members: [1, 2], left: [3], joined: [], ringId });
    ring.node(1).receive(2, fn, bytes.subarray());
    ring.node(1).pass(0);
    ring.form(1, 2);
    expect(ring.messages(1, "announcement")).toHaveLength(2);
  });

  it("an idle part without clients is not merged, although the service has callerLeft", async () => {
    const ring = merging();
    await ring.on(2).add("removed");
    await ring.disconnect(2);
    ring.form(2, 3);
    ring.form(1);
    await ring.on(1).removeLast();
    ring.form(1, 2, 3);
    expect(await ring.on(1).all()).toEqual([]);
  });

  it("a node serves in a ring without quorum", () => {
    const ring = merging();
    ring.form(1);
    expect(ring.status(1, "state")).toBe("serving");
  });

  it.each<[string, (ring: JournalRing) => unknown]>([
    ["another node's command", (ring) => ring.on(2).context()],
    ["a comparison", (ring) => ring.forge(1, { type: "compare", number: 1 })],
  ])("a command that was never ordered is sent again, although %s had its number", async (_, send) => {
    const { ring, answer } = await withQueuedCommand();
    await send(ring);
    ring.form(1, 2, 3);
    expect(await answer).toBe(1);
  });

  it("a command that is ordered after the end of its round is sent again", async () => {
    const { ring, answer, queued } = await withQueuedCommand();
    ring.stall(3, "reset");
    ring.forge(2, { type: "nextRound" });
    ring.node(1).sent.push(...queued);
    ring.settle();
    ring.resume(3);
    expect(await answer).toBe(1);
  });
});

describe("a node that sends no introduction", () => {
  function withSilent(...nodeIds: number[]): JournalRing {
    const ring = new JournalRing();
    const ignore = () => undefined;
    const silent = { sync: null, messages: [ignore, ignore, ignore], synchronized: ignore };
    for (const nodeId of nodeIds) Object.assign(ring.node(nodeId).engines[0]!, silent);
    return ring;
  }

  it("is a problem if its messages are unreadable, and is awaited like an absent one", () => {
    const ring = withSilent(2, 3);
    const engine = ring.node(1).engines[0]!;
    for (const _ of ring.change(1, 2, 3))
      for (const reason of ["Node 2 is too new.", "It still is."]) engine.messageUnreadable?.(2, reason);
    expect(ring.status(1, "problem")).toBe("Node 2 is too new. That node counts as absent.");
    expect(ring.status(1, "reason")).toContain("is waiting for node 2");
  });

  it("does not become a member by an introduction after the synchronization", () => {
    const ring = withSilent(3);
    ring.form(1, 2, 3);
    const { message: introduction, ...tag } = ring.messages(1, "hello")[0]!;
    const { fn, bytes } = encodeMessage(tag, introduction as ProtocolMessage);
    for (const nodeId of [1, 2]) ring.node(nodeId).receive(3, fn, bytes.subarray());
    ring.forge(1, { type: "nextRound" });
    expect(ring.status(1, "state")).toBe("serving");
  });
});

it("a caller that disconnects while its node waits has left when the node serves again", async () => {
  const ring = JournalRing.formed();
  const client = new TestClient(ring.node(1).engines[0]!);
  client.ask(encodeCall(REQUEST.command, `\naddCaller ${serialize(undefined)}`, "addCaller"));
  ring.settle();
  expect(await ring.on(2).count()).toBe(1);
  ring.isQuorate = () => false;
  ring.form(1, 2, 3);
  client.close();
  ring.isQuorate = () => true;
  ring.form(1, 2, 3);
  expect(await ring.on(2).all()).toEqual([]);
});
