import { setImmediate as nextTurn } from "node:timers/promises";
import { ByteSpan, CodecError } from "@corosync/codec";
import { type CpgEvent, CpgGroup, type CpgReceiver, type JoinOptions } from "@corosync/cpg";
import { protocol } from "@corosync/cpg/internal";
import { CsError, responseHeader, type ServiceConnector, soleConnection } from "@corosync/engine";
import { mostStepsInOneTurn, nextUncaught } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { FakeConnection } from "./fake-connection.ts";
import { BUSY, EXIST, INTERRUPT, OK, TOO_BIG, TRY_AGAIN } from "./result-codes.ts";

const { PARTIAL_TYPE, REQUEST_ID } = protocol;
const TWO_FRAGMENTS_BYTES = protocol.MAX_ATOMIC_MESSAGE_BYTES + 1;
const UNKNOWN_EVENT_ID = 999;
const bytes = (text: string) => Uint8Array.from(Buffer.from(text));

async function joined(
  options: Partial<JoinOptions> = {},
): Promise<{ connection: FakeConnection; group: CpgGroup }> {
  const connection = new FakeConnection();
  const group = await CpgGroup.join(soleConnection(connection), "g", { pid: 5, ...options });
  return { connection, group };
}

/** The next events of the group, as many as asked for. */
async function take(group: CpgGroup, count: number): Promise<CpgEvent[]> {
  const events: CpgEvent[] = [];
  for await (const event of group) {
    events.push(event);
    if (events.length === count) break;
  }
  return events;
}

async function nextEvent(group: CpgGroup): Promise<CpgEvent | undefined> {
  const [event] = await take(group, 1);
  return event;
}

/** The headers of the fragments that the client has sent. */
function sentFragments(connection: FakeConnection) {
  const requests = connection.requests.filter(({ id }) => id === REQUEST_ID.partialMcast);
  return requests.map((request) => protocol.partialMcastRequest.decode(request.bytes));
}

it("a multicast that is refused during a reconnect lets the event loop turn", async () => {
  const sole = soleConnection(new FakeConnection());
  const session = vi.spyOn(sole, "session");
  const group = await CpgGroup.join(sole, "g", { pid: 5 });
  session.mock.calls[0]![0].disconnected?.(new CsError("CS_ERR_LIBRARY", "connection lost"));
  for (const send of [() => group.multicast(bytes("x")), () => group.multicastBatch([bytes("x")])]) {
    const first = await Promise.race([nextTurn("turned"), send().catch(() => "refused")]);
    expect(first).toBe("turned");
    await expect(send()).rejects.toMatchObject({ code: "CS_ERR_TRY_AGAIN" });
  }
});

