import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { encodeMessage } from "../../src/protocol/messages.ts";
import { TICK_MS } from "../../src/protocol/replica.ts";
import { readLog } from "../../src/storage/log-storage.ts";
import { encodeKey } from "../../src/store/entry.ts";
import { PeerTransport } from "../../src/store/peer-transport.ts";
import { defaultLimitBytes, limitsOf, WRITE_COPIES } from "../../src/store/store-limits.ts";
import { mapBytes } from "../../src/store/tables.ts";
import { errorWith, failWith } from "../coded-errors.ts";
import { type MemberOptions, MemberRing, MIB, TestMember } from "./test-members.ts";
import { sizeOf } from "./test-state.ts";

const LARGE = "x".repeat(100_000);
const { reserveBytes, maxWriteBytes } = limitsOf(MIB);

let ring: MemberRing;

beforeEach(() => {
  ring = new MemberRing();
});
afterEach(() => void vi.restoreAllMocks());

function starting(options?: MemberOptions) {
  const member = new TestMember(ring, options);
  member.store.start();
  return member;
}

async function started(options?: MemberOptions) {
  const member = starting(options);
  await ring.settle();
  return member;
}

async function twoVoters() {
  const nodes = [1, 2];
  return { one: await started({ nodes }), two: await started({ nodeId: 2, nodes }) };
}

async function fail(member: TestMember, code: string) {
  member.store.fail(errorWith(code));
  await ring.settle();
}

describe("a write", () => {
  it("is answered and reported without waiting for a timer", async () => {
    const member = await started();
    expect(await member.set("key")).toEqual({ value: 1 });
    expect(member.changes).toMatchObject([{ type: "set", key: encodeKey("key") }]);
  });

  it("leaves no timer but that of the ticks", async () => {
    await (await started()).set("key");
    expect(ring.timers.size).toBe(1);
  });

  it("survives a power cut once it is answered", async () => {
    const member = await started();
    await member.set("key");
    member.disk.cutPower(() => 0);
    ring = new MemberRing();
    expect((await started({ disk: member.disk })).keys).toEqual(["key"]);
  });

  it("is not reported while its transaction is open", async () => {
    const member = await started({ storage: false });
    vi.spyOn(member.store.state.tables.database, "commit").mockReturnValue();
    await member.set("key");
    expect(member.changes).toEqual([]);
  });

  it("gets a held-back acknowledgement before the next tick, when the faster voter falls silent", async () => {
    const nodes = [1, 2, 3];
    const [one, , three] = nodes.map((nodeId) => starting({ nodeId, nodes }));
    await ring.pass(2 * TICK_MS);
    await one!.set("first");
    ring.joined = [one!, three!];
    const call = one!.propose(["set", ["second", null]], "v");
    await ring.settle();
    expect(call.outcome).toBeUndefined();
    await ring.pass(TICK_MS / 2);
    expect(call.outcome).toEqual({ value: 2 });
  });
});

describe("listeners", () => {
  it("hear which reports are those of ticks", async () => {
    const member = await started();
    const committed = vi.spyOn(member, "committed");
    await member.set("key");
    await ring.pass(2 * TICK_MS);
    expect(committed.mock.calls.filter(([, isTick]) => isTick)).toHaveLength(2);
  });

  it("hear of one transaction for small messages that arrive together", async () => {
    const member = await started();
    const committed = vi.spyOn(member, "committed");
    for (const pid of [1, 2])
      member.receive({ type: "message", sender: { nodeId: 2, pid }, bytes: new Uint8Array(1) });
    await ring.settle();
    expect(committed).toHaveBeenCalledOnce();
  });

  it("need not take events", async () => {
    const member = starting();
    member.store.listeners.clear();
    member.store.listeners.add({ committed: vi.fn(), restarted: vi.fn(), warn: vi.fn() }).add(member);
    await ring.settle();
    expect(member.events).toEqual([{ type: "writable" }]);
  });

  it("get at most 16 MiB of old values for one transaction", async () => {
    const { store, changes } = await started();
    const change = { map: "m", key: encodeKey("key") };
    for (const bytes of [16 * MIB, 1])
      store.state.changed({ ...change, type: "delete", was: Buffer.alloc(bytes) });
    store.state.changed({ ...change, type: "set", value: Buffer.of(), revision: 1, was: undefined });
    await ring.pass(TICK_MS);
    expect(changes.map((each) => each?.type)).toEqual(["delete", "dropped", "set"]);
  });
});

