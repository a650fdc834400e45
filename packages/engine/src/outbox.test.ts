import { slowdownAt } from "@corosync/lab-process";
import { describe, expect, it } from "vitest";
import { idleHost } from "../test/idle-host.ts";
import { multicastAll, Outbox, type OutgoingMessage, requestHeader } from "./index.ts";

function setUp() {
  const { node, host } = idleHost();
  return { node, host, outbox: new Outbox(host), sent: () => node.sent.map(({ fn }) => fn) };
}

const message = () => new Uint8Array(requestHeader.size);

describe("multicastAll", () => {
  it("resumes where the ring's queue was full", () => {
    const { node, host, sent } = setUp();
    const waiting: OutgoingMessage[] = [1, 2, 3].map((fn) => ({ fn, message }));
    node.room = 0;
    expect(multicastAll(host, waiting)).toBe(false);
    expect(waiting).toHaveLength(3);
    node.room = Infinity;
    expect(multicastAll(host, waiting)).toBe(true);
    expect(sent()).toEqual([1, 2, 3]);
    expect(waiting).toEqual([]);
  });

  it("sends about as fast from a list of 100,000 messages as from a short one", () => {
    const slowdown = slowdownAt(100_000, (size) => {
      const { node, host } = setUp();
      const waiting: OutgoingMessage[] = Array.from({ length: size }, () => ({ fn: 1, message }));
      return () => {
        for (node.room = 0; node.room < 500; node.room++) waiting.push({ fn: 1, message });
        multicastAll(host, waiting);
      };
    });
    expect(slowdown).toBeLessThan(8);
  });
});

describe("an outbox", () => {
  it("sends at once when there is room", () => {
    const { node, outbox, sent } = setUp();
    outbox.post(1, message);
    outbox.post(2, message);
    expect(sent()).toEqual([1, 2]);
    expect(node.works.length).toBe(0);
    expect(outbox.length).toBe(0);
  });

  it("keeps the order while the queue is full, with one afterToken callback", () => {
    const { node, outbox, sent } = setUp();
    node.room = 0;
    for (const fn of [1, 2, 3]) outbox.post(fn, message);
    expect(sent()).toEqual([]);
    expect(node.works.length).toBe(1);
    expect(outbox.length).toBe(3);
    outbox.flush();
    node.token();
    expect(sent()).toEqual([]);
    expect(node.works.length).toBe(1);
    node.room = Infinity;
    node.token();
    expect(sent()).toEqual([1, 2, 3]);
    expect(node.works.length).toBe(0);
    node.room = 0;
    outbox.post(4, message);
    node.room = Infinity;
    node.token();
    expect(sent()).toEqual([1, 2, 3, 4]);
  });

  it("waits for the end of a synchronization, and builds its messages then", () => {
    const { node, outbox, sent } = setUp();
    node.synchronizing = true;
    let made = 0;
    outbox.post(1, () => {
      made++;
      return message();
    });
    outbox.post(2, message);
    node.token();
    expect(sent()).toEqual([]);
    expect(made).toBe(0);
    node.synchronizing = false;
    outbox.flush();
    expect(sent()).toEqual([1, 2]);
    expect(made).toBe(1);
  });
});
