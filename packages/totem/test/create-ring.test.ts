import { setTimeout as sleep } from "node:timers/promises";
import { mostStepsInOneTurn, nextUncaught, waitFor } from "@corosync/lab-process";
import { afterEach, describe, expect, it } from "vitest";
import type { OpenTransport, TotemSettings } from "../src/index.ts";
import { createMemoryNetwork, createRing, type JoinedRing, RingError, type RingEvent } from "../src/index.ts";
import { LONG_TIMEOUTS, SHORT_TIMEOUTS } from "./socket-ring.ts";

/** A memory network finds its nodes by their ids, so it never reads their addresses. */
const UNUSED_ADDRESS = "";

const rings: JoinedRing[] = [];
afterEach(async () => {
  for (const ring of rings.splice(0)) await ring.close();
});

async function openRings(
  count: number,
  options: { maxQueuedBytes?: number; settings?: TotemSettings; transport?: OpenTransport } = {},
): Promise<JoinedRing[]> {
  const { transport } = createMemoryNetwork();
  const members = Array.from({ length: count }, (_, i) => ({ nodeId: i + 1, addresses: [UNUSED_ADDRESS] }));
  const opened = await Promise.all(
    members.map(({ nodeId }) =>
      createRing({ nodeId, members, transport, settings: LONG_TIMEOUTS, ...options }),
    ),
  );
  rings.push(...opened);
  await Promise.all(opened.map((ring) => ring.waitForMembers(count)));
  return opened;
}

async function openAlone(): Promise<JoinedRing> {
  return (await openRings(1))[0]!;
}

interface SeenMessage {
  readonly type: "message";
  readonly nodeId: number;
  /** Only the beginning is kept, because some messages have a megabyte. */
  readonly prefix: string;
  readonly length: number;
}

interface SeenMembership {
  readonly type: "membership";
  readonly members: readonly number[];
  readonly sequence: number;
}

type Seen = SeenMessage | SeenMembership;

const PREFIX_BYTES = 16;

/** Collects a ring's events, in order. */
function record(ring: JoinedRing): Seen[] {
  const seen: Seen[] = [];
  ring.on("message", ({ nodeId, data }) => {
    const prefix = Buffer.from(data.subarray(0, PREFIX_BYTES)).toString();
    seen.push({ type: "message", nodeId, prefix, length: data.length });
  });
  ring.on("membership", ({ members, ringId }) => {
    seen.push({ type: "membership", members: [...members], sequence: ringId.sequence });
  });
  return seen;
}

function messagesIn(seen: readonly Seen[]): SeenMessage[] {
  return seen.filter((event) => event.type === "message");
}

function fromLastMembership(seen: readonly Seen[]): Seen[] {
  const changedAt = seen.findLastIndex((event) => event.type === "membership");
  return seen.slice(changedAt);
}

const text = (value: string, length = value.length): Uint8Array => Buffer.from(value.padEnd(length, "."));