describe("a join", () => {
  it("resolves with the process's own join as the first event", async () => {
    const { connection, group } = await joined();
    expect(protocol.joinRequest.decode(connection.requests[1]!.bytes)).toEqual({
      name: bytes("g"),
      pid: 5,
      flags: protocol.DELIVER_INITIAL_TOTEM_CONF,
    });
    expect(group.nodeId).toBe(1);
    expect(group.pid).toBe(5);
    expect(await take(group, 1)).toEqual([
      {
        type: "membership",
        members: [{ nodeId: 1, pid: 5 }],
        left: [],
        joined: [{ nodeId: 1, pid: 5, reason: "join" }],
      },
    ]);
  });

  it("is retried while a former process is leaving", async () => {
    const connection = new FakeConnection();
    connection.errors.set(REQUEST_ID.join, [TRY_AGAIN, BUSY, OK]);
    await CpgGroup.join(soleConnection(connection), "g", { pid: 5 });
    expect(connection.requests.filter(({ id }) => id === REQUEST_ID.join)).toHaveLength(3);
  });

  it("waits for the leave of this process's former membership, and then refuses a duplicate", async () => {
    const join = (...errors: number[]) => {
      const connection = new FakeConnection();
      connection.errors.set(REQUEST_ID.join, errors);
      return CpgGroup.join(soleConnection(connection), "again", { pid: 5 });
    };
    const former = await join();
    await former.leave();
    await join(EXIST, EXIST);
    await former.leave();
    await expect(join(EXIST)).rejects.toMatchObject({ code: "CS_ERR_EXIST" });
  });

  it("fails with the executive's error and closes the connection", async () => {
    const connection = new FakeConnection();
    connection.errors.set(REQUEST_ID.join, [EXIST]);
    await expect(CpgGroup.join(soleConnection(connection), "g", { pid: 5 })).rejects.toMatchObject({
      code: "CS_ERR_EXIST",
    });
    expect(connection.closing).toBe(true);
  });

  it("refuses a name with a lone surrogate, which would be confused with another name", async () => {
    const joining = CpgGroup.join(soleConnection(new FakeConnection()), "a\ud83d", { pid: 5 });
    await expect(joining).rejects.toThrow("the group name must be well-formed Unicode");
  });

  it("refuses a name that is too long without asking the executive", async () => {
    const other = new FakeConnection();
    await expect(
      CpgGroup.join(soleConnection(other), "x".repeat(protocol.CPG_NAME_MAX_BYTES + 1), { pid: 5 }),
    ).rejects.toThrow(/CS_ERR_NAME_TOO_LONG.* the limit is 128 bytes/);
    expect(other.requests).toEqual([]);
  });

  it("is cancelled when the signal aborts", async () => {
    const connection = new FakeConnection();
    connection.errors.set(
      REQUEST_ID.join,
      Array.from({ length: 500 }, () => TRY_AGAIN),
    );
    const abort = new AbortController();
    const joining = CpgGroup.join(soleConnection(connection), "g", { pid: 5, signal: abort.signal });
    await nextTurn();
    abort.abort(new Error("enough"));
    await expect(joining).rejects.toThrow("enough");
    expect(connection.closing).toBe(true);
  });
});