describe("the node list", () => {
  it("names the voters", async () => {
    const member = starting({ nodes: undefined });
    member.setNodeList({ voters: [1] });
    await ring.settle();
    expect(member.store.readOnlyReason).toBeNull();
  });

  it("is waited for", async () => {
    expect((await started({ nodes: undefined })).store.readOnlyReason?.code).toBe("noVoters");
  });

  it("does not override the option nodes", async () => {
    const member = starting({ nodes: [1] });
    member.setNodeList({ voters: [2] });
    await ring.settle();
    expect(member.store.replica.voters).toEqual([1]);
  });

  it("is ignored while it has no voters", async () => {
    const member = starting({ nodes: undefined });
    for (const voters of [[1], []]) member.setNodeList({ voters });
    await ring.settle();
    expect(member.store.replica.voters).toEqual([1]);
  });

  it.each([
    { list: { absent: [2] }, reason: { code: "notFounded", message: expect.stringContaining("node two") } },
    { list: {}, reason: { code: "noVoters" } },
    { list: { absent: [] }, reason: { code: "noVoters" } },
    { list: { mayCreate: true, voters: [1, 2] }, reason: { code: "notCreated", nodes: [2] } },
    { list: { mayCreate: true, voters: [1, 2], absent: [] }, reason: { code: "notFounded", nodes: [2] } },
  ])("says whom a store that may not be created waits for: $list", async ({ list, reason }) => {
    const member = starting({ nodes: undefined });
    member.setNodeList({ mayCreate: false, ...list, names: new Map([[2, "two"]]) });
    expect(member.store.readOnlyReason?.code).toBe("joining");
    await ring.settle();
    expect(member.store.readOnlyReason).toMatchObject(reason);
  });
});

describe("the group", () => {
  it("makes the member read-only when the engine is lost", async () => {
    const member = await started();
    member.receive({ type: "disconnected" });
    await ring.settle();
    const reason = { code: "disconnected", message: expect.any(String) };
    expect(member.events.at(-1)).toMatchObject({ type: "readOnly", reason });
  });

  it("is joined again after an overflow", async () => {
    const member = await started();
    member.receive({ type: "overflow" });
    await ring.settle();
    expect(member.events.map(({ type }) => type)).toEqual(["writable", "readOnly", "writable"]);
  });

  it("of an earlier run of the member is ignored", async () => {
    const { store, pid } = await started();
    store.receive(pid + 1, { type: "disconnected" });
    expect(store.readOnlyReason).toBeNull();
  });
});

describe("the limit", () => {
  it("follows from the volume by default", async () => {
    const { store, volume, warnings } = await started({ maxStoreBytes: undefined });
    expect(store.usage.limitBytes).toBe(defaultLimitBytes(volume.volumeBytes));
    expect(warnings).toEqual([]);
  });

  it("is the cluster's, with one warning if the option differs", async () => {
    const first = await started();
    const second = await started({ nodeId: 2, maxStoreBytes: 2 * MIB });
    expect(second.store.usage.limitBytes).toBe(MIB);
    expect(first.warnings).toEqual([]);
    expect(second.warnings).toEqual([expect.stringContaining("maxStoreBytes")]);
  });

  it("is reported with the size of the entries, and of those that are no cache", async () => {
    const member = await started();
    await member.run(["open", [true]]);
    await member.set("key");
    const bytes = mapBytes("m") + sizeOf("key", "v");
    expect(member.store.usage).toMatchObject({ bytes, permanentBytes: mapBytes("m"), isDiskFull: false });
  });
});

