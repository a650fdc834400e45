import * as v from "valibot";
import { describe, expect, expectTypeOf, it, onTestFinished } from "vitest";
import { type DefinedService, defineService, ServiceError, type StatePart } from "./index.ts";
import { TestConnector, TestNode, TestRing } from "./testing/index.ts";

interface Journal {
  lines: unknown[];
}

function journal(
  options: {
    version?: number;
    requireQuorum?: boolean;
    merge?: (parts: readonly StatePart<Journal>[]) => Journal;
    name?: string;
  } = {},
) {
  return defineService({
    name: "journal",
    id: 20,
    initial: (settings): Journal => ({ lines: [...settings.values()] }),
    events: {} as { type: "added"; line: unknown } | { type: "left"; nodeIds: readonly number[] },
    schemas: {
      addLength: v.pipe(
        v.object({ text: v.string() }),
        v.transform(({ text }) => text.length),
      ),
      addSlowly: v.pipeAsync(
        v.string(),
        v.checkAsync((line) => new Promise((resolve) => line === "hangs" || setImmediate(resolve, true))),
      ),
    },
    commands: {
      add({ lines }, line: unknown, { emit }) {
        emit({ type: "added", line });
        return lines.push(line);
      },
      addLength: ({ lines }, length: number) => lines.push(length),
      addSlowly: ({ lines }, line: string) => lines.push(line),
      addRandom: ({ lines }) => lines.push(Math.random()),
      addFunction: ({ lines }) => lines.push(() => undefined),
      caller: (_state, _argument, { nodeId, members }) => ({ nodeId, members }),
      fail() {
        throw Object.assign(new Error("The journal is closed."), { code: "CLOSED" });
      },
      reject: () => Promise.reject(new Error("later")),
      huge: (_state, _argument, { emit }) => {
        const line = "x".repeat(2 ** 20);
        emit({ type: "added", line });
        return line;
      },
    },
    queries: { all: ({ lines }) => lines, count: ({ lines }) => lines.length },
    merge: (parts) => ({ lines: parts.flatMap(({ state }) => state.lines) }),
    nodesLeft: (_state, nodeIds, { emit }) => emit({ type: "left", nodeIds }),
    ...options,
  });
}

type Client = ReturnType<ReturnType<typeof journal>["createClient"]>;

class JournalRing extends TestRing<TestNode> {
  /** Whether multicasts are delivered as soon as they are requested. */
  flows = true;
  #incarnations = 0;

  start(
    nodeId: number,
    service: DefinedService<Journal, Client> = journal(),
    own = service,
    settings = new Map<string, string>(),
  ): Client {
    const node = this.add(new TestNode(nodeId));
    node.random = ++this.#incarnations;
    const connector = new TestConnector(
      node.start(service.createEngine(settings)),
      () => this.flows && this.settle(),
    );
    onTestFinished(() => connector.close());
    return own.createClient(connector);
  }

  static of(service = journal()): [JournalRing, Client, Client, Client] {
    const ring = new JournalRing();
    const [a, b, c] = [1, 2, 3].map((nodeId) => ring.start(nodeId, service));
    ring.form(1, 2, 3);
    return [ring, a!, b!, c!];
  }

  async untilSent(nodeId: number, count: number): Promise<void> {
    await expect.poll(() => this.nodes.get(nodeId)!.sent.length, { interval: 1 }).toBe(count);
  }
}