describe("multicast", () => {
  it("sends at once while nothing is congested", async () => {
    const { connection, group } = await joined();
    const sent = group.multicast(bytes("a"));
    expect(connection.read()).toEqual(["a"]);
    await sent;
    expect(group.tryMulticast(bytes("b"))).toBe(true);
    await group.multicastBatch([bytes("c"), bytes("d")]);
    expect(connection.read()).toEqual(["a", "b", "c", "d"]);
  });

  it("waits while the connection is congested and keeps the order of the calls", async () => {
    const { connection, group } = await joined({ maxPendingBytes: 10 });
    connection.pendingBytes = 10;
    const first = group.multicast(bytes("1"));
    const batch = group.multicastBatch([bytes("2"), bytes("3")]);
    const last = group.multicast(bytes("4"));
    expect(group.tryMulticast(bytes("no"))).toBe(false);
    await nextTurn();
    expect(connection.read()).toEqual([]);
    connection.drain();
    await first;
    expect(group.tryMulticast(bytes("no"))).toBe(false); // others are waiting
    await Promise.all([batch, last]);
    expect(connection.read()).toEqual(["1", "2", "3", "4"]);
  });

  it("continues once the connection has drained, however low maxPendingBytes is", async () => {
    const { connection, group } = await joined({ maxPendingBytes: 10 });
    connection.pendingBytes = 20;
    connection.drained = () => Promise.resolve();
    await group.multicast(bytes("1"));
    expect(connection.read()).toEqual(["1"]);
  });

  it("rejects anything but a Uint8Array", async () => {
    const { connection, group } = await joined();
    for (const wrong of [
      "order 42",
      Uint16Array.of(258),
      new ArrayBuffer(4),
      new DataView(new ArrayBuffer(4)),
      7,
    ]) {
      const bytes = wrong as unknown as Uint8Array;
      await expect(group.multicast(bytes)).rejects.toThrow(TypeError);
      await expect(group.multicastBatch([Uint8Array.of(1), bytes])).rejects.toThrow(TypeError);
      expect(() => group.tryMulticast(bytes)).toThrow("must be a Uint8Array");
    }
    expect(connection.read()).toEqual([]);
  });

  it("does not send a message that was aborted while waiting", async () => {
    const { connection, group } = await joined({ maxPendingBytes: 10 });
    connection.pendingBytes = 10;
    const abort = new AbortController();
    const first = group.multicast(bytes("1"), { signal: abort.signal });
    const second = group.multicast(bytes("2"));
    const third = group.multicast(bytes("3"), { signal: abort.signal });
    abort.abort(new Error("changed my mind"));
    await expect(first).rejects.toThrow("changed my mind");
    await expect(third).rejects.toThrow("changed my mind");
    connection.drain();
    await second;
    expect(connection.read()).toEqual(["2"]);
    await expect(group.multicast(bytes("4"), { signal: abort.signal })).rejects.toThrow("changed my mind");
  });

  it("fragments a message that is too long for one request", async () => {
    const { connection, group } = await joined();
    const long = new Uint8Array(2 * protocol.MAX_ATOMIC_MESSAGE_BYTES + 7).fill(3);
    expect(() => group.tryMulticast(long)).toThrow(/CS_ERR_TOO_BIG.* the limit is 1047552 bytes/);
    const sending = group.multicast(long);
    const after = group.multicast(bytes("after"));
    expect(connection.read()).toEqual([]);
    await Promise.all([sending, after]);
    const max = protocol.MAX_ATOMIC_MESSAGE_BYTES;
    expect(sentFragments(connection)).toMatchObject([
      { type: PARTIAL_TYPE.first, fragmentLength: max, messageLength: long.length },
      { type: PARTIAL_TYPE.continued, fragmentLength: max, messageLength: long.length },
      { type: PARTIAL_TYPE.last, fragmentLength: 7, messageLength: long.length },
    ]);
    expect(connection.read()).toEqual(["after"]);
  });

  it("retries a fragment when the queue is full, and a message that a group change interrupted", async () => {
    const { connection, group } = await joined();
    connection.errors.set(REQUEST_ID.partialMcast, [OK, TRY_AGAIN, INTERRUPT, OK, OK]);
    await group.multicast(new Uint8Array(TWO_FRAGMENTS_BYTES));
    const types = sentFragments(connection).map(({ type }) => type);
    const { first, last } = PARTIAL_TYPE;
    expect(types).toEqual([first, last, last, first, last]);
  });

  /** Multicasts a message of two fragments, and aborts while the fragment of the given type is sent. */
  async function multicastAbortedAt(fragmentType: number) {
    const { connection, group } = await joined();
    const abort = new AbortController();
    const request = connection.request.bind(connection);
    connection.request = (bytes) => {
      const { type } = protocol.partialMcastRequest.decode(bytes);
      if (type === fragmentType) abort.abort(new Error("too late"));
      return request(bytes);
    };
    const sending = group.multicast(new Uint8Array(TWO_FRAGMENTS_BYTES), { signal: abort.signal });
    return { connection, sending };
  }

  it("can abort a long message before its last fragment", async () => {
    const { connection, sending } = await multicastAbortedAt(PARTIAL_TYPE.first);
    await expect(sending).rejects.toThrow("too late");
    await nextTurn();
    expect(sentFragments(connection)).toMatchObject([
      { type: PARTIAL_TYPE.first, messageLength: TWO_FRAGMENTS_BYTES },
      // Receivers drop an incomplete message when the next one begins, here an empty one.
      { type: PARTIAL_TYPE.first, messageLength: 0 },
    ]);
  });

  it("cannot abort a long message at its last fragment", async () => {
    const { connection, sending } = await multicastAbortedAt(PARTIAL_TYPE.last);
    await sending;
    await nextTurn();
    expect(sentFragments(connection)).toMatchObject([
      { type: PARTIAL_TYPE.first, messageLength: TWO_FRAGMENTS_BYTES },
      { type: PARTIAL_TYPE.last, messageLength: TWO_FRAGMENTS_BYTES },
    ]);
  });

  it("fails with the executive's error for a fragment", async () => {
    const { connection, group } = await joined();
    const long = new Uint8Array(TWO_FRAGMENTS_BYTES);
    connection.errors.set(REQUEST_ID.partialMcast, [TOO_BIG]);
    await expect(group.multicast(long)).rejects.toThrow("CS_ERR_TOO_BIG");
  });

  it("fails after too many group changes", async () => {
    const { connection, group } = await joined();
    const long = new Uint8Array(TWO_FRAGMENTS_BYTES);
    connection.errors.set(
      REQUEST_ID.partialMcast,
      Array.from({ length: 16 }, () => INTERRUPT),
    );
    await expect(group.multicast(long)).rejects.toThrow("CS_ERR_INTERRUPT");
  });
});

