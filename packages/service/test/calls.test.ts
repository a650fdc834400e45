import { requestHeader } from "@corosync/engine";
import { waitFor } from "@corosync/lab-process";
import * as v from "valibot";
import { describe, expect, expectTypeOf, it } from "vitest";
import { NotAppliedError, OutcomeUnknownError, ServiceError, TooLargeError } from "../src/index.ts";
import { MESSAGE } from "../src/protocol/messages.ts";
import { type Client, concatenate, JournalRing, journal } from "./journal-ring.ts";

describe("commands and queries", () => {
  it("resolve with their results, and every node has the change", async () => {
    const ring = JournalRing.formed();
    expect(await ring.on(1).add(new Date(5))).toBe(1);
    expect(await ring.on(2).add(new Map([[1n, Buffer.of(2)]]))).toBe(2);
    expect(await ring.on(3).all()).toEqual([new Date(5), new Map([[1n, Buffer.of(2)]])]);
  });

  it("have the types of the definition", () => {
    expectTypeOf<Client["add"]>().returns.toEqualTypeOf<Promise<number>>();
    expectTypeOf<Client["addLength"]>().parameter(0).toEqualTypeOf<{ text: string }>();
    expectTypeOf<Client["context"]>().parameter(0).toEqualTypeOf<undefined>();
    expectTypeOf<Client>().not.toHaveProperty("remove");
  });

  it("run in the order of the calls, also behind a slow validator", async () => {
    const ring = JournalRing.formed();
    const client = ring.on(1);
    ring.flows = false;
    const calls = Promise.all([client.addSlowly("a"), client.count(), client.add("b")]);
    await ring.requests(3);
    ring.settle();
    expect(ring.linesOf(1)).toEqual([]);
    // The schema finishes in a later turn, and the node polls for its verdict.
    for (; ring.linesOf(1).length === 0; ring.pass(1)) await new Promise(setImmediate);
    expect(await calls).toEqual([1, 1, 2]);
  });

  it("reject their caller with what they throw", async () => {
    const client = JournalRing.formed().on(1);
    const error = await client.fail().catch((thrown) => thrown);
    expect(error).toBeInstanceOf(ServiceError);
    expect(error).toMatchObject({
      message: "The journal is closed.",
      code: "CLOSED",
      cause: expect.stringContaining("at "),
    });
  });

  it("reject their caller if they return a promise", async () => {
    const client = JournalRing.formed().on(1);
    await expect(client.reject()).rejects.toThrow("must be synchronous");
  });

  it("are not sent with an invalid argument", async () => {
    const client = JournalRing.formed().on(1);
    await expect(client.addLength(JSON.parse('{ "text": 3 }'))).rejects.toThrow(
      /^journal addLength: CS_ERR_INVALID_PARAM\. text: Invalid type/,
    );
    await expect(client.add(() => 1)).rejects.toThrow("CS_ERR_INVALID_PARAM");
    await expect(client.add("x".repeat(2 ** 20))).rejects.toThrow(TooLargeError);
    await expect(client.add(Buffer.alloc(787_000))).rejects.toThrow(
      /serialized call has 1049\d{3} bytes.* 786,000/,
    );
    await client.addLength({ text: "four" });
    expect(await client.all()).toEqual([4]);
    await client.add(Buffer.alloc(786_000));
  });

  it("take an argument that is nested more deeply than a recursive parser could follow", {
    tags: "slow",
  }, async () => {
    const ring = JournalRing.formed();
    let list: unknown[] = [];
    for (let depth = 0; depth < 6000; depth++) list = [list];
    await ring.on(1).add(list);
    expect(await ring.on(2).count()).toBe(1);
  });

  it("do not wait for the validator of a call that was aborted", async () => {
    const client = JournalRing.formed().on(1);
    const abort = new AbortController();
    const calls = [client.addSlowly("hangs", abort).catch(() => "aborted"), client.add("next")];
    abort.abort();
    expect(await Promise.all(calls)).toEqual(["aborted", 1]);
  });

  it("leave most queries that wait for a command in their connection", async () => {
    const ring = JournalRing.formed();
    const client = ring.on(1);
    ring.flows = false;
    let answered = 0;
    void client.add("first");
    for (let i = 0; i < 500; i++)
      client.count().then(
        () => answered++,
        () => undefined,
      );
    const acceptedQueries = 64;
    await ring.requests(1 + acceptedQueries);
    ring.settle();
    await waitFor(() => answered > 0);
    expect(answered).toBeLessThan(100);
  });

  it("say so when their result is too large", async () => {
    const client = JournalRing.formed().on(1);
    await expect(client.huge()).rejects.toThrow(
      "The call has run, but its result cannot be sent. The value is larger than 1 MiB when serialized.",
    );
  });

  it("end the subscriptions when an event is too large", async () => {
    const ring = JournalRing.formed();
    const events = await ring.on(2).subscribe();
    await Promise.allSettled([ring.on(1).huge()]);
    expect(await events.closed).toMatchObject({ code: "CS_ERR_LIBRARY" });
  });

  it.each([
    ["requireQuorum", journal()],
    ["merge", journal({ merge: concatenate })],
  ])("are applied once if the members change while they are queued, with %s", async (_, service) => {
    const ring = JournalRing.formed(service);
    ring.flows = false;
    const added = ring.on(1).add("once");
    await ring.requests(1);
    const queued = ring.node(1).sent.splice(0);
    ring.start(3);
    ring.form(1, 2, 3);
    ring.node(1).sent.push(...queued);
    ring.flows = true;
    expect(await added).toBe(1);
    expect(await ring.on(3).all()).toEqual(["once"]);
  });
});

