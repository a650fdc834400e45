import { TestClient } from "@corosync/engine/testing";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, vi } from "vitest";
import { encodeCall } from "../src/client/call-codec.ts";
import { OutcomeUnknownError } from "../src/index.ts";
import { DefinedEngine } from "../src/internal.ts";
import { NO_QUORUM } from "../src/plan/round-facts.ts";
import { REQUEST } from "../src/protocol/requests.ts";
import { serialize } from "../src/values/state-slices.ts";
import { concatenate, eventsOf, JournalRing, journal } from "./journal-ring.ts";

const sendersOf = (ring: JournalRing, type: "tick" | "callerLeft") =>
  ring.messages(1, type).map(({ sender }) => sender);

describe("ticks", () => {
  it("are sent by the lowest member, one for each time that a timer is due", async () => {
    const ring = JournalRing.formed();
    for (const ms of [300, 100, 100, 200]) await ring.on(2).later({ line: `${ms}`, ms });
    for (let step = 0; step < 8; step++) ring.pass(50);
    expect(ring.messages(1, "tick")).toMatchObject(
      [100, 200, 300].map((nowMs) => ({ sender: 1, message: { nowMs } })),
    );
  });

  it("are not repeated while one is under way", async () => {
    const ring = JournalRing.formed();
    await ring.on(2).later({ line: "due", ms: 100 });
    ring.stall(1, "command");
    await ring.on(2).add("line");
    ring.stall(1, "tick");
    ring.node(1).pass(100);
    ring.resume(1);
    ring.pass(100);
    expect(sendersOf(ring, "tick")).toEqual([1]);
  });

  it("are not awaited without a timer", () => {
    const ring = JournalRing.formed();
    // The state is measured once.
    ring.pass(1000);
    ring.run(60_000);
    // The only timer compares the clocks.
    expect(ring.node(1).timers).toHaveLength(1);
    expect([sendersOf(ring, "tick"), ring.messages(1, "clock")]).toEqual([[], []]);
  });

  it("leave no timer behind when the round ends", async () => {
    const ring = JournalRing.formed();
    await ring.on(2).later({ line: "due", ms: 100 });
    ring.form(1);
    expect(ring.node(1).timers.filter(({ ms }) => ms === 100)).toEqual([]);
  });
});

describe("a command whose node is replaced by one with a newer state", () => {
  /** Node 1 multicasts a command that only it receives. The others continue without it. */
  async function outcomeOfMissed(ring: JournalRing): Promise<unknown> {
    ring.flows = false;
    const outcome = ring
      .on(1)
      .add("missed")
      .catch((error) => error);
    await ring.requests(1);
    ring.node(1).confirmsSafe = false;
    ring.node(1).flush();
    ring.flows = true;
    ring.form(2, 3);
    await ring.on(2).add("meanwhile");
    ring.form(1, 2, 3);
    return await outcome;
  }

  it("is sent again although the state has earlier commands of that node, and later ones of others", async () => {
    const ring = JournalRing.formed();
    for (const nodeId of [2, 2, 2, 1]) await ring.on(nodeId).context();
    expect(await outcomeOfMissed(ring)).toBe(2);
  });

  it("is sent again although the state has a later number of that node's former run", async () => {
    const ring = JournalRing.formed();
    for (let count = 0; count < 2; count++) await ring.on(1).context();
    ring.start(1);
    ring.form(1, 2, 3);
    expect(await outcomeOfMissed(ring)).toBe(2);
  });

  it("is not sent again if it is that node's latest command in the state", async () => {
    const ring = JournalRing.formed();
    for (const nodeId of [2, 1]) await ring.on(nodeId).context();
    ring.flows = false;
    const outcome = ring
      .on(1)
      .add("once")
      .catch((error) => error);
    await ring.requests(1);
    ring.node(1).confirmsSafe = false;
    ring.settle();
    ring.flows = true;
    ring.form(2, 3);
    await ring.on(2).add("meanwhile");
    ring.form(1, 2, 3);
    expect(await outcome).toBeInstanceOf(OutcomeUnknownError);
    expect(await ring.on(1).all()).toEqual(["once", "meanwhile"]);
  });
});

it("a command is not answered by another node's command with the same number", async () => {
  const ring = JournalRing.formed();
  ring.flows = false;
  const answers = Promise.all([ring.on(1).add("first"), ring.on(2).add("second")]);
  await ring.requests(2);
  ring.settle();
  expect(await answers).toEqual([1, 2]);
});

it("a command waits in its connection while the ring has no room", () => {
  const node = JournalRing.formed().node(1);
  const request = encodeCall(REQUEST.command, `\nadd ${serialize("line")}`, "add");
  node.room = 0;
  expect(new TestClient(node.engines[0]!).ask(request)).toBe("later");
});

it("a query waits for the last of its caller's commands", async () => {
  const ring = JournalRing.formed();
  ring.flows = false;
  const added = Promise.all([ring.on(1).add("first"), ring.on(1).add("second")]);
  await ring.requests(2);
  const [first, second] = ring.node(1).sent.splice(0);
  ring.node(1).sent.push(first!);
  ring.settle();
  const count = ring.on(1).count();
  await ring.requests(1);
  ring.settle();
  ring.node(1).sent.push(second!);
  ring.settle();
  expect([await added, await count]).toEqual([[1, 2], 2]);
});