describe("createRing", () => {
  it("delivers messages of all lengths to all members in the same order", async () => {
    const opened = await openRings(3);
    const seen = opened.map(record);
    const messages = (i: number) => messagesIn(seen[i]!);
    for (let i = 0; i < 100; i++) {
      const message = text(`m${i} `, 8 + i * 300);
      await Promise.all(opened.map((ring) => ring.multicast(message)));
    }
    await waitFor(() => messages(0).length === 300 && messages(1).length === 300);
    await waitFor(() => messages(2).length === 300);
    expect(messages(1)).toEqual(messages(0));
    expect(messages(2)).toEqual(messages(0));
  });

  it("resends a partly sent message, so that a joining node gets it too (spec totem 19, M8)", {
    tags: "slow",
  }, async () => {
    const opened = await openRings(3, { settings: SHORT_TIMEOUTS });
    for (const id of [0, 1]) opened[id]!.block([3]);
    opened[2]!.block([1, 2]);
    await waitFor(() => opened[0]!.members.length === 2 && opened[2]!.members.length === 1);
    const seen = opened.map(record);
    const long = 1_000_000;
    for (let i = 0; i < 3; i++) await opened[0]!.multicast(text(`before ${i}`, long));
    // biome-ignore lint/plugin: lets some fragments go out; the test holds for any number of them
    await sleep(2);
    for (const ring of opened) ring.block([]);
    await waitFor(() => opened.every((ring) => ring.members.length === 3));
    await opened[0]!.multicast(text("after"));
    const after: SeenMessage = { type: "message", nodeId: 1, prefix: "after", length: 5 };
    await waitFor(() => {
      for (const events of seen) expect(events.at(-1)).toEqual(after);
    });
    const sinceMerge = seen.map(fromLastMembership);
    expect(sinceMerge[1]).toEqual(sinceMerge[0]);
    expect(sinceMerge[2]).toEqual(sinceMerge[0]);
    const longMessages = messagesIn(seen[0]!).filter(({ prefix }) => prefix.includes("before"));
    expect(longMessages).toHaveLength(3);
  });

  it("delivers long messages over a transport that takes packets of 256 KiB", async () => {
    const network = createMemoryNetwork();
    const [sender, receiver] = await openRings(2, {
      transport: async (input) => Object.assign(await network.transport(input), { packetBytes: 262_144 }),
    });
    const seen = record(receiver!);
    const lengths = [100_000, 1_000_000, 20];
    for (const length of lengths) await sender!.multicast(text("m", length));
    await waitFor(() => expect(messagesIn(seen).map(({ length }) => length)).toEqual(lengths));
  });

  it("continues a second iteration where the first stopped, until the ring is left", async () => {
    const ring = await openAlone();
    const first: RingEvent[] = [];
    for await (const event of ring) {
      first.push(event);
      break;
    }
    expect(first).toMatchObject([{ type: "membership", members: [1], joined: [1], left: [] }]);
    expect(ring.tryMulticast(text("x"))).toBe(true);
    const rest: RingEvent[] = [];
    for await (const event of ring) {
      rest.push(event);
      await ring.leave();
    }
    expect(rest).toMatchObject([{ type: "message", nodeId: 1 }]);
    await expect(ring.multicast(text("y"))).rejects.toThrow("CS_ERR_BAD_HANDLE");
    expect(await ring.closed).toBe(null);
  });

  it("waits while the queue is critical; an aborted wait sends nothing", async () => {
    const ring = await openAlone();
    const sizes: number[] = [];
    ring.on("message", ({ data }) => sizes.push(data.length));
    let queued = 0;
    while (ring.tryMulticast(new Uint8Array(100_000))) queued++;
    expect(queued).toBe(32);
    const abort = new AbortController();
    const aborted = ring.multicast(new Uint8Array(1), { signal: abort.signal });
    const waiting = [ring.multicast(new Uint8Array(2)), ring.multicast(new Uint8Array(3))];
    abort.abort(new Error("changed my mind"));
    await expect(aborted).rejects.toThrow("changed my mind");
    expect(ring.tryMulticast(new Uint8Array(4))).toBe(false);
    await Promise.all(waiting);
    await waitFor(() => sizes.length === 34);
    expect(sizes.slice(-2)).toEqual([2, 3]);
  });

  it("refuses a message of more than 1 MiB", async () => {
    const ring = await openAlone();
    await expect(ring.multicast(new Uint8Array(1_048_577))).rejects.toThrow("CS_ERR_TOO_BIG");
  });

  it("leaves the ring when the event queue overflows; queued events can still be read", async () => {
    const [slow, fast] = (await openRings(2, { maxQueuedBytes: 50_000 })) as [JoinedRing, JoinedRing];
    const seen = record(fast);
    for (let i = 0; i < 10; i++) await fast.multicast(new Uint8Array(10_000));
    expect((await slow.closed)?.code).toBe("CS_ERR_NO_MEMORY");
    await waitFor(() => fast.members.length === 1);
    const messages = (): number => messagesIn(seen).length;
    // The last messages may not be sent until the single-node ring has formed.
    await waitFor(() => messages() >= 10);
    expect(messages()).toBe(10);
    let taken = 0;
    const iterate = async (): Promise<void> => {
      for await (const event of slow) if (event.type === "message") taken++;
    };
    await expect(iterate()).rejects.toThrow("CS_ERR_NO_MEMORY");
    expect(taken).toBe(5);
  });

  it("stops opening when its signal aborts", async () => {
    const { transport } = createMemoryNetwork();
    const members = [{ nodeId: 1, addresses: [UNUSED_ADDRESS] }];
    const abort = new AbortController();
    const opening = createRing({ nodeId: 1, members, transport, signal: abort.signal });
    abort.abort(new Error("too late"));
    await expect(opening).rejects.toThrow("too late");
  });

  it("refuses a node id that is not in the member list", async () => {
    const { transport } = createMemoryNetwork();
    const members = [{ nodeId: 1, addresses: [UNUSED_ADDRESS] }];
    await expect(createRing({ nodeId: 2, members, transport })).rejects.toThrow(
      "2 is not in the member list",
    );
  });

  it("ends an iteration when its signal aborts", async () => {
    const ring = await openAlone();
    const waiting = async (): Promise<void> => {
      for await (const event of ring.events({ signal: AbortSignal.timeout(20) })) expect(event).toBeDefined();
    };
    await expect(waiting()).rejects.toThrow(/timeout/);
  });

  it("refuses listeners once it has been iterated", async () => {
    const ring = await openAlone();
    await ring.events().next();
    expect(() => ring.on("message", () => undefined)).toThrow("CS_ERR_INVALID_PARAM");
  });

  it("refuses a listener for an unknown event", async () => {
    const ring = await openAlone();
    expect(() => ring.on("messages" as never, () => undefined)).toThrow('unknown ring event "messages"');
  });

  it("refuses a message that is not a Uint8Array", async () => {
    const ring = await openAlone();
    await expect(ring.multicast("text" as never)).rejects.toThrow("the message must be a Uint8Array");
  });

  it.each([Number.NaN, -1, 0, 127, 0.5, Number.POSITIVE_INFINITY, "x"])(
    "refuses %o for maxQueuedBytes",
    async (value) => {
      const { transport } = createMemoryNetwork();
      const members = [{ nodeId: 1, addresses: [UNUSED_ADDRESS] }];
      const opening = createRing({ nodeId: 1, members, transport, maxQueuedBytes: value as number });
      await expect(opening).rejects.toThrow(RangeError);
      await expect(opening).rejects.toThrow(
        new RegExp(`^maxQueuedBytes must be an integer of at least \\d+, but is ${value}$`),
      );
    },
  );

  it("lets one iteration at a time wait for the next event", async () => {
    const ring = await openAlone();
    const first = ring.events();
    expect((await first.next()).value).toMatchObject({ type: "membership" });
    const waiting = first.next();
    await expect(ring.events().next()).rejects.toThrow(
      "another iterator is already waiting for the next event: CS_ERR_BUSY",
    );
    await ring.multicast(text("x"));
    expect((await waiting).value).toMatchObject({ type: "message" });
    await first.return();

    const abort = new AbortController();
    const aborted = ring.events({ signal: abort.signal }).next();
    abort.abort(new Error("changed my mind"));
    const last = ring.events().next();
    await expect(aborted).rejects.toThrow("changed my mind");
    await ring.multicast(text("y"));
    expect((await last).value).toMatchObject({ type: "message" });
  });

  it("leaves when disposed", async () => {
    let ended: JoinedRing;
    {
      await using ring = await openAlone();
      ended = ring;
    }
    expect(await ended.closed).toBe(null);
    expect(ended.tryMulticast(text("x"))).toBe(false);
  });
});

