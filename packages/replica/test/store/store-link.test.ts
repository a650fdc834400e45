import { setImmediate as nextTurn } from "node:timers/promises";
import type { Cluster } from "@corosync/client";
import { CsError } from "@corosync/engine";
import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { linkStore, StoreLink } from "../../src/store/store-link.ts";
import type { FromStore, ToStore } from "../../src/store/store-messages.ts";
import { type StoreOptions, storeSettings } from "../../src/store/store-settings.ts";
import { ofType, TestPort } from "./test-port.ts";

const MIB = 2 ** 20;
const NODE = { nodeId: 1, name: "node 1", reconnectMs: 0 };
const STATE = {
  type: "state",
  state: { lastTerm: null, isOpen: false, readOnlyReason: null, members: [], records: [] },
} as const;
const STOPPED = { type: "stopped", error: { code: "CS_ERR_BUSY", message: "in use" } } as const;
const JOIN = { type: "join", pid: 7 } as const;
const SEND = { type: "send", bytes: Uint8Array.of(1), id: 1 } as const;

type Receiver = Record<
  "message" | "membership" | "configuration" | "disconnected",
  (...event: unknown[]) => void
>;

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] }));
afterEach(() => void vi.useRealTimers());

/** Both neighbours of a link: the engine, and the port to the store. */
function neighbours(keys: Record<string, unknown> = {}) {
  let loseEngine!: (cause?: Error) => void;
  const closed = new Promise((resolve) => {
    loseEngine = resolve;
  });
  const group = {
    closed,
    on: vi.fn(),
    close: vi.fn(async () => undefined),
    multicast: vi.fn(async () => undefined),
  };
  const join = vi.fn(async (_name: string, _options: { receiver: Receiver }) => group);
  const cmap = {
    entries: () => Object.entries(keys).map(([key, value]) => [key, { value }]),
    get: async () => ({ value: "r(0) ip(192.0.2.2) " }),
    track: () => ({ batches: () => [], close: () => undefined }),
  };
  const cluster = { maxReconnectDelayMs: 0, cmap, cpg: { join, localNodeId: () => 1 } } as unknown as Cluster;
  const port = new TestPort<ToStore[], FromStore>();
  /** Returns all that the store was told since the last call. */
  const exchange = async (...messages: FromStore[]) => {
    port.deliver(...messages);
    await nextTurn();
    return port.posted.splice(0).flat();
  };
  return { group, join, loseEngine, cluster, port, exchange };
}

function linked() {
  const around = neighbours();
  const warn = vi.fn();
  return { ...around, warn, link: new StoreLink(around.port.asPort, storeSettings({}, undefined), warn) };
}

async function joined() {
  const setup = linked();
  setup.link.join(setup.cluster);
  await setup.exchange(JOIN);
  const events = async () => ofType(await setup.exchange(), "group").map(({ event }) => event);
  return { ...setup, events, receiver: setup.join.mock.lastCall![1].receiver };
}

describe("open", () => {
  it("resolves with the first state", async () => {
    const { link, exchange } = linked();
    const opened = vi.fn(() => link.state);
    void link.open(NODE).then(opened, () => undefined);
    expect(await exchange()).toMatchObject([{ type: "open", node: NODE }]);
    await exchange(STATE);
    expect(opened).toHaveReturnedWith(STATE.state);
  });

  it("rejects with the store's error once the directory is released", async () => {
    const { link, port, exchange } = linked();
    const failed = vi.fn();
    link.open(NODE).catch(failed);
    await exchange(STOPPED);
    expect(failed).not.toHaveBeenCalled();
    port.close();
    await nextTurn();
    expect(failed.mock.lastCall).toMatchObject([STOPPED.error]);
  });

  it("rejects if the thread has ended before", async () => {
    const { link, port } = linked();
    port.close();
    await nextTurn();
    const failed = vi.fn();
    link.open(NODE).catch(failed);
    await nextTurn();
    expect(failed.mock.lastCall?.[0].message).toContain("thread of the store");
  });
});

