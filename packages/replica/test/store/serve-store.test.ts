import { describe, expect, it, vi } from "vitest";
import { TICK_MS } from "../../src/protocol/replica.ts";
import { readLog } from "../../src/storage/log-storage.ts";
import { encodeKey } from "../../src/store/entry.ts";
import { StoreServer } from "../../src/store/serve-store.ts";
import {
  type CommandKind,
  type Report,
  type Reports,
  type Request,
  UNREAD_BYTES,
  WATCHERS,
} from "../../src/store/store-messages.ts";
import { errorWith } from "../coded-errors.ts";
import { type MemberOptions, MemberRing, MIB, TestMember } from "./test-members.ts";
import { ofType, TestPort } from "./test-port.ts";

const write = (id: number, kind: CommandKind = "grows"): Request => ({
  type: "propose",
  id,
  kind,
  command: ['["m",["set",["key",null]]]', "v"],
});

/** A store that is writable, and a program whose first reports are in `opening`. */
async function served({ isOwner = true, ...options }: MemberOptions & { isOwner?: boolean } = {}) {
  const ring = new MemberRing();
  const member = new TestMember(ring, options);
  const { store } = member;
  store.start();
  await ring.settle();
  const port = new TestPort<Reports, Request>();
  const server = new StoreServer(port.asPort, store, isOwner);
  /** Returns all that was reported since the last call. */
  const ask = async (...requests: Request[]) => {
    port.deliver(...requests);
    await ring.settle();
    return port.posted.splice(0).flatMap(({ reports }) => reports);
  };
  const reported = async <Type extends Report["type"]>(type: Type, ...requests: Request[]) =>
    ofType(await ask(...requests), type);
  const answers = async (...requests: Request[]) =>
    (await reported("answer", ...requests)).map(({ answer }) => answer);
  return { ring, member, store, port, server, ask, reported, answers, opening: await ask() };
}

describe("a program", () => {
  it("first gets the file and the status", async () => {
    expect((await served()).opening).toMatchObject([
      { type: "opened", file: "simulated/store.db" },
      { type: "status", status: { isReady: true } },
    ]);
  });

  it("is not sent to the file of a store that has stopped", async () => {
    const { member, store } = await served();
    await member.stop();
    const late = new TestPort<Reports, Request>();
    new StoreServer(late.asPort, store, false);
    expect(late.posted).toMatchObject([{ reports: [{ type: "stopped" }] }]);
  });

  it("gets no message while nothing happens", async () => {
    const { ring, port } = await served();
    await ring.pass(TICK_MS);
    expect(port.posted).toEqual([]);
  });

  it("gets a new size with the next tick", async () => {
    const { ring, reported } = await served();
    expect(await reported("status", write(1))).toEqual([]);
    await ring.pass(TICK_MS);
    expect(await reported("status")).toHaveLength(1);
  });

  it("gets a new limit at once", async () => {
    const { member, reported } = await served();
    await member.run(["limit", [2 * MIB]]);
    expect(await reported("status")).toMatchObject([{ status: { usage: { limitBytes: 2 * MIB } } }]);
  });

  it("gets an event after the status that goes with it", async () => {
    const { member, ask } = await served();
    member.receive({ type: "disconnected" });
    expect(await ask()).toMatchObject([{ status: { isReady: false } }, { event: { type: "readOnly" } }]);
  });

  it.each([true, false])("gets warnings only if it owns the store: %s", async (isOwner) => {
    const { server, ask } = await served({ isOwner });
    server.warn("text");
    expect(await ask()).toEqual(isOwner ? [{ type: "warning", text: "text" }] : []);
  });

  it("has a temporary directory removed once it has opened the file", async () => {
    const { member, ask } = await served();
    const unlink = vi.spyOn(member.directory, "unlink");
    await ask({ type: "reading" });
    expect(unlink).toHaveBeenCalledOnce();
  });

  it("stops the member when it has found damage", async () => {
    const { reported, port } = await served();
    const [stopped] = await reported("stopped", { type: "damaged", message: "a row is wrong" });
    expect(stopped?.error.message).toContain("a row is wrong");
    expect(port.isClosed).toBe(true);
  });
});