describe("waitForMembers", () => {
  function twoNodes() {
    const { transport } = createMemoryNetwork();
    const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [UNUSED_ADDRESS] }));
    return (nodeId: number) => createRing({ nodeId, members, transport, settings: LONG_TIMEOUTS });
  }

  it("resolves when a message reaches the others, and leaves all events to later listeners", async () => {
    const open = twoNodes();
    await using one = await open(1);
    const sent = one.waitForMembers(2).then(() => one.multicast(Buffer.from("hello")));
    await using two = await open(2);
    await sent;
    const memberships: (readonly number[])[] = [];
    one.on("membership", ({ members }) => memberships.push(members));
    expect(await new Promise((resolve) => two.on("message", resolve))).toMatchObject({ nodeId: 1 });
    expect(memberships).toEqual([[1], [1, 2]]);
  });

  it("ends with its signal, or when the node leaves", async () => {
    const ring = await twoNodes()(1);
    const aborter = new AbortController();
    const aborted = ring.waitForMembers(2, { signal: aborter.signal });
    const unlimited = ring.waitForMembers(2);
    aborter.abort("enough");
    await expect(aborted).rejects.toBe("enough");
    await Promise.all([expect(unlimited).rejects.toThrow("this node has left the ring"), ring.close()]);
  });

  it("refuses more members than are listed", async () => {
    await using ring = await twoNodes()(1);
    await expect(ring.waitForMembers(3)).rejects.toThrow("count must be an integer between 1 and 2");
  });
});

it("loops that send and read let the event loop turn", async () => {
  const ring = await openAlone();
  expect(await mostStepsInOneTurn(() => ring.multicast(Uint8Array.of(1)))).toBeLessThan(15);
  await ring.leave();
  const events = ring.events();
  expect(await mostStepsInOneTurn(() => events.next())).toBeLessThan(15);
});

it("a reader that has fallen behind lets the event loop turn within half of the failure timeout", {
  tags: "slow",
}, async () => {
  const settings = { ...LONG_TIMEOUTS, failureTimeoutMs: 200 };
  const ring = (await openRings(1, { maxQueuedBytes: 100_000, settings }))[0]!;
  const events = ring.events();
  const bursts = [300, 400];
  const most = await mostStepsInOneTurn(async () => {
    await events.next();
    for (let left = bursts.shift() ?? 0; left > 0; left--) ring.tryMulticast(Uint8Array.of(1));
    // The work for each event takes 10 ms in all.
    for (const endMs = performance.now() + 9; performance.now() < endMs;);
  });
  expect(most).toBeLessThan(15);
});

it.each(["is thrown", "goes to its listener"])(
  "the error of a ring that has listeners %s",
  async (outcome) => {
    const ring = await openAlone();
    const error = new RingError("CS_ERR_NO_MEMORY", "failed");
    ring.on("message", () => undefined);
    const reported =
      outcome === "is thrown" ? nextUncaught() : new Promise((resolve) => ring.on("error", resolve));
    ring.fail(error);
    expect(await reported).toBe(error);
  },
);
