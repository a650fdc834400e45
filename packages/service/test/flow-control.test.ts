import { requestHeader } from "@corosync/engine";
import { csErrorCode } from "@corosync/ipc/internal";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { encodeCall, responseText } from "../src/client/call-codec.ts";
import { TaskQueue } from "../src/process/task-queue.ts";
import { encodeCommandHeader, MESSAGE } from "../src/protocol/messages.ts";
import { MAX_BYTES, REQUEST } from "../src/protocol/requests.ts";
import { SEED_DIGITS } from "../src/protocol/seed.ts";
import { deserialize, serialize } from "../src/values/state-slices.ts";
import { command, connect, countEvents, MEGABYTE, POSTPONED, resumeDisk } from "./direct-calls.ts";
import { JournalRing, journal } from "./journal-ring.ts";

const TRY_AGAIN = csErrorCode("CS_ERR_TRY_AGAIN");
const add = () => encodeCall(REQUEST.command, `\nadd ${serialize("line")}`, "add");
const count = () => encodeCall(REQUEST.query, `\ncount ${serialize(undefined)}`, "count");
const wait = (reason: string) => encodeCall(REQUEST.wait, reason, "wait");
const backlogReports = (ring: JournalRing) => ring.messages(1, "backlog").map(({ message }) => message);

/** Makes 4 MiB fill a backlog, which keeps the tests short. joining.test.ts checks the real limit. */
function lowerBacklogLimit() {
  const { addBacklog } = TaskQueue.prototype;
  const spy = vi.spyOn(TaskQueue.prototype, "addBacklog");
  spy.mockImplementation(function (this: TaskQueue, bytes) {
    addBacklog.call(this, 16 * bytes);
  });
  onTestFinished(() => spy.mockRestore());
  return spy;
}

describe("while a member is far behind", () => {
  function congested(): JournalRing {
    const ring = JournalRing.formed();
    ring.forge(3, { type: "backlog", isFull: true });
    return ring;
  }

  it("commands wait in their connections, and queries are answered", () => {
    const ring = congested();
    const client = connect(ring, 1);
    expect(client.ask(add())).toBe("later");
    client.ask(count());
    ring.settle();
    expect(deserialize(responseText(client.responses[0]!.copy(), "count"))).toBe(0);
  });

  it("a command with a schema waits in its connection too", () => {
    expect(command(congested(), 1, "addLength", { text: "a" })()).toBe(POSTPONED);
  });

  it("a command that was being validated is not multicast", () => {
    const ring = JournalRing.formed();
    ring.stall(1, "validate");
    command(ring, 1, "addLength", { text: "a" });
    ring.forge(3, { type: "backlog", isFull: true });
    ring.resume(1);
    expect(ring.messages(1, "command")).toEqual([]);
  });

  it.each<[string, (ring: JournalRing) => void]>([
    ["has caught up", (ring) => ring.forge(3, { type: "backlog", isFull: false })],
    ["has withdrawn", (ring) => ring.killProcess(3)],
  ])("commands are sent again once it %s", (_, end) => {
    const ring = congested();
    end(ring);
    expect(connect(ring, 1).ask(add())).toBeNull();
  });
});