describe("events", () => {
  it("are queued until iterated, and pause the connection when the queue is full", async () => {
    const { connection, group } = await joined({ maxQueuedBytes: 2000 });
    for (let i = 0; i < 3; i++) connection.message(2, 100, new Uint8Array(500).fill(i));
    expect(connection.paused).toBe(true);
    const events = await take(group, 3);
    expect(connection.paused).toBe(false);
    expect(events[2]).toMatchObject({ type: "message", nodeId: 2, pid: 100 });
    expect(events[2]).toHaveProperty("data", new Uint8Array(500).fill(1));
    expect(await nextEvent(group)).toHaveProperty("data", new Uint8Array(500).fill(2));
  });

  it("come in batches", async () => {
    const { connection, group } = await joined();
    const batches = group.batches();
    connection.message(2, 100, bytes("a"));
    expect((await batches.next()).value).toHaveLength(2);
    const waiting = batches.next();
    await nextTurn();
    connection.message(2, 100, bytes("b"));
    connection.message(2, 100, bytes("c"));
    expect((await waiting).value).toHaveLength(2);
  });

  it("reach a receiver without allocating event objects", async () => {
    const seen: string[] = [];
    const { connection } = await joined({
      receiver: {
        message: (nodeId, pid, data) => seen.push(`${nodeId}:${pid} ${Buffer.from(data.copy())}`),
        membership: (event) => seen.push(`members ${event.members.length}`),
        configuration: (event) => seen.push(`nodes ${event.members}`),
      },
    });
    connection.message(2, 100, bytes("x"));
    connection.fragment(100, PARTIAL_TYPE.first, 2, bytes("y"));
    connection.fragment(100, PARTIAL_TYPE.last, 2, bytes("z"));
    const ring = new Uint8Array(protocol.totemConfchgLength(2));
    protocol.writeTotemConfchg(new ByteSpan(ring), {
      ringId: { representative: 1, sequence: 4 },
      members: [1, 2],
    });
    connection.event(protocol.EVENT_ID.totemConfchg, ring);
    expect(seen).toEqual(["members 1", "2:100 x", "2:100 yz", "nodes 1,2"]);
  });

  it("cannot be iterated when they go to a receiver", async () => {
    const { group } = await joined({ receiver: { message: () => undefined } });
    await expect(take(group, 1)).rejects.toThrow("CS_ERR_INVALID_PARAM");
  });

  it("are reassembled per sender", async () => {
    const { connection, group } = await joined();
    await take(group, 1);
    const { first, continued, last } = PARTIAL_TYPE;
    connection.fragment(100, continued, 3, bytes("x")); // the message began before our join
    connection.fragment(100, first, 4, bytes("a"));
    connection.fragment(101, first, 2, bytes("A"));
    connection.fragment(100, continued, 4, bytes("bc"));
    connection.fragment(101, last, 2, bytes("B"));
    connection.fragment(100, last, 4, bytes("d"));
    const events = await take(group, 2);
    const texts = events.map((event) =>
      event.type === "message" ? `${Buffer.from(event.data)}` : event.type,
    );
    expect(texts).toEqual(["AB", "abcd"]);
  });

  it("in inconsistent fragments are dropped and counted", async () => {
    const { connection, group } = await joined();
    const { first, last } = PARTIAL_TYPE;
    connection.fragment(100, first, 2, bytes("abc")); // more than announced
    connection.fragment(100, first, 4, bytes("a"));
    connection.fragment(100, last, 4, bytes("b")); // less than announced
    connection.fragment(100, first, 2, bytes("a"));
    connection.fragment(100, last, 3, bytes("b")); // another message
    expect(group.malformedEvents).toBe(3);
  });

  it("in fragments are dropped when their sender leaves", async () => {
    const { connection, group } = await joined();
    await take(group, 1);
    const { first, last } = PARTIAL_TYPE;
    connection.fragment(100, first, 2, bytes("a"));
    connection.change({ members: [5], left: [100], joined: [] });
    connection.fragment(100, last, 2, bytes("b")); // of a process that left
    expect(await nextEvent(group)).toMatchObject({ type: "membership" });
    connection.message(2, 100, bytes("next"));
    expect(await nextEvent(group)).toHaveProperty("data", bytes("next"));
  });

  it("in fragments may reach a program that listens for other event types", async () => {
    const { connection, group } = await joined();
    const members: number[] = [];
    group.on("membership", (event) => members.push(event.members.length));
    connection.fragment(100, PARTIAL_TYPE.first, 2, bytes("a"));
    connection.fragment(100, PARTIAL_TYPE.last, 2, bytes("b"));
    connection.change({ members: [5, 100], left: [], joined: [100] });
    await nextTurn();
    expect(members).toEqual([1, 2]);
  });

  it("in fragments close the group of a receiver that throws", async () => {
    const receiver: CpgReceiver = {
      message() {
        throw new TypeError("a fault of the program");
      },
    };
    const { connection, group } = await joined({ receiver });
    connection.fragment(100, PARTIAL_TYPE.first, 2, bytes("a"));
    // The transport takes the exception and closes the connection.
    expect(() => connection.fragment(100, PARTIAL_TYPE.last, 2, bytes("b"))).toThrow(TypeError);
    connection.break(null);
    const error = await new Promise((resolve) => group.on("error", resolve));
    expect(error).toMatchObject({ code: "CS_ERR_LIBRARY" });
    expect(await group.closed).toBe(error);
  });

  it("are not counted as malformed when the receiver fails to decode their data", async () => {
    const receiver: CpgReceiver = { message: (_nodeId, _pid, data) => void responseHeader.decodeSpan(data) };
    const { connection, group } = await joined({ receiver });
    expect(() => connection.message(2, 100, bytes("short"))).toThrow(CodecError);
    expect(group.malformedEvents).toBe(0);
  });

  it("close the group when a message exceeds the limit", async () => {
    const { connection, group } = await joined({ maxAssemblyBytes: 1000 });
    connection.fragment(100, PARTIAL_TYPE.first, 2000, new Uint8Array(1001));
    await take(group, 1);
    await expect(take(group, 1)).rejects.toThrow("CS_ERR_NO_MEMORY");
    expect(await group.closed).toMatchObject({ code: "CS_ERR_NO_MEMORY" });
    await expect(group.multicast(bytes("x"))).rejects.toThrow("CS_ERR_NO_MEMORY");
  });

  it("that are malformed are dropped and counted", async () => {
    const { connection, group } = await joined();
    connection.event(protocol.EVENT_ID.deliver, new Uint8Array(100));
    connection.event(protocol.EVENT_ID.confchg, new Uint8Array(100));
    connection.event(protocol.EVENT_ID.partialDeliver, new Uint8Array(100));
    connection.event(UNKNOWN_EVENT_ID, new Uint8Array(responseHeader.size));
    expect(group.malformedEvents).toBe(3);
  });

  it("of the ring are ignored before the process's own join", async () => {
    const connection = new FakeConnection();
    connection.errors.set(REQUEST_ID.join, [TRY_AGAIN]); // leaves time for an event before the join
    const joining = CpgGroup.join(soleConnection(connection), "g", { pid: 5 });
    await nextTurn();
    const ring = new Uint8Array(protocol.totemConfchgLength(1));
    protocol.writeTotemConfchg(new ByteSpan(ring), {
      ringId: { representative: 1, sequence: 4 },
      members: [1],
    });
    connection.event(protocol.EVENT_ID.totemConfchg, ring);
    const group = await joining;
    expect(await nextEvent(group)).toMatchObject({ type: "membership" });
  });
});

