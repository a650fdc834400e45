import { describe, expect, it } from "vitest";
import { multicastAll, Outbox, type OutgoingMessage, requestHeader, type ServiceHost } from "./index.ts";

/** A host in which the test decides whether the ring has room. */
class Ring {
  readonly sent: number[] = [];
  works: (() => boolean)[] = [];
  room = true;
  synchronizing = false;

  readonly outbox = new Outbox(this as unknown as ServiceHost);

  multicast(fn: number): boolean {
    if (this.room) this.sent.push(fn);
    return this.room;
  }

  afterToken(work: () => boolean): void {
    this.works.push(work);
  }

  token(): void {
    this.works = this.works.filter((work) => !work());
  }
}

const message = () => new Uint8Array(requestHeader.size);

describe("multicastAll", () => {
  it("resumes where the ring's queue was full", () => {
    const ring = new Ring();
    const waiting: OutgoingMessage[] = [1, 2, 3].map((fn) => ({ fn, message }));
    ring.room = false;
    expect(multicastAll(ring as unknown as ServiceHost, waiting)).toBe(false);
    expect(waiting).toHaveLength(3);
    ring.room = true;
    expect(multicastAll(ring as unknown as ServiceHost, waiting)).toBe(true);
    expect(ring.sent).toEqual([1, 2, 3]);
    expect(waiting).toEqual([]);
  });
});

describe("an outbox", () => {
  it("sends at once when there is room", () => {
    const ring = new Ring();
    ring.outbox.post(1, message);
    ring.outbox.post(2, message);
    expect(ring.sent).toEqual([1, 2]);
    expect(ring.works.length).toBe(0);
    expect(ring.outbox.length).toBe(0);
  });

  it("keeps the order while the queue is full, with one afterToken callback", () => {
    const ring = new Ring();
    ring.room = false;
    for (const fn of [1, 2, 3]) ring.outbox.post(fn, message);
    expect(ring.sent).toEqual([]);
    expect(ring.works.length).toBe(1);
    expect(ring.outbox.length).toBe(3);
    ring.outbox.flush();
    ring.token();
    expect(ring.sent).toEqual([]);
    expect(ring.works.length).toBe(1);
    ring.room = true;
    ring.token();
    expect(ring.sent).toEqual([1, 2, 3]);
    expect(ring.works.length).toBe(0);
    ring.room = false;
    ring.outbox.post(4, message);
    ring.room = true;
    ring.token();
    expect(ring.sent).toEqual([1, 2, 3, 4]);
  });

  it("waits for the end of a synchronization, and builds its messages then", () => {
    const ring = new Ring();
    ring.synchronizing = true;
    let made = 0;
    ring.outbox.post(1, () => {
      made++;
      return message();
    });
    ring.outbox.post(2, message);
    ring.token();
    expect(ring.sent).toEqual([]);
    expect(made).toBe(0);
    ring.synchronizing = false;
    ring.outbox.flush();
    expect(ring.sent).toEqual([1, 2]);
    expect(made).toBe(1);
  });
});