describe("the room on the disk", () => {
  async function withRoom(member: TestMember, roomBytes: number) {
    member.volume.roomBytes = roomBytes;
    await ring.pass(2 * TICK_MS);
  }

  it("must hold all copies of a write", async () => {
    const member = await started();
    await withRoom(member, WRITE_COPIES * MIB);
    expect(member.store.makeRoom(["x".repeat(MIB)])).toBe(true);
    expect(member.store.makeRoom(["x".repeat(MIB), "x"])).toBe(false);
  });

  it.each([
    { roomBytes: reserveBytes, takesWrites: true },
    { roomBytes: reserveBytes - 1, takesWrites: false },
  ])("of a minority limits only its own writes: %j", async ({ roomBytes, takesWrites }) => {
    const [voter, other] = [await started(), await started({ nodeId: 2 })];
    await withRoom(other, roomBytes);
    expect(other.store.usage.isDiskFull).toBe(true);
    expect(other.store.makeRoom(["x"])).toBe(takesWrites);
    expect(voter.store.makeRoom(["x"])).toBe(true);
  });

  it("of the majority limits the writes of all", async () => {
    const [voter, other] = [await started(), await started({ nodeId: 2 })];
    await withRoom(voter, reserveBytes);
    expect(other.store.usage.isDiskFull).toBe(true);
    expect(other.store.makeRoom(["x"])).toBe(false);
  });

  it.each([
    { entries: 1, keys: ["d"] },
    { entries: 4, keys: [] },
  ])("is taken from caches, a little more than twice the write: %j", async ({ entries, keys }) => {
    const member = await started();
    const value = "x".repeat(2000);
    await member.run(["open", [true]]);
    for (const key of "abcd") await member.set(key, value);
    await withRoom(member, reserveBytes);
    expect(member.store.makeRoom(["x".repeat(entries * sizeOf("a", value))])).toBe(true);
    await ring.settle();
    expect(member.keys).toEqual(keys);
  });

  it("is measured between ticks as soon as the largest write could have arrived", async () => {
    const member = await started();
    ring.advance(TICK_MS);
    member.volume.roomBytes = 0;
    const arrive = (length: number) =>
      member.receive({ type: "message", sender: { nodeId: 2, pid: 2 }, bytes: new Uint8Array(length) });
    arrive(maxWriteBytes - 1);
    expect(member.store.usage.isDiskFull).toBe(false);
    arrive(1);
    expect(member.store.usage.isDiskFull).toBe(true);
  });

  it("is not measured for a small write", async () => {
    const member = await started();
    const measure = vi.spyOn(member.directory, "measure");
    await member.set("key");
    expect(measure).not.toHaveBeenCalled();
  });

  it("that a reader takes is warned of", async () => {
    const { store, volume, warnings } = await started();
    volume.walBytes = 2 * reserveBytes;
    await ring.pass(TICK_MS);
    expect(warnings).toEqual([`The store "default" ${store.diskWarning}`]);
  });
});

describe("a member that stops", () => {
  it("leaves no timer, leaves its group, and releases its directory once", async () => {
    const member = await started();
    const close = vi.spyOn(member.directory, "close");
    const released = vi.fn();
    void member.store.released.then(released);
    await member.stop();
    await member.stop();
    expect({ timers: ring.timers.size, joined: ring.joined.length }).toEqual({ timers: 0, joined: 0 });
    expect(close).toHaveBeenCalledOnce();
    expect(released).toHaveBeenCalledOnce();
  });

  it("makes it durable that its last write was committed", async () => {
    const member = await started();
    await member.set("key");
    await member.stop();
    member.disk.cutPower(() => 0);
    expect(new TestMember(ring, { disk: member.disk }).keys).toEqual(["key"]);
  });

  it("without a directory commits what it has answered, for the program to read", async () => {
    const member = await started({ storage: false });
    const call = member.propose(["set", ["key", null]], "v");
    await ring.settle(() => call.outcome !== undefined);
    await member.stop();
    expect(member.keys).toEqual(["key"]);
  });

  it("before its start neither joins nor goes on ticking", async () => {
    const member = new TestMember(ring);
    await member.stop();
    member.store.start();
    await ring.pass(TICK_MS);
    expect({ timers: ring.timers.size, joined: ring.joined.length }).toEqual({ timers: 0, joined: 0 });
  });

  it("does not join again after an overflow", async () => {
    const member = await started();
    await member.stop();
    member.receive({ type: "overflow" });
    expect(ring.joined).toHaveLength(0);
  });

  it("runs no more work on its database", async () => {
    const member = await started();
    await member.stop();
    const work = vi.fn();
    member.store.guard(work);
    expect(work).not.toHaveBeenCalled();
  });

  it("ignores later errors", async () => {
    const member = await started();
    await member.stop();
    await fail(member, "EIO");
    expect(member.store.stopped.reason.code).toBe("CS_ERR_BAD_HANDLE");
  });
});