describe("a command", () => {
  /** Command 1 has been sent, and command 2 has not. */
  async function waiting() {
    const program = await served();
    program.ring.joined = [];
    await program.ask(write(1));
    program.port.deliver(write(2));
    return program;
  }

  it("is answered once, although it is cancelled afterwards", async () => {
    const { answers } = await served();
    expect(await answers(write(1))).toEqual([1]);
    expect(await answers({ type: "cancel", id: 1 })).toEqual([]);
  });

  it("that is malformed does not reach the log", async () => {
    const { answers } = await served();
    expect(
      await answers({ type: "propose", id: 1, kind: "grows", command: ['["m",["rename",[]]]'] }),
    ).toEqual(["malformed"]);
  });

  it("is refused on a full disk only if it adds data", async () => {
    const { ring, member, answers } = await served();
    member.volume.roomBytes = 0;
    await ring.pass(TICK_MS);
    expect(await answers(write(1, "grows"))).toEqual(["diskFull"]);
    expect(await answers(write(2, "shrinks"))).toEqual([1]);
  });

  it.each(["grows", "bookkeeping"] as const)(
    "counts as a write unless it is bookkeeping: %s",
    async (kind) => {
      const { store, ask } = await served();
      await ask(write(1, kind));
      expect(readLog(store.state.tables.database)!.head.lastWrite === null).toBe(kind === "bookkeeping");
    },
  );

  it("has an unknown outcome if the replica says so", async () => {
    const { store, answers } = await served();
    vi.spyOn(store.replica, "propose").mockImplementation(({ settle }) => settle("unknown"));
    expect(await answers(write(1))).toEqual(["unknown"]);
  });

  it("can be cancelled only until it is sent", async () => {
    const { answers } = await waiting();
    expect(await answers({ type: "cancel", id: 1 }, { type: "cancel", id: 2 })).toEqual([
      "unknown",
      "cancelled",
    ]);
  });

  it("is answered when the store stops", async () => {
    const { member, answers } = await waiting();
    await member.stop();
    expect(await answers()).toEqual(["unknown", "cancelled"]);
  });

  it("is answered when a full disk restarts the member", async () => {
    const { store, answers } = await waiting();
    store.fail(errorWith("ENOSPC"));
    expect(await answers()).toEqual(["unknown", "diskFull"]);
  });
});

describe("a read", () => {
  it("is answered once", async () => {
    const { ask } = await served();
    expect(await ask({ type: "read", id: 1 })).toEqual([{ type: "read", id: 1 }]);
  });

  it("is not answered without the majority", async () => {
    const { ring, ask } = await served();
    ring.joined = [];
    expect(await ask({ type: "read", id: 1 })).toEqual([]);
  });

  it.each([{ ids: [] }, { ids: [1] }])(
    "is made again after a restart, if there was one: %j",
    async ({ ids }) => {
      const { ring, store, port, reported } = await served();
      for (const id of ids) port.deliver({ type: "read", id });
      store.fail(errorWith("ENOSPC"));
      await ring.pass(500);
      expect((await reported("read")).map(({ id }) => id)).toEqual(ids);
    },
  );
});

describe("a watch", () => {
  async function watching(map = "m") {
    const program = await served();
    const counters = new Int32Array(2);
    counters[WATCHERS] = 1;
    await program.ask({ type: "watch", id: 1, map, counters });
    const changes = async (...requests: Request[]) =>
      (await program.reported("change", ...requests)).map(({ change }) => change);
    return { ...program, counters, changes };
  }

  it("gets writes and deletes as text", async () => {
    const { member, changes } = await watching();
    await member.set("key");
    await member.run(["delete", ["key"]]);
    expect(await changes()).toEqual([
      { type: "set", key: "key", value: "v", revision: 1 },
      { type: "delete", key: "key", was: "v" },
    ]);
  });

  it("gets nothing of another map", async () => {
    expect(await (await watching("other")).changes(write(1))).toEqual([]);
  });

  it("gets nothing while it has no watchers", async () => {
    const { counters, changes } = await watching();
    counters[WATCHERS] = 0;
    expect(await changes(write(1))).toEqual([]);
  });

  it("gets nothing after its end", async () => {
    expect(await (await watching()).changes({ type: "unwatch", id: 1 }, write(1))).toEqual([]);
  });

  it("hears of a snapshot, and of changes that were too large", async () => {
    const { server, changes } = await watching();
    server.committed([null, { type: "dropped", map: "m", key: encodeKey("key"), was: undefined }], false);
    expect(await changes()).toEqual(["snapshot", "overflow"]);
  });

  it.each([
    { leftMs: 1, count: 0 },
    { leftMs: 0, count: 1 },
  ])("gets a touch only if the entry may have looked expired: %j", async ({ leftMs, count }) => {
    const { store, server, changes } = await watching();
    const [key, value] = [encodeKey("key"), Buffer.from("v")];
    const wasExpiringMs = store.replica.timeMs + leftMs;
    server.committed(
      [{ type: "touch", map: "m", key, value, was: value, revision: 1, wasExpiringMs }],
      false,
    );
    expect(await changes()).toHaveLength(count);
  });

  it("hears once of each overflow, which begins above 32 MiB of unread changes", async () => {
    const { counters, changes } = await watching();
    counters[UNREAD_BYTES] = 32 * MIB + 1;
    expect(await changes(write(1), write(2))).toEqual(["overflow"]);
    counters[UNREAD_BYTES] = 32 * MIB;
    expect(await changes(write(3), write(4))).toMatchObject([{ revision: 3 }, "overflow"]);
  });
});