describe("the end of a group", () => {
  it("by leaving: queued messages are sent first, and the process's own leave is the last event", async () => {
    const { connection, group } = await joined({ maxPendingBytes: 10 });
    connection.pendingBytes = 10;
    const waiting = group.multicast(bytes("last words"));
    const leaving = group.leave();
    expect(() => group.tryMulticast(bytes("no"))).toThrow("CS_ERR_NOT_EXIST");
    await nextTurn();
    expect(connection.requests.some(({ id }) => id === REQUEST_ID.leave)).toBe(false);
    connection.drain();
    await Promise.all([waiting, leaving]);
    expect(connection.read()).toEqual(["last words"]);
    connection.change({ members: [100], left: [5], joined: [] });
    connection.message(2, 100, bytes("not for us"));
    const events: CpgEvent[] = [];
    for await (const event of group) events.push(event);
    expect(events).toHaveLength(2);
    expect(await group.closed).toBeNull();
    expect(connection.requests.at(-1)?.id).toBe(REQUEST_ID.finalize);
  });

  it("by leaving, even when the wait is aborted", async () => {
    const { connection, group } = await joined({ maxPendingBytes: 10 });
    connection.pendingBytes = 10;
    const waiting = group.multicast(bytes("last words"));
    const abort = new AbortController();
    const leaving = group.leave({ signal: abort.signal });
    abort.abort(new Error("enough"));
    await expect(leaving).rejects.toThrow("enough");
    connection.drain();
    await waiting;
    await nextTurn();
    expect(connection.requests.at(-1)?.id).toBe(REQUEST_ID.leave);
  });

  it("by closing: the iteration ends", async () => {
    const { connection, group } = await joined();
    const iterating = take(group, 5);
    await group[Symbol.asyncDispose]();
    expect(await iterating).toHaveLength(1);
    expect(connection.requests.at(-1)?.id).toBe(REQUEST_ID.finalize);
    await expect(group.multicast(bytes("x"))).rejects.toThrow("CS_ERR_BAD_HANDLE");
    expect(await group.closed).toBeNull();
  });

  it.each([false, true])(
    "by closing: a warning tells if waiting messages may be lost (%s)",
    async (isLost) => {
      const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
      onTestFinished(() => warn.mockRestore());
      const { connection, group } = await joined();
      if (isLost) vi.spyOn(connection, "request").mockRejectedValueOnce(new Error("no response in time"));
      await Promise.all([group.multicastBatch([bytes("last words")]), group.close(), group.close()]);
      expect(connection.read()).toEqual(["last words"]);
      expect(warn).toHaveBeenCalledTimes(isLost ? 1 : 0);
    },
  );

  it("by closing: a connection that breaks meanwhile is neither reported nor restored", async () => {
    const connection = new FakeConnection();
    const sole = soleConnection(connection);
    const lost = new CsError("CS_ERR_LIBRARY", "connection lost");
    const reconnecting: ServiceConnector = {
      ...sole,
      session(handler) {
        void connection.closed.then(() => handler.disconnected?.(lost));
        return sole.session(handler);
      },
    };
    const receiver = { message: vi.fn(), disconnected: vi.fn() };
    const group = await CpgGroup.join(reconnecting, "g", { pid: 5, receiver });
    // The executive does not answer the finalize request.
    vi.spyOn(connection, "close").mockImplementation(() => connection.closed.then(() => undefined));
    const closing = group.close();
    connection.break(lost);
    await closing;
    expect(receiver.disconnected).not.toHaveBeenCalled();
    expect(await group.closed).toBeNull();
    await expect(group.multicast(bytes("x"))).rejects.toThrow("CS_ERR_BAD_HANDLE");
  });

  it("by a broken connection: the iteration and pending calls fail", async () => {
    const { connection, group } = await joined({ maxPendingBytes: 1 });
    const iterating = take(group, 5);
    const error = new CsError("CS_ERR_LIBRARY", "connection lost");
    connection.break(error);
    await expect(iterating).rejects.toBe(error);
    await expect(group.multicast(bytes("x"))).rejects.toBe(error);
    expect(await group.closed).toBe(error);
  });
});

it.each(["listener", "receiver"])(
  "a group with only a %s throws when its connection breaks",
  async (reader) => {
    const message = () => undefined;
    const { connection, group } = await joined(reader === "receiver" ? { receiver: { message } } : {});
    if (reader === "listener") group.on("message", message);
    const error = new Error("lost");
    connection.break(error);
    expect(await nextUncaught()).toBe(error);
  },
);

it("a loop that sends lets the event loop turn", async () => {
  const { group } = await joined();
  expect(await mostStepsInOneTurn(() => group.multicast(bytes("a")))).toBeLessThan(15);
  expect(await mostStepsInOneTurn(() => group.multicastBatch([bytes("a")]))).toBeLessThan(15);
});