describe("a failing disk", () => {
  it("stops the member with the first error", async () => {
    const member = await started();
    member.store.fail(errorWith("EIO"));
    await fail(member, "EROFS");
    expect(member.store.stopped.reason.message).toContain("EIO");
  });

  it("has half a command neither saved nor reported", async () => {
    const member = await started();
    await member.set("old");
    vi.spyOn(member.store.state.tables, "put").mockImplementation(failWith("EIO"));
    await member.run(["update", [[], ["old"], ["new"], null]], "v");
    expect(member.store.stopped.aborted).toBe(true);
    expect(member).toMatchObject({
      keys: ["old"],
      changes: [{ type: "set" }],
      events: [{ type: "writable" }],
    });
  });

  it.each([true, false])(
    "has nothing saved or reported when the replica fails in a flush: has written %s",
    async (hasWritten) => {
      const member = await started();
      const { store } = member;
      const committed = vi.spyOn(member, "committed");
      vi.spyOn(store.replica, "flush").mockImplementation(() => {
        if (hasWritten) store.state.tables.database.setRecord("half", 1);
        store.fail(errorWith("EIO"));
        return false;
      });
      await ring.pass(TICK_MS);
      expect(store.state.tables.database.record("half")).toBeUndefined();
      expect(committed).not.toHaveBeenCalled();
    },
  );

  it("stops the member when a sync fails, even for lack of room", async () => {
    const member = await started();
    vi.spyOn(member.directory, "sync").mockRejectedValue(errorWith("ENOSPC"));
    expect(await member.set("key")).toBeUndefined();
    expect(member.store.stopped.reason.message).toContain("ENOSPC");
  });
});

describe("a disk that refuses a write for lack of room", () => {
  it("has the member start again from its database, outside the group", async () => {
    const member = await started();
    const { replica } = member.store;
    vi.spyOn(member.directory, "reserveForCheckpoint").mockImplementationOnce(failWith("ENOSPC"));
    await member.set("key");
    expect(member.restarted.mock.lastCall?.[0]).toBe(replica);
    expect(ring.joined).toHaveLength(0);
    expect(member.store.readOnlyReason?.code).toBe("diskFull");
    expect(member.store.usage.isDiskFull).toBe(true);
    expect(member.store.makeRoom(["x"])).toBe(false);
  });

  it("has a command that it interrupted applied and reported once", async () => {
    const member = await started();
    await member.set("old");
    vi.spyOn(member.store.state.tables, "put").mockImplementation(failWith("ENOSPC"));
    await member.run(["update", [[], ["old"], ["new"], null]], "v");
    await ring.pass(500);
    expect(member.changes.map((change) => change?.type)).toEqual(["set", "delete", "set"]);
  });

  it("is left alone until it has room", async () => {
    const member = await started();
    member.volume.roomBytes = 0;
    const uses = [vi.spyOn(member.directory, "reserveForCheckpoint"), vi.spyOn(member.directory, "measure")];
    await fail(member, "ENOSPC");
    await ring.pass(1000);
    for (const use of uses) expect(use).not.toHaveBeenCalled();
    member.volume.roomBytes = 100 * MIB;
    await ring.pass(500);
    expect(await member.set("key")).toEqual({ value: 1 });
  });

  it("does not make the member forget its node list", async () => {
    const member = starting({ nodes: undefined });
    member.setNodeList({ voters: [1] });
    await fail(member, "ENOSPC");
    await ring.pass(500);
    expect(member.store.replica.voters).toEqual([1]);
  });

  it("is tried less often, and warned of once, until it has worked for a minute", async () => {
    const member = await started();
    const failures: object[] = [];
    for (const workedMs of [0, 0, 59_000, 60_000]) {
      ring.advance(workedMs);
      await fail(member, "ENOSPC");
      let pauseMs = 0;
      for (; ring.joined.length === 0 && pauseMs < 5000; pauseMs += TICK_MS) await ring.pass(TICK_MS);
      failures.push({ pauseMs, warnings: member.warnings.splice(0).length });
    }
    expect(failures).toEqual([
      { pauseMs: 500, warnings: 1 },
      { pauseMs: 1000, warnings: 0 },
      { pauseMs: 2000, warnings: 0 },
      { pauseMs: 500, warnings: 1 },
    ]);
  });

  it("stops a member without a directory, which has no log to start from", async () => {
    const member = await started({ storage: false });
    await fail(member, "ENOSPC");
    expect(member.store.stopped.reason.message).toContain("ENOSPC");
  });

  it("is not read again by a member that stops meanwhile", async () => {
    const member = await started();
    const { replica } = member.store;
    member.store.fail(errorWith("ENOSPC"));
    await member.stop();
    expect(member.store.replica === replica).toBe(true);
  });
});