describe("a dump", () => {
  const NEXT = { type: "dump", id: 1, dump: 1, map: "m" } as const;

  async function dumping() {
    const program = await served({ isOwner: false });
    await program.member.set("key", "v", 1000);
    await program.ask(NEXT);
    return { ...program, tables: program.store.state.tables };
  }

  it("has the lines of its map, and ends with null", async () => {
    const { answers, store } = await dumping();
    expect(await answers(NEXT, NEXT)).toEqual([
      [`{"key":"key","value":"v","expiresAtMs":${store.replica.timeMs + 1000}}`],
      null,
    ]);
  });

  it("of a map that does not exist is empty", async () => {
    expect(await (await served()).answers(NEXT, NEXT)).toEqual([[], null]);
  });

  it("is lost, and the member goes on, when too much has changed", async () => {
    const { tables, answers } = await dumping();
    tables.observers.clear();
    expect(await answers(NEXT, write(2))).toEqual(["dumpLost", 2]);
  });

  it("is lost in a restart of the member, and can still be ended", async () => {
    const { ring, store, ask } = await dumping();
    store.fail(errorWith("ENOSPC"));
    await ring.settle();
    const end = { type: "endDump", dump: 1 } as const;
    expect((await ask(NEXT, end, end)).at(-1)).toMatchObject({ answer: "dumpLost" });
  });

  it("stops the member at a damaged entry", async () => {
    const { tables, reported } = await dumping();
    tables.database.write("UPDATE entries SET revision = 0");
    expect(await reported("stopped", NEXT)).toHaveLength(1);
  });

  it("ends with its program", async () => {
    const { tables, ask } = await dumping();
    await ask({ type: "close", handsOver: false });
    expect(tables.observers.size).toBe(0);
  });
});

it.each([
  { when: "always", recovers: true, calls: [] },
  { when: "now", recovers: false, calls: [[true]] },
  { when: "no", recovers: false, calls: [[false]] },
] as const)("keeps a recovery in force only if it is asked to: $when", async ({ when, recovers, calls }) => {
  const { store, ask } = await served();
  const setRecovering = vi.spyOn(store.replica, "setRecovering");
  await ask({ type: "recover", when });
  expect({ recovers: store.replica.recovers, calls: setRecovering.mock.calls }).toEqual({ recovers, calls });
});

describe("the store", () => {
  it.each([true, false])("stops with a program only if that owns it: %s", async (isOwner) => {
    const { ring, store, port } = await served({ isOwner });
    port.close();
    await ring.settle();
    expect(store.stopped.aborted).toBe(isOwner);
  });

  it("goes on when a program that does not own it closes", async () => {
    const { store, ask } = await served({ isOwner: false });
    await ask({ type: "close", handsOver: false });
    expect(store.stopped.aborted).toBe(false);
  });

  it.each([true, false])(
    "without a directory hands over its vote before it stops, if asked to: %s",
    async (handsOver) => {
      const { ring, store, ask } = await served({ storage: false });
      const successor = new TestMember(ring, { storage: false });
      successor.store.start();
      await ring.settle();
      const leave = vi.spyOn(store.replica, "leave");
      await ask({ type: "close", handsOver });
      expect(store.stopped.aborted).toBe(true);
      expect(leave).toHaveBeenCalledTimes(Number(handsOver));
    },
  );
});