describe("a member that falls behind", () => {
  const COMMAND_TIMEOUT_MS = 10_000;

  function withFullBacklog(nodeIds: number[], ring = JournalRing.formed()): JournalRing {
    lowerBacklogLimit();
    for (const nodeId of nodeIds) ring.stall(nodeId, "command");
    for (let count = 0; count < 5; count++) command(ring, 1, "cancel", MEGABYTE);
    expect(command(ring, 1, "add", "held back")()).toBe(POSTPONED);
    return ring;
  }

  it("makes commands wait until it has caught up, but not queries", async () => {
    const ring = withFullBacklog([3]);
    expect(await ring.on(2).all()).toEqual([]);
    ring.resume(3);
    expect(await ring.on(2).add("goes on")).toBe(1);
  });

  it("holds up the others for command_timeout, and rejoins when it has caught up", async () => {
    const ring = withFullBacklog([3]);
    ring.pass(COMMAND_TIMEOUT_MS - 1);
    expect(connect(ring, 1).ask(add())).toBe("later");
    ring.pass(1);
    expect(ring.states).toEqual(["serving", "serving", "joining"]);
    expect(ring.status(3, "problem")).toContain("has fallen behind");
    await ring.on(1).add("meanwhile");
    ring.resume(3);
    expect(await ring.on(3).all()).toEqual(["meanwhile"]);
    ring.form(1, 2, 3);
    ring.pass(COMMAND_TIMEOUT_MS);
    expect([ring.status(3, "state"), ring.messages(1, "withdrawal")]).toEqual(["serving", []]);
  });

  it("stays as long as most members are behind", () => {
    const ring = withFullBacklog([2, 3]);
    ring.pass(COMMAND_TIMEOUT_MS);
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
    ring.resume(2);
    ring.pass(COMMAND_TIMEOUT_MS);
    expect(ring.states).toEqual(["serving", "serving", "joining"]);
  });

  it.each(["reset", "prepare"] as const)(
    "in a %s task holds up neither that round nor the next ring",
    (type) => {
      const ring = JournalRing.formed();
      ring.stall(3, type);
      ring.form(1, 2, 3);
      ring.reportStall(3);
      expect(ring.states).toEqual(["serving", "serving", "joining"]);
      ring.form(1, 2, 3);
      expect(ring.states).toEqual(["serving", "serving", "joining"]);
      ring.killProcess(3);
      ring.pass(1000);
      ring.form(1, 2, 3);
      expect(ring.states).toEqual(["serving", "serving", "serving"]);
    },
  );

  it("withdraws command_timeout after most members have announced, although no result is overdue", () => {
    const ring = JournalRing.formed();
    for (const nodeId of [2, 3]) ring.stall(nodeId, "reset");
    ring.form(1, 2, 3);
    ring.pass(COMMAND_TIMEOUT_MS);
    ring.resume(2);
    ring.pass(COMMAND_TIMEOUT_MS - 1);
    expect(ring.messages(1, "withdrawal")).toEqual([]);
    ring.pass(1);
    expect(ring.states).toEqual(["serving", "serving", "joining"]);
    ring.resume(3);
    expect(ring.states).toEqual(["serving", "serving", "serving"]);
  });

  it("stays if it is half of the members, or the only one", () => {
    const ring = withFullBacklog([2], JournalRing.formed(journal(), [1, 2]));
    ring.form(1, 2);
    ring.pass(COMMAND_TIMEOUT_MS);
    ring.form(2);
    ring.reportStall(2);
    expect(ring.errors(2)).toEqual([]);
  });

  it("stays if it announces in time, although another member does not", () => {
    const ring = JournalRing.formed(journal(), [1, 2, 3, 4, 5]);
    for (const nodeId of [4, 5]) ring.stall(nodeId, "reset");
    ring.form(...ring.nodeIds);
    ring.resume(4);
    ring.pass(COMMAND_TIMEOUT_MS);
    expect(ring.messages(1, "withdrawal")).toMatchObject([{ sender: 5 }]);
  });

  it.each(["stopped", "failed to write"])("does not rejoin when it catches up, if it has %s", (what) => {
    const ring = JournalRing.formed();
    ring.disk(3).stall();
    ring.form(1, 2, 3);
    ring.stall(3, "ping");
    ring.reportStall(3);
    if (what === "stopped") void ring.node(3).engines[0]!.prepareStop!();
    else ring.disk(3).error = new Error("EIO");
    resumeDisk(ring, 3);
    ring.reportStall(3);
    ring.resume(3);
    expect([ring.messages(1, "withdrawal").length, ring.messages(1, "rejoin")]).toEqual([2, []]);
  });

  it("keeps its copy, so nothing is lost if all do", async () => {
    const ring = JournalRing.formed();
    await ring.on(1).add("line");
    for (const nodeId of ring.nodeIds) ring.stall(nodeId, "digest");
    ring.pass(1000);
    for (const nodeId of ring.nodeIds) ring.reportStall(nodeId);
    for (const nodeId of ring.nodeIds) ring.resume(nodeId);
    expect(await ring.on(3).all()).toEqual(["line"]);
  });
});