describe("the node", () => {
  it("gets the outcome of each proposal", async () => {
    const { link, exchange } = linked();
    const [first, second] = [vi.fn(), vi.fn()];
    for (const settle of [first, second]) link.propose(["command"], true, settle);
    const [proposal] = ofType(await exchange(), "propose");
    link.changed = vi.fn();
    await exchange({ type: "outcome", id: proposal!.id, isApplied: true });
    expect(first).toHaveBeenCalledWith(true);
    expect(second).not.toHaveBeenCalled();
    expect(link.changed).toHaveBeenCalledOnce();
  });

  it("gets a warning, which is no change", async () => {
    const { link, warn, exchange } = linked();
    link.changed = vi.fn();
    await exchange({ type: "warning", text: "text" });
    expect(warn).toHaveBeenCalledWith("text");
    expect(link.changed).not.toHaveBeenCalled();
  });

  it("cannot connect a program to a store that has stopped", async () => {
    const { link, exchange } = linked();
    await exchange(STOPPED);
    const program = new TestPort();
    link.connect(program.asPort, false);
    expect(program.isClosed).toBe(true);
  });
});

describe("a message of the store", () => {
  it("is confirmed only if it has an id", async () => {
    const { group, exchange } = await joined();
    expect(await exchange({ ...SEND, id: null }, SEND)).toEqual([{ type: "sent", id: 1, isSent: true }]);
    expect(group.multicast).toHaveBeenCalledTimes(2);
  });

  it("is not sent outside the group", async () => {
    const { exchange } = await joined();
    expect(await exchange({ type: "leave" }, SEND)).toEqual([{ type: "sent", id: 1, isSent: false }]);
  });

  it.each([
    { code: "CS_ERR_TOO_BIG", stops: true },
    { code: "CS_ERR_INTERRUPT", stops: true },
    { code: "CS_ERR_LIBRARY", stops: false },
  ] as const)("that fails stops the store only if it was refused: %j", async ({ code, stops }) => {
    const { link, group, exchange } = await joined();
    group.multicast.mockRejectedValue(new CsError(code, "multicast"));
    expect(ofType(await exchange(SEND), "sent")).toMatchObject([{ isSent: false }]);
    expect(link.stopped.aborted).toBe(stops);
  });
});

describe("the group", () => {
  it("has its events passed on in order", async () => {
    const { receiver, events } = await joined();
    const sender = { nodeId: 2, pid: 9 };
    receiver.membership({ members: [sender] });
    receiver.configuration({ ringId: { representative: 2, sequence: 4 }, members: [2] });
    receiver.message(2, 9, Uint8Array.of(5));
    receiver.disconnected();
    expect(await events()).toEqual([
      { type: "membership", processes: [sender] },
      { type: "configuration", ring: "2.4", nodes: [2] },
      { type: "message", sender, bytes: Uint8Array.of(5) },
      { type: "disconnected" },
      { type: "address", nodeId: 2, address: "192.0.2.2" },
    ]);
  });

  it("that was left no longer concerns the store", async () => {
    const { group, receiver, loseEngine, exchange } = await joined();
    await exchange({ type: "leave" });
    receiver.disconnected();
    loseEngine();
    expect(await exchange()).toEqual([]);
    expect(group.close).toHaveBeenCalledOnce();
  });

  it("that was left cannot make the next one overflow", async () => {
    const { group, receiver, exchange } = await joined();
    await exchange(JOIN);
    receiver.message(2, 9, new Uint8Array(32 * MIB));
    await exchange();
    expect(group.close).toHaveBeenCalledOnce();
  });

  it("is left when more than 32 MiB wait for the store, with 128 bytes for each message", async () => {
    const { group, receiver, exchange, events } = await joined();
    for (const _ of [1, 2]) receiver.message(2, 9, new Uint8Array(500));
    await exchange({ type: "taken", bytes: 1000, count: 2 });
    for (const bytes of [32 * MIB - 128, 0]) receiver.message(2, 9, new Uint8Array(bytes));
    expect((await events()).map(({ type }) => type)).toEqual(["message", "message", "overflow"]);
    expect(group.close).toHaveBeenCalledOnce();
  });

  it("cannot have given the store less than it has taken", async () => {
    const { port } = await joined();
    expect(() => port.deliver({ type: "taken", bytes: 5, count: 0 })).toThrow("read 5 bytes more");
  });

  it("stops the store when the engine is lost for good", async () => {
    const { loseEngine, exchange } = await joined();
    loseEngine(new Error("gone"));
    expect(await exchange()).toMatchObject([
      { type: "stop", error: { code: "CS_ERR_LIBRARY", cause: { message: "gone" } } },
    ]);
  });

  it.each([false, true])(
    "that cannot be joined stops the store, unless that has left meanwhile: %s",
    async (hasLeft) => {
      const { link, join, port } = await joined();
      join.mockRejectedValue(new CsError("CS_ERR_ACCESS", "join"));
      port.deliver(JOIN);
      if (hasLeft) port.deliver({ type: "leave" });
      await nextTurn();
      expect(link.stopped.aborted).toBe(!hasLeft);
    },
  );
});

