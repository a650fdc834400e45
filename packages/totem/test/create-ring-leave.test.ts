import { getEventListeners } from "node:events";
import { setImmediate as nextTurn } from "node:timers/promises";
import { waitFor } from "@corosync/lab-process";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { createMemoryNetwork, createRing, type JoinedRing, type OpenTransport } from "../src/index.ts";
import { PacketType, TYPE_AT } from "../src/wire/header.ts";
import { LONG_TIMEOUTS, SHORT_TIMEOUTS } from "./socket-ring.ts";

/** A memory network finds its nodes by their ids, so it never reads their addresses. */
const UNUSED_ADDRESS = "";

const UNTIL_DELIVERED = { timeoutMs: 600_000 };

async function openTwo({
  transport = createMemoryNetwork().transport,
  settings = LONG_TIMEOUTS,
} = {}): Promise<{ one: JoinedRing; two: JoinedRing }> {
  const members = [1, 2].map((nodeId) => ({ nodeId, addresses: [UNUSED_ADDRESS] }));
  const open = async (nodeId: number): Promise<JoinedRing> => {
    const ring = await createRing({ nodeId, members, transport, settings });
    onTestFinished(() => ring.close());
    return ring;
  };
  const [one, two] = await Promise.all([open(1), open(2)]);
  await waitFor(() => one.members.length === 2 && two.members.length === 2);
  return { one, two };
}

type Seen = { readonly text: string } | { readonly members: readonly number[] };

/** Collects a ring's messages and memberships, in order. */
function record(ring: JoinedRing): Seen[] {
  const seen: Seen[] = [];
  ring.on("message", ({ data }) => seen.push({ text: Buffer.from(data).toString().trim() }));
  ring.on("membership", ({ members }) => seen.push({ members: [...members] }));
  return seen;
}

function afterRingOfTwo(seen: readonly Seen[]): Seen[] {
  const formedAt = seen.findIndex((event) => "members" in event && event.members.length === 2);
  return seen.slice(formedAt + 1);
}