describe("a call on a node without quorum", () => {
  function cutOffNode1() {
    const ring = JournalRing.formed();
    ring.form(1);
    ring.form(2, 3);
    return ring;
  }

  it("waits, and keeps its place among the other calls", async () => {
    const ring = cutOffNode1();
    const client = ring.on(1);
    const calls = [client.add("a"), client.count()];
    await ring.requests(3);
    calls.push(client.add("b"));
    await ring.on(2).add("meanwhile");
    ring.form(1, 2, 3);
    expect(await Promise.all(calls)).toEqual([2, 2, 3]);
  });

  it("is never applied once its signal has ended the wait", async () => {
    const ring = cutOffNode1();
    const abort = new AbortController();
    const call = ring.on(1).add("late", abort);
    await ring.requests(2);
    abort.abort(new Error("aborted"));
    await expect(call).rejects.toBe(abort.signal.reason);
    ring.form(1, 2, 3);
    expect(await ring.on(1).all()).toEqual([]);
  });

  it("gives up after 30 s, and says why it waited", async () => {
    const ring = cutOffNode1();
    const call = ring.on(1).add("late");
    await ring.requests(2);
    ring.pass(31_000);
    await expect(call).rejects.toThrow(NotAppliedError);
    await expect(call).rejects.toThrow("Timed out after 30 s. The cluster is not quorate on this node.");
  });
});

it.each<[when: string, end: (ring: JournalRing, abort: AbortController) => unknown]>([
  ["its signal aborts", (_, abort) => abort.abort()],
  ["its connection is lost", (ring) => ring.disconnect(1)],
])("a command that was sent has an unknown outcome when %s", async (_, end) => {
  const ring = JournalRing.formed();
  const abort = new AbortController();
  ring.flows = false;
  const outcome = ring
    .on(1)
    .add("sent", abort)
    .catch((error) => error);
  await ring.requests(1);
  await end(ring, abort);
  expect(await outcome).toBeInstanceOf(OutcomeUnknownError);
});

it.each(Object.values(MESSAGE))(
  "a truncated message of kind %i is logged and changes nothing",
  async (fn) => {
    const ring = JournalRing.formed();
    for (let length = requestHeader.size; length < 64; length++)
      ring.node(1).receive(2, fn, new Uint8Array(length));
    expect(ring.errors(1)).toContain("error Service journal ignored a malformed message from node 2.");
    expect(await ring.on(1).add("line")).toBe(1);
  },
);

it.each<[options: object, message: string]>([
  [{ id: 16 }, "id must be an integer between 18 and 62, but is 16"],
  [{ name: "My Service" }, "name must be 1 to 64 characters"],
  [{ version: 1.5 }, "version must be a positive integer"],
  [{ requiresQuorum: true }, "requiresQuorum is not an option of defineService"],
  [{ requireQuorum: false }, "set requireQuorum, or define merge"],
  [{ requireQuorum: true, merge: concatenate }, "merge is never called with requireQuorum"],
  [{ upgrades: { 2: () => ({}) } }, "upgrades.2 must be above 1 and at most the version, which is 1"],
  [{ version: 2, upgrades: { 2: () => undefined } }, "upgrades.2 must return an object"],
  [{ commands: { add: async () => 1 } }, "add must be a synchronous function"],
  [{ queries: { subscribe: () => 1 } }, '"subscribe" cannot name a command or query'],
  [{ timerCommands: { add: () => 1 } }, '"add" cannot name a command or query'],
  [{ timerCommands: { sweep: async () => 1 } }, "sweep must be a synchronous function"],
  [{ membersChanged: async () => 1 }, "membersChanged must be a synchronous function"],
  [{ schemas: { remove: v.string() } }, "schemas.remove names no command or query"],
  [{ schemas: { add: {} } }, "schemas.add is not a Standard Schema validator"],
  [{ initial: () => 0 }, "initial must return an object"],
  [{ initial: () => new (class Pool {})() }, "an instance of Pool would lose its class"],
])("a definition with %o is refused", (options, text) => {
  expect(() => journal(options).createEngine(new Map())).toThrow(text);
});
