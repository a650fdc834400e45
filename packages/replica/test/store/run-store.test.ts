import { afterEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { TICK_MS } from "../../src/protocol/replica.ts";
import { StoreDirectory } from "../../src/storage/directory.ts";
import { runStore } from "../../src/store/run-store.ts";
import { Store } from "../../src/store/store.ts";
import type { FromStore, GroupEvent, Reports, Request, ToStore } from "../../src/store/store-messages.ts";
import { storeSettings } from "../../src/store/store-settings.ts";
import { errorWith, failWith } from "../coded-errors.ts";
import { MemberRing, MIB, TestMember } from "./test-members.ts";
import { ofType, TestPort } from "./test-port.ts";

const OPEN = {
  type: "open",
  settings: storeSettings({}, "/data"),
  node: { nodeId: 1, name: "node 1", reconnectMs: 0 },
} as const;
const STOP = { type: "stop", error: { code: "CS_ERR_BAD_HANDLE", message: "closed" } } as const;
const commandFor = (map: string) => [JSON.stringify([map, ["set", ["key", null]]]), "v"];
const PROPOSE = { type: "propose", id: 1, command: commandFor(""), isWrite: true } as const;
const RECORDS = [{ key: "key", value: "v" }];

afterEach(() => void vi.restoreAllMocks());

/** A store's side of a link, on a simulated disk. It is alone in its group. */
function running() {
  const ring = new MemberRing();
  const member = new TestMember(ring);
  const { directory } = member;
  const check = vi.fn(async (_file: string, _signal: AbortSignal): Promise<void> => undefined);
  vi.spyOn(StoreDirectory, "open").mockImplementation(async (path, checkFile) => {
    await checkFile(path);
    return member.store.directory;
  });
  const port = new TestPort<FromStore[], ToStore>();
  const sender = { nodeId: 1, pid: 0 };
  const deliver = (event: GroupEvent) => port.deliver({ type: "group", pid: sender.pid, event });
  const answer = (message: FromStore) => {
    if (message.type === "send") deliver({ type: "message", sender, bytes: message.bytes });
    if (message.type !== "join") return;
    sender.pid = message.pid;
    deliver({ type: "membership", processes: [sender] });
    deliver({ type: "configuration", ring: "1.1", nodes: [1] });
  };
  port.on("posted", (messages: FromStore[]) => ring.setTimer(0, () => messages.forEach(answer)));
  runStore(port.asPort, check, ring);
  /** Returns all that the link was told since the last call. */
  const exchange = async (...messages: ToStore[]) => {
    port.deliver(...messages);
    await ring.settle();
    return port.posted.splice(0).flat();
  };
  const states = async () => ofType(await exchange(), "state").map(({ state }) => state);
  const connect = () => {
    const program = new TestPort<Reports, Request>();
    port.deliver({ type: "connect", port: program.asPort, isOwner: false });
    return program;
  };
  return { ring, member, directory, check, port, deliver, exchange, states, connect };
}

async function started({ mayCreate = true } = {}) {
  const setup = running();
  const start = vi.spyOn(Store.prototype, "start");
  await setup.exchange(OPEN);
  const nodeList = { addresses: new Map(), names: new Map(), voters: [1], mayCreate };
  const opening = await setup.exchange({ type: "nodes", nodeList }, { type: "start" });
  return { ...setup, opening, store: start.mock.contexts[0] as Store };
}

describe("opening", () => {
  it("checks the directory, and reports the state", async () => {
    const { check, exchange } = running();
    expect(await exchange(OPEN)).toEqual([
      {
        type: "state",
        state: {
          lastTerm: null,
          isOpen: false,
          readOnlyReason: expect.any(String),
          members: [],
          records: [],
        },
      },
    ]);
    expect(check).toHaveBeenCalledOnce();
  });

  it("takes a temporary directory if the store has none", async () => {
    const { check, exchange } = running();
    onTestFinished(async () => void (await exchange(STOP)));
    expect(await exchange({ ...OPEN, settings: storeSettings({}, undefined) })).toMatchObject([
      { type: "state" },
    ]);
    expect(check).not.toHaveBeenCalled();
  });

  it("serves programs that connect before and after it", async () => {
    const { exchange, connect } = running();
    const early = connect();
    await exchange(OPEN);
    const late = connect();
    await exchange();
    for (const { posted } of [early, late]) expect(posted[0]?.reports[0]?.type).toBe("opened");
  });

  it("that fails is reported to the link and to a waiting program, with the directory", async () => {
    const { check, port, exchange, connect } = running();
    check.mockRejectedValue(errorWith("EIO"));
    const program = connect();
    const stopped = { type: "stopped", error: { message: expect.stringMatching(/\/data.*EIO/) } };
    expect(await exchange(OPEN)).toMatchObject([stopped]);
    expect(program).toMatchObject({ posted: [{ reports: [stopped] }], isClosed: true });
    expect(port.isClosed).toBe(true);
  });

  it("releases a directory whose store cannot be read", async () => {
    const { directory, exchange } = running();
    vi.spyOn(directory.connection, "get").mockImplementation(failWith("EIO"));
    const close = vi.spyOn(directory, "close");
    await exchange(OPEN);
    expect(close).toHaveBeenCalledOnce();
  });
});

describe("stopping", () => {
  it("leaves the group, says why, and closes the port", async () => {
    const { port, exchange } = await started();
    expect(await exchange(STOP)).toEqual([{ type: "stopped", error: STOP.error }, { type: "leave" }]);
    expect(port.isClosed).toBe(true);
  });

  it("is possible before the store is opened", async () => {
    expect(await running().exchange(STOP)).toEqual([{ type: "stopped", error: STOP.error }]);
  });

  it("follows the loss of the link", async () => {
    const { ring, port, store } = await started();
    port.close();
    await ring.settle();
    expect(store.stopped.reason.message).toContain("engine was lost");
  });
});

describe("the state", () => {
  it("has a new term before that is committed", async () => {
    expect(ofType((await started()).opening, "state")).toMatchObject([
      { state: { lastTerm: null, readOnlyReason: "the ring is not delivering messages to this node" } },
      { state: { lastTerm: { term: 1 }, isOpen: false } },
      { state: { lastTerm: { term: 1 }, isOpen: true, readOnlyReason: null } },
    ]);
  });

  it("has the effect of a proposal before its outcome is told", async () => {
    const { exchange } = await started();
    const [first, second] = (await exchange(PROPOSE)).filter(({ type }) => type !== "send");
    expect(first).toMatchObject({ state: { records: RECORDS } });
    expect(second).toEqual({ type: "outcome", id: 1, isApplied: true });
  });

  it.each([
    { maps: ["m", ""], expected: [{ records: RECORDS }] },
    { maps: ["m"], expected: [] },
  ])("follows the writes to the nodes' map only: $maps", async ({ maps, expected }) => {
    const { store, states } = await started();
    for (const map of maps) store.propose(commandFor(map), true, () => undefined);
    expect(await states()).toMatchObject(expected);
  });

  it("is sent after a snapshot", async () => {
    const { store, states } = await started();
    store.state.changed(null);
    store.flushSoon();
    expect(await states()).toHaveLength(1);
  });

  it("loses a record that a full disk has taken back", async () => {
    const { store, directory, exchange } = await started();
    vi.spyOn(directory, "reserveForCheckpoint").mockImplementation(() => {
      if (store.state.entriesOf("").length > 0) throw errorWith("ENOSPC");
    });
    expect(ofType(await exchange(PROPOSE), "state").at(-1)).toMatchObject({ state: { records: [] } });
  });

  it("has the records of the directory before the store has a majority", async () => {
    const { member, exchange } = running();
    member.store.start();
    member.store.propose(PROPOSE.command, true, () => undefined);
    await exchange();
    await member.stop();
    vi.mocked(StoreDirectory.open).mockResolvedValue(
      new TestMember(member.ring, { disk: member.disk }).store.directory,
    );
    expect(await exchange(OPEN)).toMatchObject([{ state: { isOpen: false, records: RECORDS } }]);
  });

  it("keeps its records when the store is no longer open", async () => {
    const { exchange, deliver, states } = await started();
    await exchange(PROPOSE);
    deliver({ type: "disconnected" });
    expect(await states()).toMatchObject([{ isOpen: false, records: RECORDS }]);
  });

  it.each([
    { mayCreate: false, count: 2 },
    { mayCreate: true, count: 0 },
  ])("is repeated with each tick only while there is no term: %j", async ({ mayCreate, count }) => {
    const { ring, states } = await started({ mayCreate });
    await ring.pass(2 * TICK_MS);
    expect(await states()).toHaveLength(count);
  });

  it("has new members with the next tick", async () => {
    const { ring, store, states } = await started();
    vi.spyOn(store.replica, "members", "get").mockReturnValue(["other"]);
    await ring.pass(TICK_MS);
    expect(await states()).toMatchObject([{ members: ["other"] }]);
  });
});

it("tells the link of a full disk, and that the outcome of its proposal is unknown", async () => {
  const { store, exchange } = await started();
  store.fail(errorWith("ENOSPC"));
  const messages = await exchange(PROPOSE);
  expect(ofType(messages, "outcome")).toMatchObject([{ isApplied: false }]);
  expect(ofType(messages, "warning")).toHaveLength(1);
});

describe("a message to the group", () => {
  it("is copied only if it is a part of a larger buffer", async () => {
    const { store, exchange } = await started();
    const whole = new Uint8Array(10);
    for (const bytes of [whole, whole.subarray(8)]) store.group.send(bytes);
    const [first, second] = ofType(await exchange(), "send");
    expect(first?.bytes).toBe(whole);
    expect(second?.bytes.buffer.byteLength).toBe(2);
  });

  it("leaves at once with a flush", async () => {
    const { store, port } = await started();
    store.group.send(new Uint8Array(1));
    store.group.flush();
    expect(port.posted).toHaveLength(1);
  });

  it.each([true, false])("succeeds or fails as the link says: %s", async (isSent) => {
    const { store, exchange } = await started();
    const ended = vi.fn();
    store.group.multicast(new Uint8Array(1)).then(
      () => ended(true),
      () => ended(false),
    );
    const [message] = ofType(await exchange(), "send");
    await exchange({ type: "sent", id: message!.id!, isSent });
    expect(ended).toHaveBeenCalledWith(isSent);
  });
});

it.each([
  { count: 1000, length: 1 },
  { count: 2, length: MIB / 2 },
])("says what it has taken after each $count messages of $length bytes", async ({ count, length }) => {
  const { exchange, deliver } = running();
  await exchange(OPEN);
  const event = { type: "message", sender: { nodeId: 2, pid: 2 }, bytes: new Uint8Array(length) } as const;
  for (let i = 0; i < 2 * count; i++) deliver(event);
  const taken = { type: "taken", count, bytes: count * length };
  expect(await exchange()).toEqual([taken, taken]);
});