const text = (value: string, length = 0): Uint8Array => Buffer.from(value.padEnd(length));
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i}`);

function fillSendQueue(ring: JoinedRing, messageBytes: number): void {
  let isAccepted = true;
  while (isAccepted) isAccepted = ring.tryMulticast(new Uint8Array(messageBytes));
}

/** Loses each packet with messages once on its way to node 2. */
function lossyNetwork(): OpenTransport {
  const { transport } = createMemoryNetwork();
  const lost = new Set<string>();
  return async (input) => {
    const opened = await transport(input);
    const start = opened.start.bind(opened);
    opened.start = (receiver) =>
      start({
        receive: (packet, from) => {
          const content = Buffer.from(packet.copy()).toString("latin1");
          const isMcastToTwo = input.nodeId === 2 && content.charCodeAt(TYPE_AT) === PacketType.mcast;
          if (!isMcastToTwo || lost.has(content)) receiver.receive(packet, from);
          lost.add(content);
        },
        refused: (from, reason) => receiver.refused(from, reason),
        multicastSent: (ok) => receiver.multicastSent(ok),
        suspect: () => undefined,
        heard: () => undefined,
        pathChanged: () => undefined,
      });
    return opened;
  };
}

describe("a node that leaves a ring", () => {
  it.each([1, 600])("first delivers its pending multicasts, %i messages", async (count) => {
    const { one, two } = await openTwo();
    const seen = record(two);
    for (const number of numbers(count)) await one.multicast(text(number, 2000));
    await one.leave(UNTIL_DELIVERED);
    expect(await one.closed).toBe(null);
    await waitFor(() => expect(seen.at(-1)).toEqual({ members: [2] }));
    const messages = numbers(count).map((number) => ({ text: number }));
    expect(afterRingOfTwo(seen)).toEqual([...messages, { members: [2] }]);
  });

  it("waits until lost packets are retransmitted, also when disposed", async () => {
    const { one, two } = await openTwo({ transport: lossyNetwork() });
    const seen = record(two);
    {
      await using ring = one;
      for (const number of numbers(20)) await ring.multicast(text(number, 2000));
    }
    await waitFor(() => expect(seen.at(-1)).toEqual({ members: [2] }));
    const messages = numbers(20).map((number) => ({ text: number }));
    expect(afterRingOfTwo(seen)).toEqual([...messages, { members: [2] }]);
  });

  it("waits for the next ring when the token is lost", { tags: "slow" }, async () => {
    const { one, two } = await openTwo({ settings: SHORT_TIMEOUTS });
    const seen = record(one);
    two.block([1]);
    await one.multicast(text("to whoever is left"));
    await one.leave(UNTIL_DELIVERED);
    // The order is not checked, because one more token visit can swap the two events.
    const lastTwo = seen.slice(-2);
    expect(lastTwo).toContainEqual({ members: [1] });
    expect(lastTwo).toContainEqual({ text: "to whoever is left" });
  });

  it("rejects new and waiting multicasts once leave is called", { tags: "slow" }, async () => {
    const { one, two } = await openTwo();
    const seen = record(two);
    await one.multicast(text("queued"));
    fillSendQueue(one, 1_000_000);
    const waiting = one.multicast(text("waiting"));
    const leaving = one.leave();
    await expect(waiting).rejects.toThrow("CS_ERR_BAD_HANDLE");
    await expect(one.multicast(text("late"))).rejects.toThrow("CS_ERR_BAD_HANDLE");
    expect(one.tryMulticast(text("late"))).toBe(false);
    await leaving;
    await waitFor(() => expect(seen.at(-1)).toEqual({ members: [2] }));
    expect(seen).toContainEqual({ text: "queued" });
    expect(seen).not.toContainEqual({ text: "late" });
  });

  it.each([
    ["a timeout of 0", "CS_ERR_TIMEOUT", (ring: JoinedRing) => ring.leave({ timeoutMs: 0 })],
    ["its timeout", "CS_ERR_TIMEOUT", (ring: JoinedRing) => ring.leave({ timeoutMs: 20 })],
    ["close", "CS_ERR_LIBRARY", (ring: JoinedRing) => Promise.all([ring.leave(), ring.close()])],
  ])("leaves, and rejects, if %s drops a message", async (_, code, end) => {
    const { one, two } = await openTwo();
    const seen = record(one);
    two.block([1]);
    await one.multicast(text("to nobody"));
    await expect(end(one)).rejects.toMatchObject({ code, message: expect.stringContaining("may be lost") });
    expect(await one.closed).toBe(null);
    const lastMembership = seen.findLast((event) => "members" in event);
    expect(lastMembership).toEqual({ members: [1, 2] });
    await expect(one.leave()).resolves.toBeUndefined();
  });

  it("outlasts the exclusion of a dead member, with default settings", async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
    onTestFinished(() => void vi.useRealTimers());
    const during = async <T>(promise: Promise<T>): Promise<T> => {
      while ((await Promise.race([promise, nextTurn("waiting")])) === "waiting") vi.advanceTimersByTime(10);
      return await promise;
    };
    const { transport } = createMemoryNetwork();
    const members = [1, 2, 3].map((nodeId) => ({ nodeId, addresses: [UNUSED_ADDRESS] }));
    const open = async (nodeId: number) => {
      const ring = await createRing({ nodeId, members, transport });
      onTestFinished(() => ring.close());
      await ring.waitForMembers(3);
      return ring;
    };
    const [one, two, three] = await during(Promise.all([open(1), open(2), open(3)]));
    const seen = record(two);
    await three.close();
    const startMs = performance.now();
    await one.multicast(text("paid"));
    await during(one.leave());
    expect(performance.now() - startMs).toBeGreaterThan(5000);
    expect(seen).toContainEqual({ text: "paid" });
  });

  it.each([-1, Number.NaN, Number.POSITIVE_INFINITY])(
    "rejects a timeout of %d ms and stays in the ring",
    async (timeoutMs) => {
      const { one } = await openTwo();
      await expect(one.leave({ timeoutMs })).rejects.toThrow(
        `timeoutMs must be between 0 and 2147483647, but is ${timeoutMs}`,
      );
      expect(one.tryMulticast(text("still here"))).toBe(true);
    },
  );
});

it("waiting multicasts share one listener on their signal", async () => {
  const { one } = await openTwo();
  fillSendQueue(one, 100_000);
  const abort = new AbortController();
  const waiting = numbers(20).map((number) => one.multicast(text(number), { signal: abort.signal }));
  expect(getEventListeners(abort.signal, "abort")).toHaveLength(1);
  abort.abort(new Error("changed my mind"));
  for (const { status } of await Promise.allSettled(waiting)) expect(status).toBe("rejected");
  expect(getEventListeners(abort.signal, "abort")).toHaveLength(0);
});