describe("commands and queries", () => {
  it("resolve with their results, and every node has the change", async () => {
    const [, a, b, c] = JournalRing.of();
    expect(await a.add(new Date(5))).toBe(1);
    expect(await b.add(new Map([[1n, Buffer.of(2)]]))).toBe(2);
    expect(await c.all()).toEqual([new Date(5), new Map([[1n, Buffer.of(2)]])]);
    expect(await b.caller()).toEqual({ nodeId: 2, members: [1, 2, 3] });
  });

  it("have the types of the definition", () => {
    expectTypeOf<Client["add"]>().returns.toEqualTypeOf<Promise<number>>();
    expectTypeOf<Client["addLength"]>().parameter(0).toEqualTypeOf<{ text: string }>();
    expectTypeOf<Client["caller"]>().parameter(0).toEqualTypeOf<undefined>();
    expectTypeOf<Client>().not.toHaveProperty("remove");
  });

  it("run in the order of the calls, also behind a slow validator and while the ring has no room", async () => {
    const [ring, a] = JournalRing.of();
    ring.flows = false;
    ring.nodes.get(1)!.room = 1;
    const calls = Promise.all([a.addSlowly("a"), a.count(), a.add("b")]);
    await ring.untilSent(1, 1);
    ring.nodes.get(1)!.room = 1;
    ring.settle();
    expect(await calls).toEqual([1, 1, 2]);
  });

  it("wait in a burst that exceeds the limits of the connection", async () => {
    const [, a, b] = JournalRing.of();
    await Promise.all(
      Array.from({ length: 70_000 }, (_, index) => (index % 100 === 0 ? a.add(index) : a.count())),
    );
    expect(await b.count()).toBe(700);
  });

  it("reject their caller when they throw or return a promise, and the service goes on", async () => {
    const [, a, b] = JournalRing.of();
    const error = await a.fail().catch((thrown) => thrown);
    expect(error).toBeInstanceOf(ServiceError);
    expect(error).toMatchObject({
      message: "The journal is closed.",
      code: "CLOSED",
      cause: expect.stringContaining("at "),
    });
    await expect(a.reject()).rejects.toThrow("must be synchronous");
    expect(await b.add("on")).toBe(1);
  });

  it("are not sent with an invalid argument, or after an abort", async () => {
    const [, a] = JournalRing.of();
    await expect(a.addLength(JSON.parse('{ "text": 3 }'))).rejects.toThrow(
      /^journal addLength: CS_ERR_INVALID_PARAM\. text: Invalid type/,
    );
    await expect(a.add(() => 1)).rejects.toThrow("CS_ERR_INVALID_PARAM");
    await expect(a.add("x".repeat(2 ** 20))).rejects.toThrow("CS_ERR_TOO_BIG");
    await expect(a.add("late", { signal: AbortSignal.abort(new Error("aborted")) })).rejects.toThrow(
      "aborted",
    );
    await a.addLength({ text: "four" });
    expect(await a.all()).toEqual([4]);
  });

  it("are not sent with an argument so deep that parsing it could fail on some nodes", async () => {
    const [, a] = JournalRing.of();
    const nested = (depth: number) => JSON.parse(`${"[".repeat(depth)}${"]".repeat(depth)}`);
    await expect(a.add(nested(201))).rejects.toThrow("nested more than 200 levels deep");
    expect(await a.add(nested(200))).toBe(1);
  });

  it("do not wait for the validator of a call that was aborted", async () => {
    const [, a] = JournalRing.of();
    const abort = new AbortController();
    const calls = [a.addSlowly("hangs", abort).catch(() => "aborted"), a.add("next")];
    abort.abort();
    expect(await Promise.all(calls)).toEqual(["aborted", 1]);
  });

  it("leave most queries that wait for a command in their connection", async () => {
    const [ring, a] = JournalRing.of();
    ring.flows = false;
    let answered = 0;
    void a.add("first");
    for (let i = 0; i < 500; i++)
      a.count().then(
        () => answered++,
        () => undefined,
      );
    await ring.untilSent(1, 1);
    ring.settle();
    await expect.poll(() => answered).toBeGreaterThan(0);
    expect(answered).toBeLessThan(100);
  });

  it("are refused in a quorate ring in which too few nodes run a service that requires quorum", async () => {
    const [ring, a] = JournalRing.of(journal({ requireQuorum: true }));
    const { quorum, map, engines } = ring.nodes.get(1)!;
    for (const nodeId of [1, 2, 3]) map.setNumber(`nodelist.node.${nodeId - 1}.nodeid`, "u32", nodeId);
    quorum.provide();
    // Node 3 does not run the service, and sends only its barrier.
    const withNode3 = (...nodeIds: number[]) => {
      ring.install(nodeIds);
      const nodes = nodeIds.map((nodeId) => ring.nodes.get(nodeId)!);
      const [members, ringId] = [[...nodeIds, 3], nodes[0]!.ring!.id];
      const syncs = nodes.map(({ engines }) => engines[0]!.sync!);
      for (const sync of syncs) sync.init({ transitional: nodeIds, members, ringId });
      for (const sync of syncs) sync.process();
      for (const sync of syncs) sync.memberDone!(3);
      ring.settle();
      quorum.report(members, true, ringId);
      for (const sync of syncs) sync.activate();
      for (const node of nodes) node.setSynchronizing(false);
      engines[0]!.synchronized!();
    };
    withNode3(1, 2);
    expect(await a.add("two of three")).toBe(1);
    withNode3(1);
    await expect(a.add("one of three")).rejects.toThrow("does not run on a majority of the cluster's nodes");
  });

  it("say so when their result or event is too large", async () => {
    const [, a, b] = JournalRing.of();
    const events = await b.subscribe();
    await expect(a.huge()).rejects.toThrow(
      "It has run, but its result cannot be sent. It is larger than 1 MiB.",
    );
    expect(await events.closed).toMatchObject({ code: "CS_ERR_LIBRARY" });
    expect(await a.count()).toBe(0);
  });

  it("are applied once if the members change while they are queued", async () => {
    const [ring, a] = JournalRing.of();
    ring.flows = false;
    const added = a.add("once");
    await ring.untilSent(1, 1);
    const queued = ring.nodes.get(1)!.sent.splice(0);
    const d = ring.start(4);
    ring.form(1, 2, 3, 4);
    ring.nodes.get(1)!.sent.push(...queued);
    ring.settle();
    expect(await added).toBe(1);
    expect(await d.all()).toEqual(["once"]);
  });

  it("are refused without quorum if the service requires it, also when they were queued before", async () => {
    const [ring, a] = JournalRing.of(journal({ requireQuorum: true }));
    ring.flows = false;
    const queued = a.add("queued");
    await ring.untilSent(1, 1);
    ring.nodes.get(1)!.quorum.provide();
    ring.form(1);
    await expect(queued).rejects.toThrow(
      "CS_ERR_TRY_AGAIN. This node is not quorate. The command was not applied.",
    );
    await expect(a.add("new")).rejects.toThrow("CS_ERR_TRY_AGAIN");
    expect(await a.all()).toEqual([]);
  });
});