describe("expired entries", () => {
  it("are removed each time, by a command that is no write", async () => {
    const member = await started();
    const lastWrite = () => readLog(member.store.state.tables.database)!.head.lastWrite;
    for (const key of "ab") {
      await member.set(key, "v", TICK_MS);
      const before = lastWrite();
      await ring.pass(TICK_MS);
      expect({ keys: member.keys, lastWrite: lastWrite() }).toEqual({ keys: [], lastWrite: before });
    }
  });

  it("are removed by the second member a little later, if the first hangs", async () => {
    const [first, second] = [await started(), await started({ nodeId: 2 })];
    vi.spyOn(first.store.state, "hasExpired").mockReturnValue(false);
    await first.set("key", "v", TICK_MS);
    await ring.pass(400);
    expect(second.keys).toEqual(["key"]);
    await ring.pass(TICK_MS);
    expect(second.keys).toEqual([]);
  });

  it("have only one command on its way", async () => {
    const member = await started();
    await member.set("key", "v", TICK_MS);
    const propose = vi.spyOn(member.store.replica, "propose").mockReturnValue();
    await ring.pass(3 * TICK_MS);
    expect(propose).toHaveBeenCalledOnce();
  });

  it("are left alone by a member that is read-only", async () => {
    const member = await started();
    await member.set("key", "v", TICK_MS);
    member.receive({ type: "disconnected" });
    await ring.pass(TICK_MS);
    expect(member.store.replica.isIdle).toBe(true);
  });
});

describe("a lost majority", () => {
  async function withoutSecondCopy() {
    const { one, two } = await twoVoters();
    await two.stop();
    await started({ nodeId: 2, nodes: [1, 2] });
    return one;
  }

  it("is warned of when its members have had time to return", async () => {
    const { warnings } = await withoutSecondCopy();
    await ring.pass(2000);
    expect(warnings).toEqual([]);
    await ring.pass(1500);
    expect(warnings).toEqual([expect.stringContaining("has lost its majority")]);
  });

  it("is given up with a warning", async () => {
    const { store, warnings } = await withoutSecondCopy();
    store.replica.setRecovering(true);
    await ring.pass(TICK_MS);
    expect(warnings).toEqual([expect.stringContaining("may be missing acknowledged writes")]);
  });
});

it("warns of a member that has writes which the store lacks", async () => {
  const apart = await started({ nodeId: 2, nodes: [2] });
  await apart.set("apart");
  await apart.stop();
  const member = await started();
  await member.set("key");
  const returned = await started({ nodeId: 2, nodes: [2], disk: apart.disk });
  expect([...member.warnings, ...returned.warnings]).toEqual([
    expect.stringMatching(/is missing writes .* on node [12]$/),
  ]);
});