describe.each([true, false])(
  "a query (local: %s) on a node that has not yet found an answered command safe",
  (local) => {
    /** @param before sends what node 1 receives ahead of that command */
    async function waitingQuery(before?: (ring: JournalRing) => unknown) {
      const ring = JournalRing.formed();
      ring.node(1).confirmsSafe = false;
      await before?.(ring);
      await ring.on(2).add("answered");
      const ordered = ring.ringOf(1).log.length;
      const lines = ring.on(1).all(undefined, { local });
      await ring.requests(1);
      const confirmations = local ? 0 : ring.messages(1, "confirm").length;
      expect(ring.ringOf(1).log).toHaveLength(ordered + confirmations);
      return { ring, lines };
    }

    function confirm(ring: JournalRing): void {
      ring.node(1).confirmsSafe = true;
      ring.settle();
    }

    it("sees it, and no later command", async () => {
      const { ring, lines } = await waitingQuery();
      const later = ring.on(1).add("later");
      await ring.requests(1);
      confirm(ring);
      expect([await lines, await later]).toEqual([["answered"], 2]);
    });

    it("sees it after its caller's own command", async () => {
      const { ring, lines } = await waitingQuery((ring) => {
        void ring.on(1).add("own");
        return ring.requests(1);
      });
      confirm(ring);
      expect(await lines).toEqual(["own", "answered"]);
    });

    it("sees it in the next round, if the node had withdrawn before it", async () => {
      const { ring, lines } = await waitingQuery((ring) => {
        ring.stall(1, "ping");
        ring.reportStall(1);
      });
      confirm(ring);
      ring.resume(1);
      expect(await lines).toEqual(["answered"]);
    });

    it("sees it although an earlier command has become safe", async () => {
      const start = vi.spyOn(DefinedEngine.prototype, "start");
      const ring = JournalRing.formed();
      const [host] = start.mock.calls[0]!;
      start.mockRestore();
      const { calls } = vi.spyOn(host, "whenSafe").mockReturnValue().mock;
      for (const line of ["earlier", "answered"]) await ring.on(2).add(line);
      calls[0]![0](true);
      const lines = ring.on(1).all(undefined, { local });
      await ring.requests(1);
      for (const [safe] of calls.slice(1)) safe(true);
      expect(await ring.during(lines)).toEqual(["earlier", "answered"]);
    });

    it("sees it in the next ring", async () => {
      const { ring, lines } = await waitingQuery();
      ring.form(1, 2);
      expect(await lines).toEqual(["answered"]);
    });

    it("is not answered by a ring without quorum", async () => {
      const { ring, lines } = await waitingQuery();
      ring.form(1);
      await ring.requests(1);
      ring.pass(31_000);
      await expect(lines).rejects.toThrow(NO_QUORUM);
    });
  },
);

it("a local query does not wait for messages other than commands", async () => {
  const ring = JournalRing.formed();
  await ring.on(2).add("line");
  ring.node(1).confirmsSafe = false;
  ring.forge(2, { type: "backlog", isFull: false });
  expect(await ring.on(1).count(undefined, { local: true })).toBe(1);
});

it("withheld events wait for a round whose start is safe", async () => {
  const ring = JournalRing.formed();
  const events = await eventsOf(ring.on(1));
  ring.node(1).confirmsSafe = false;
  await ring.on(2).add("unconfirmed");
  ring.stall(3, "reset");
  ring.form(1, 2, 3);
  ring.node(1).confirmsSafe = false;
  ring.resume(3);
  ring.form(1);
  await ring.on(1).subscribe();
  expect(events).toEqual([]);
  ring.form(1, 2);
  await waitFor(() => expect(events).toEqual([{ type: "added", line: "unconfirmed" }]));
});

it("a caller's node alone reports that it has left, and only if it has sent a command", async () => {
  const ring = JournalRing.formed();
  await ring.on(2).add("line");
  await ring.on(3).count();
  ring.form(1, 2, 3);
  await ring.disconnect(3);
  expect(sendersOf(ring, "callerLeft")).toEqual([]);
  await ring.disconnect(2);
  expect(sendersOf(ring, "callerLeft")).toEqual([2]);
});

it("a round leaves no timer behind when it ends", () => {
  const ring = JournalRing.formed();
  ring.form(1);
  expect(ring.node(1).timers).toEqual([]);
});

describe("the collecting of commands", () => {
  const merging = () => JournalRing.formed(journal({ merge: concatenate }));

  it("is not done with requireQuorum, where the caller waits for the other nodes' disks", async () => {
    const ring = JournalRing.formed();
    await ring.on(2).add("line");
    expect(ring.collecting).toEqual([]);
  });

  it("is left to the nodes without the caller or a subscriber", async () => {
    const ring = merging();
    expect(ring.collecting).toEqual([]);
    await ring.on(3).subscribe();
    await ring.on(2).add("line");
    expect(ring.collecting).toEqual([1]);
  });

  it("ends with a query", async () => {
    const ring = merging();
    await ring.on(2).add("line");
    await ring.on(1).all();
    expect(ring.collecting).toEqual([3]);
  });

  it("is not done by the node that watches timers", async () => {
    const ring = merging();
    await ring.on(2).later({ line: "due", ms: 100 });
    await ring.on(2).add("line");
    expect(ring.collecting).toEqual([3]);
  });

  it("does not give a new subscriber earlier events", async () => {
    const ring = merging();
    ring.stall(3, "command");
    await ring.on(2).add("before");
    const events = await eventsOf(ring.on(3));
    ring.resume(3);
    await ring.on(2).add("after");
    await waitFor(() => events.length > 0);
    expect(events).toEqual([{ type: "added", line: "after" }]);
  });
});