describe("when the members change", () => {
  it("subscribers hear of nodes that leave or restart", async () => {
    const [ring, a, b] = JournalRing.of();
    const events = (await a.subscribe()).events();
    await b.add("line");
    ring.form(1, 2);
    ring.start(2);
    ring.form(1, 2);
    for (const event of [
      { type: "added", line: "line" },
      { type: "left", nodeIds: [3] },
      { type: "synchronized", members: [1, 2] },
      { type: "left", nodeIds: [2] },
    ])
      expect((await events.next()).value).toEqual(event);
  });

  it("a new node gets the state, and its initial state is not merged", async () => {
    const [ring, , b] = JournalRing.of();
    const long = "😀".repeat(200_000);
    await b.add(`x${long}`);
    const restarted = ring.start(1, journal(), journal(), new Map([["line", "initial"]]));
    ring.form(1);
    ring.form(1, 2, 3);
    expect(await restarted.all()).toEqual([`x${long}`]);
  });

  it("a node whose state has come to differ says so, and takes the one that is sent", async () => {
    const [ring, a, b] = JournalRing.of();
    await a.addRandom();
    ring.start(4);
    ring.form(1, 2, 4);
    expect(ring.nodes.get(2)!.log).toEqual([
      expect.stringContaining("differs from that on node 1, which replaces it"),
    ]);
    expect(await b.all()).toEqual(await a.all());
  });

  it("no state is sent if no node lacks it", async () => {
    const [ring, a] = JournalRing.of();
    await a.add("line");
    ring.form(1, 2);
    expect(ring.nodes.get(1)!.ring!.log).toHaveLength(2);
  });

  it("merge gets the part that was quorate last first, and otherwise the larger one", async () => {
    const [ring, a, b, c] = JournalRing.of();
    ring.form(1);
    ring.form(2, 3);
    await Promise.all([a.add("a"), b.add("b")]);
    ring.form(1, 2, 3);
    expect(await a.all()).toEqual(["b", "a"]);

    ring.form(1, 2);
    ring.form(3);
    await c.add("c");
    const { quorum, ring: alone } = ring.nodes.get(3)!;
    quorum.provide();
    quorum.report([3], true, alone!.id);
    ring.form(1, 2, 3);
    expect(await a.all()).toEqual(["b", "a", "c", "b", "a"]);
  });

  it("a state that cannot be sent suspends the service, and is kept", async () => {
    const [ring, a] = JournalRing.of();
    await a.addFunction();
    const d = ring.start(4);
    ring.form(1, 2, 3, 4);
    await expect(d.count()).rejects.toThrow(
      "CS_ERR_INIT. Node 1 cannot send its state. The value cannot be replicated",
    );
    ring.form(1, 2, 3);
    expect(await a.add("line")).toBe(2);
  });

  it("another service with the same id is reported, and gets no state", async () => {
    const [ring, a] = JournalRing.of();
    await a.add("line");
    const other = ring.start(4, journal({ name: "other" }));
    ring.form(1, 2, 3, 4);
    await expect(a.add("more")).rejects.toThrow("Node 4 has the service other with the same id.");
    ring.form(4);
    expect(await other.all()).toEqual([]);
  });
});