describe("a snapshot", () => {
  /** Returns when a new member has the first of three entries, or gets no further. */
  async function halfway() {
    const source = await started();
    for (const key of "abc") await source.set(key, LARGE);
    const receiver = starting({ nodeId: 2 });
    await ring.settle(() => Boolean(receiver.store.state.tables.incoming?.receivedBytes));
    return { source, receiver };
  }

  it("has its progress in the reason why the member is read-only", async () => {
    const { receiver } = await halfway();
    ring.advance(TICK_MS);
    expect(receiver.store.readOnlyReason?.message).toMatch(
      /catching up, and has received 0.1 MiB of about 0.3 MiB/,
    );
    receiver.receive({ type: "disconnected" });
    expect(receiver.store.readOnlyReason?.message).not.toContain("MiB");
  });

  it("has no progress before its first chunk", async () => {
    vi.spyOn(PeerTransport.prototype, "send").mockResolvedValue();
    const { receiver } = await halfway();
    await ring.pass(TICK_MS);
    expect(receiver.store.readOnlyReason?.message).toMatch(/catching up$/);
  });

  it("is reported as a change of all maps", async () => {
    const { receiver } = await halfway();
    await ring.settle();
    expect(receiver).toMatchObject({ keys: [..."abc"], changes: [null] });
  });

  it("that is no longer needed is deleted, without waiting for a tick for each slice", async () => {
    const { store } = await started();
    for (const _ of [1, 2, 3]) store.state.openSnapshot();
    store.flushSoon();
    await ring.settle();
    expect(store.state.tables).toMatchObject({ incoming: null, hasObsolete: false });
  });

  it("stops its source at a damaged entry", async () => {
    const { source, receiver } = await halfway();
    source.store.state.tables.database.write("UPDATE entries SET revision = 0");
    await ring.settle();
    expect(source.store.stopped.reason.message).toContain("is damaged");
    expect(receiver.keys).toEqual([]);
  });

  it("that cannot be completed does not stop its source", async () => {
    const { source } = await halfway();
    source.store.state.tables.observers.clear();
    await ring.settle();
    expect(source.store.stopped.aborted).toBe(false);
  });

  describe("over TCP", () => {
    /** The test takes the place of the connection, after the first message has gone through the group. */
    async function offered() {
      const send = vi.spyOn(PeerTransport.prototype, "send").mockResolvedValueOnce();
      const accept = vi.spyOn(PeerTransport.prototype, "receive").mockReturnValue();
      const { source, receiver } = await halfway();
      const [transfer, messages] = send.mock.lastCall!;
      const parts = messages as Generator<Uint8Array>;
      source.store.group.send(parts.next().value);
      source.store.group.send(encodeMessage({ kind: "offer", transfer, port: 1, key: "0".repeat(64) }));
      await ring.settle();
      const [, , receive] = accept.mock.lastCall!;
      return { source, receiver, parts, receive, transport: accept.mock.contexts[0] as PeerTransport };
    }

    it("is installed", async () => {
      const { receiver, parts, receive } = await offered();
      for (const part of parts) receive(Buffer.from(part));
      expect(receiver.keys).toEqual([..."abc"]);
    });

    it.each([0, 500])("is ignored by a member that has failed %i ms ago", async (ms) => {
      const { receiver, parts, receive } = await offered();
      const [part] = parts;
      const message = vi.spyOn(receiver.store.replica, "message");
      receiver.store.fail(errorWith("ENOSPC"));
      if (ms > 0) await ring.pass(ms);
      receive(Buffer.from(part!));
      expect(message).not.toHaveBeenCalled();
    });

    it("ends when its source fails, which may have half a command", async () => {
      const { source, parts } = await offered();
      source.store.fail(errorWith("EIO"));
      expect(parts.next().done).toBe(true);
    });

    it("uses the address that the ring has for the source", async () => {
      const { receiver, transport } = await offered();
      receiver.receive({ type: "address", nodeId: 1, address: "192.0.2.1" });
      expect(await transport.ringAddress(1)).toBe("192.0.2.1");
    });

    it("has the warnings of its connection passed on", async () => {
      const { receiver, transport } = await offered();
      transport.warn("is slow");
      expect(receiver.warnings).toEqual(['The store "default" is slow']);
    });
  });
});

it.each([
  { isCache: true, keys: [] },
  { isCache: false, keys: [..."abc"] },
])("evicts all that is over a lower limit within a tick, and then rests: %j", async ({ isCache, keys }) => {
  const member = await started({ maxStoreBytes: 16 * MIB, storage: false });
  await member.run(["open", [isCache]]);
  for (const key of "abc") await member.set(key, "x".repeat(MIB));
  await member.run(["limit", [MIB]]);
  await ring.pass(TICK_MS);
  expect(member.keys).toEqual(keys);
});

it("proposes no eviction from a cache that is exactly at the limit", async () => {
  const value = "x".repeat(MIB);
  const member = await started({ maxStoreBytes: mapBytes("m") + sizeOf("a", value), storage: false });
  await member.run(["open", [true]]);
  await member.set("a", value);
  const propose = vi.spyOn(member.store.replica, "propose").mockReturnValue();
  await ring.pass(TICK_MS);
  expect(propose).not.toHaveBeenCalled();
});