describe("linkStore", () => {
  async function opened(keys: Record<string, unknown>, options: StoreOptions = {}) {
    const { port, cluster, exchange } = neighbours(keys);
    const program = new TestPort().asPort;
    void linkStore(port.asPort, { port: program, settings: storeSettings(options, undefined) }, cluster);
    return { port, program, messages: [...(await exchange()), ...(await exchange(STATE))] };
  }

  it("gives the store its owner and the nodes of the configuration, and starts it", async () => {
    const { port, program, messages } = await opened({ "nodelist.node.0.nodeid": 1 });
    expect(messages).toMatchObject([
      { type: "connect", isOwner: true },
      { type: "open", node: NODE },
      { type: "nodes", nodeList: { voters: [1] } },
      { type: "start" },
    ]);
    expect(port.transferred).toEqual([program]);
  });

  describe.each([
    ["cpg", "localNodeId"],
    ["cmap", "track"],
    ["cmap", "entries"],
    ["cpg", "join"],
  ] as const)("with reconnect, when %s.%s fails", (service, method) => {
    it.each([
      { code: "CS_ERR_LIBRARY", isLost: true, outcome: "sent" },
      { code: "CS_ERR_LIBRARY", isLost: false, outcome: "stop" },
      { code: "CS_ERR_BAD_HANDLE", isLost: true, outcome: "stop" },
      { code: "CS_ERR_ACCESS", isLost: true, outcome: "stop" },
    ] as const)("goes on only after a loss of the daemon: %j", async ({ code, isLost, outcome }) => {
      const { port, cluster, exchange } = neighbours({ "nodelist.node.0.nodeid": 1 });
      const off = vi.fn();
      const on = vi.fn((_type: string, _listener: () => void) => off);
      Object.assign(cluster, { maxReconnectDelayMs: 5000, connected: true, on });
      vi.spyOn(cluster[service] as unknown as Record<string, () => unknown>, method).mockImplementationOnce(
        () => {
          if (isLost) setTimeout(on.mock.lastCall![1], 10);
          throw new CsError(code, method);
        },
      );
      void linkStore(
        port.asPort,
        { port: new TestPort().asPort, settings: storeSettings({}, undefined) },
        cluster,
      );
      const told: ToStore[] = [];
      for (const message of [STATE, JOIN, SEND]) {
        await vi.runAllTimersAsync();
        told.push(...(await exchange(message)));
      }
      expect(told.find(({ type }) => type === "stop" || type === "sent")?.type).toBe(outcome);
      expect(off).toHaveBeenCalledTimes(on.mock.calls.length);
    });
  });

  it.each([
    { options: { nodes: [1] }, last: { type: "start" } },
    { options: {}, last: { type: "stop", error: { message: expect.stringContaining("option nodes") } } },
  ])("needs the option nodes if the configuration has none: $options", async ({ options, last }) => {
    expect((await opened({}, options)).messages.at(-1)).toMatchObject(last);
  });
});