describe("versions", () => {
  const convert = (parts: readonly StatePart<Journal>[]) => ({
    lines: parts.map(({ state, version }) => `${state.lines} of ${version}`),
  });

  it("that differ are logged and refuse commands, and the state survives a rolling upgrade", async () => {
    const [ring, , b] = JournalRing.of(journal({ version: 1 }));
    await b.add("line");
    const upgrade = (nodeId: number) => {
      const client = ring.start(nodeId, journal({ version: 2, merge: convert }));
      ring.form(1, 2, 3);
      return client;
    };
    const a = upgrade(1);
    const text = /Its versions differ: version 2 .* on node 1; version 1 .* on nodes 2, 3\./;
    await expect(a.all()).rejects.toThrow(text);
    await expect(b.add("more")).rejects.toThrow(text);
    expect(await b.all()).toEqual(["line"]);
    for (const { log } of ring.nodes.values()) expect(log).toEqual([expect.stringMatching(text)]);
    upgrade(2);
    upgrade(3);
    expect(await a.all()).toEqual(["line of 1"]);
    expect(await a.add("more")).toBe(2);
  });

  it("are told apart by their source text if none is declared", async () => {
    const [ring, a] = JournalRing.of();
    ring.start(3, journal({ merge: convert }));
    ring.form(1, 2, 3);
    await expect(a.add("line")).rejects.toThrow(
      /CS_ERR_VERSION\. Its versions differ: source \w+ on nodes 1, 2; source \w+ on node 3/,
    );
  });

  it("are told apart by the text of their module if none is declared", () => {
    const describe = (version: object, text: string) =>
      journal(version).createEngine(new Map(), text).description;
    expect(describe({}, "const SIZE = 1;")).not.toBe(describe({}, "const SIZE = 2;"));
    expect(describe({ version: 1 }, "const SIZE = 1;")).toBe(describe({ version: 1 }, "const SIZE = 2;"));
  });

  it("of a program and its node must be the same", async () => {
    const ring = new JournalRing();
    const client = ring.start(1, journal({ version: 1 }), journal({ version: 2 }));
    ring.form(1);
    const text = "This program has version 2 of the service, but its node has version 1.";
    for (const call of [client.add("line"), client.all(), client.subscribe()])
      await expect(call).rejects.toThrow(text);
  });

  it("can be rolled back after a merge that throws", async () => {
    const [ring, a] = JournalRing.of(journal({ version: 1 }));
    await a.add("line");
    const restartAll = (service: ReturnType<typeof journal>) =>
      [1, 2, 3].map((nodeId) => {
        const client = ring.start(nodeId, service);
        ring.form(1, 2, 3);
        return client;
      });
    const merge = () => JSON.parse("{");
    await expect(restartAll(journal({ version: 2, merge }))[0]!.add("more")).rejects.toThrow(
      "CS_ERR_INIT. merge threw",
    );
    expect(await restartAll(journal({ version: 1 }))[0]!.all()).toEqual(["line"]);
  });
});

it.each([
  [{ id: 16 }, "id must be an integer between 18 and 62, but is 16"],
  [{ name: "My Service" }, "name must be 1 to 64 characters"],
  [{ version: 1.5 }, "version must be a positive integer"],
  [{ requiresQuorum: true }, "requiresQuorum is not an option of defineService"],
  [{ merge: undefined }, "merge must be a synchronous function"],
  [{ commands: { add: async () => 1 } }, "add must be a synchronous function"],
  [{ queries: { subscribe: () => 1 } }, '"subscribe" cannot name a command or query'],
  [{ schemas: { remove: v.string() } }, "schemas.remove names no command or query"],
  [{ schemas: { add: {} } }, "schemas.add is not a Standard Schema validator"],
  [{ initial: () => 0 }, "initial must return an object"],
  [{ initial: () => new (class Pool {})() }, "an instance of Pool would lose its class"],
])("a definition with %o is refused", (options, text) => {
  expect(() => journal(options as object).createEngine(new Map())).toThrow(text);
});