describe("a node reports its backlog", () => {
  it("again in a new ring, and only if it is full", () => {
    const ring = JournalRing.formed(journal(), [1]);
    expect(backlogReports(ring)).toEqual([]);
    const header = encodeCommandHeader(ring.messages(1, "announcement")[0]!, {
      number: 1,
      nowMs: 0,
      connection: 1,
      seed: "0".repeat(SEED_DIGITS),
    });
    lowerBacklogLimit();
    ring.stall(1, "command");
    ring
      .node(1)
      .receive(1, MESSAGE.command, Buffer.concat([header.subarray(), Buffer.from("\n")], 5 * 2 ** 20));
    ring.settle();
    ring.form(1);
    expect(backlogReports(ring)).toEqual([{ type: "backlog", isFull: true }]);
  });

  it("of events that wait to be written", async () => {
    const ring = JournalRing.formed(journal(), [1]);
    connect(ring, 1).ask(encodeCall(REQUEST.subscribe, "", "subscribe"));
    lowerBacklogLimit();
    await ring.on(1).announce(new Array(5).fill([MEGABYTE]));
    expect(backlogReports(ring)).toMatchObject([{ isFull: true }, { isFull: false }]);
  });

  it("of events until the last of them is written", () => {
    const ring = JournalRing.formed(journal(), [1]);
    const subscriber = connect(ring, 1);
    subscriber.ask(encodeCall(REQUEST.subscribe, "", "subscribe"));
    const { contexts } = lowerBacklogLimit().mock;
    const wasFull: boolean[] = [];
    subscriber.onEvent = () => wasFull.push((contexts[0] as TaskQueue).isBacklogFull);
    command(ring, 1, "announce", new Array(5).fill([MEGABYTE]));
    expect(wasFull).toEqual(new Array(5).fill(true));
  });

  it("of events that wait for the disks", () => {
    const ring = JournalRing.formed();
    const events = countEvents(ring, 1);
    lowerBacklogLimit();
    for (const nodeId of [2, 3]) ring.disk(nodeId).stall();
    command(ring, 1, "announce", new Array(5).fill([MEGABYTE]));
    expect(command(ring, 2, "add", "held back")()).toBe(POSTPONED);
    resumeDisk(ring, 2);
    expect([events(), command(ring, 2, "add", "goes on")()]).toEqual([5, 1]);
  });
});

it("an idle ring passes the token once when there is room for postponed calls", () => {
  const ring = JournalRing.formed(journal(), [1]);
  const [node, client] = [ring.node(1), connect(ring, 1)];
  const acceptedQueries = 64;
  for (let sent = 0; sent < acceptedQueries; sent++) client.ask(count());
  expect(client.ask(count())).toBe("later");
  node.pass(0);
  expect(node.works).toHaveLength(1);
  node.token();
  expect(node.works).toEqual([]);
});

it("a request that is longer than a client sends is refused", () => {
  const client = connect(JournalRing.formed(journal(), [1]), 1);
  const longest = encodeCall(REQUEST.command, "\n".padEnd(MAX_BYTES - requestHeader.size, "x"), "x");
  expect(() => client.ask(Buffer.concat([longest], MAX_BYTES + 1))).toThrow("too long");
  expect(client.ask(longest)).toBeNull();
});

describe("a client whose call was deferred", () => {
  function deferred() {
    const ring = JournalRing.formed();
    ring.form(1);
    const client = connect(ring, 1);
    expect(client.request(add())).toBe(TRY_AGAIN);
    return { ring, client };
  }

  it("has its later calls deferred too until it waits, so that they keep their order", () => {
    const { ring, client } = deferred();
    ring.form(1, 2, 3);
    expect(client.request(add())).toBe(TRY_AGAIN);
    client.ask(wait(""));
    expect(client.ask(add())).toBeNull();
  });

  it("has no request read while it waits", () => {
    const { ring, client } = deferred();
    expect(client.ask(wait(ring.status(1, "reason")!))).toBeNull();
    expect(client.ask(add())).toBe("later");
  });
});
