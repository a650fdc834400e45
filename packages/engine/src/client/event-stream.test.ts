import { setImmediate as nextTurn } from "node:timers/promises";
import { mostStepsInOneTurn, nextUncaught } from "@corosync/lab-process";
import { describe, expect, it, vi } from "vitest";
import { EventStream } from "./event-stream.ts";

type Event =
  { readonly type: "number"; readonly value: number } | { readonly type: "end"; readonly why: string };
const number = (value: number): Event => ({ type: "number", value });

/** A stream that queues up to 3 events, with a flow that records whether it is paused. */
function bounded() {
  const flow = {
    paused: false,
    pause: () => {
      flow.paused = true;
    },
    resume: () => {
      flow.paused = false;
    },
  };
  const stream = new EventStream<Event>({ maxBytes: 3, sizeOf: () => 1 });
  stream.flow = flow;
  return { stream, flow };
}

async function take(stream: EventStream<Event>, count: number): Promise<unknown[]> {
  const values: unknown[] = [];
  for await (const event of stream) {
    values.push(event.type === "number" ? event.value : event.why);
    if (values.length === count) break;
  }
  return values;
}

describe("an event stream, iterated", () => {
  it("keeps events in order, and continues where the last iteration stopped", async () => {
    const stream = new EventStream<Event>();
    for (let value = 0; value < 3000; value++) stream.push(number(value));
    expect(await take(stream, 1500)).toEqual(Array.from({ length: 1500 }, (_, i) => i));
    stream.end(null);
    expect(await take(stream, Infinity)).toEqual(Array.from({ length: 1500 }, (_, i) => 1500 + i));
  });

  it("pauses its flow above the limit and resumes it at half of that", async () => {
    const { stream, flow } = bounded();
    for (let value = 0; value < 3; value++) stream.push(number(value));
    expect(flow.paused).toBe(false);
    stream.push(number(3));
    expect(flow.paused).toBe(true);
    await take(stream, 2);
    expect(flow.paused).toBe(true);
    await take(stream, 1);
    expect(flow.paused).toBe(false);
  });

  it("pauses a new flow while the queue is full", async () => {
    const { stream } = bounded();
    for (let value = 0; value < 4; value++) stream.push(number(value));
    const next = { pause: vi.fn(), resume: vi.fn() };
    stream.flow = next;
    expect(next.pause).toHaveBeenCalledOnce();
    await take(stream, 4);
    expect(next.resume).toHaveBeenCalledOnce();
  });

  it("yields all queued events as one batch", async () => {
    const stream = new EventStream<Event>();
    const batches = stream.batches();
    stream.push(number(1));
    stream.push(number(2));
    expect((await batches.next()).value).toHaveLength(2);
    const waiting = batches.next();
    stream.push(number(3));
    expect((await waiting).value).toEqual([number(3)]);
  });

  it("throws its error after the queued events, and drops later ones", async () => {
    const stream = new EventStream<Event>();
    stream.push(number(1));
    stream.end(new Error("gone"));
    stream.push(number(2));
    stream.end(null);
    expect(await take(stream, 1)).toEqual([1]);
    await expect(take(stream, 1)).rejects.toThrow("gone");
  });

  it("throws the signal's reason, and loses no event to an aborted iteration", async () => {
    const stream = new EventStream<Event>();
    const abort = new AbortController();
    const waiting = stream.events({ signal: abort.signal }).next();
    abort.abort(new Error("enough"));
    await expect(waiting).rejects.toThrow("enough");
    stream.push(number(1));
    await expect(stream.events({ signal: abort.signal }).next()).rejects.toThrow("enough");
    expect(await take(stream, 1)).toEqual([1]);
  });
});

describe("an event stream with more than one iteration", () => {
  it("rejects a second waiting iteration, and the first loses nothing", async () => {
    const stream = new EventStream<Event>();
    const waiting = stream.events().next();
    await expect(stream.events().next()).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
    await expect(stream.batches().next()).rejects.toMatchObject({ code: "CS_ERR_BUSY" });
    stream.push(number(1));
    stream.push(number(2));
    expect(await waiting).toEqual({ done: false, value: number(1) });
    expect(await take(stream, 1)).toEqual([2]);
  });

  it("lets one start in the same turn in which another is aborted", async () => {
    const stream = new EventStream<Event>();
    const abort = new AbortController();
    const aborted = stream.events({ signal: abort.signal }).next();
    abort.abort(new Error("enough"));
    const next = stream.events().next();
    await expect(aborted).rejects.toThrow("enough");
    stream.push(number(1));
    expect(await next).toEqual({ done: false, value: number(1) });
  });

  it("gives each queued event to exactly one of two iterations", async () => {
    const stream = new EventStream<Event>();
    const first = stream.events();
    const second = stream.events();
    const waiting = first.next();
    stream.push(number(1));
    const other = second.next();
    stream.push(number(2));
    const values = (await Promise.all([waiting, other])).map(({ value }) => value);
    expect(values).toEqual(expect.arrayContaining([number(1), number(2)]));
  });
});

describe("an event stream with listeners", () => {
  it("calls the listeners of the event's type synchronously, in registration order", () => {
    const stream = new EventStream<Event>();
    const seen: string[] = [];
    stream.on("number", (event) => seen.push(`first ${event.value}`));
    stream.on("number", (event) => seen.push(`second ${event.value}`));
    stream.on("end", (event) => seen.push(event.why));
    stream.push(number(1));
    stream.push({ type: "end", why: "over" });
    expect(seen).toEqual(["first 1", "second 1", "over"]);
  });

  it("replays queued events to listeners added together, before newer events", async () => {
    const stream = new EventStream<Event>();
    stream.push(number(1));
    stream.push({ type: "end", why: "early" });
    const seen: unknown[] = [];
    stream.on("number", (event) => seen.push(event.value));
    stream.on("end", (event) => seen.push(event.why));
    stream.push(number(2));
    await Promise.resolve();
    stream.push(number(3));
    expect(seen).toEqual([1, "early", 2, 3]);
  });

  it("queues nothing when no iteration was started, so the limit is never reached", async () => {
    const { stream, flow } = bounded();
    let count = 0;
    stream.on("number", () => count++);
    await Promise.resolve();
    for (let value = 0; value < 100; value++) stream.push(number(value));
    expect(count).toBe(100);
    expect(flow.paused).toBe(false);
  });

  it("delivers events both to listeners and to an earlier iteration", async () => {
    const stream = new EventStream<Event>();
    const iterating = take(stream, 2);
    const seen: number[] = [];
    stream.on("number", (event) => seen.push(event.value));
    stream.push(number(1));
    stream.push(number(2));
    expect(await iterating).toEqual([1, 2]);
    expect(seen).toEqual([1, 2]);
  });

  it("queues events again after the last listener is removed, by its function or its signal", async () => {
    const stream = new EventStream<Event>();
    const abort = new AbortController();
    const seen: string[] = [];
    const off = stream.on("number", (event) => seen.push(`first ${event.value}`));
    stream.on("number", (event) => seen.push(`second ${event.value}`), { signal: abort.signal });
    stream.push(number(1));
    off();
    stream.push(number(2));
    abort.abort();
    stream.push(number(3));
    stream.on("number", (event) => seen.push(`third ${event.value}`), { signal: abort.signal });
    expect(seen).toEqual(["first 1", "second 1", "second 2"]);
    expect(await take(stream, 1)).toEqual([3]);
  });

  it("continues when a listener throws, and the exception surfaces as uncaught", async () => {
    const stream = new EventStream<Event>();
    const seen: number[] = [];
    const uncaught = new Promise<Error>((resolve) => {
      const others = process.listeners("uncaughtException");
      process.removeAllListeners("uncaughtException");
      process.once("uncaughtException", (error) => {
        for (const other of others) process.on("uncaughtException", other);
        resolve(error);
      });
    });
    stream.on("number", () => {
      throw new Error("the program's own");
    });
    stream.on("number", (event) => seen.push(event.value));
    stream.push(number(1));
    expect((await uncaught).message).toBe("the program's own");
    expect(seen).toEqual([1]);
  });

  it("drops queued events a second after an iteration was left, and fails the next iteration", async () => {
    vi.useFakeTimers();
    try {
      const { stream, flow } = bounded();
      stream.push(number(0));
      expect(await take(stream, 1)).toEqual([0]);
      let heard = 0;
      stream.on("number", () => heard++);
      for (let value = 1; value <= 4; value++) stream.push(number(value));
      vi.advanceTimersByTime(999);
      expect(flow.paused).toBe(true);
      expect(await take(stream, 4)).toEqual([1, 2, 3, 4]);
      for (let value = 5; value <= 8; value++) stream.push(number(value));
      vi.advanceTimersByTime(1000);
      expect(flow.paused).toBe(false);
      for (let value = 9; value <= 30; value++) stream.push(number(value));
      expect(heard).toBe(30);
      expect(flow.paused).toBe(false);
      await expect(take(stream, 1)).rejects.toMatchObject({ code: "CS_ERR_NO_SPACE" });
      stream.push(number(31));
      expect(await take(stream, 1)).toEqual([31]);
    } finally {
      vi.useRealTimers();
    }
  });

  it("does not wait for an iteration that was left while its flow was paused", async () => {
    vi.useFakeTimers();
    try {
      const { stream, flow } = bounded();
      for (let value = 0; value < 9; value++) stream.push(number(value));
      await take(stream, 1);
      expect(flow.paused).toBe(true);
      stream.on("number", () => undefined);
      vi.advanceTimersByTime(1000);
      expect(flow.paused).toBe(false);
    } finally {
      vi.useRealTimers();
    }
  });

  it("keeps queued events when a listener is added with an aborted signal", async () => {
    const stream = new EventStream<Event>();
    stream.push(number(1));
    stream.on("number", () => undefined, { signal: AbortSignal.abort() });
    await Promise.resolve();
    expect(await take(stream, 1)).toEqual([1]);
  });

  it("pauses its flow during an iteration, with or without listeners", async () => {
    const { stream, flow } = bounded();
    const iteration = stream.events();
    stream.push(number(1));
    await iteration.next();
    stream.on("number", () => undefined);
    for (let value = 2; value <= 5; value++) stream.push(number(value));
    expect(flow.paused).toBe(true);
    await iteration.return();
  });
});

describe("the error that ends a stream", () => {
  const error = new Error("lost");

  it("reaches its listener once, after the queued events, even if the listeners come late", async () => {
    const stream = new EventStream<Event>();
    const seen: unknown[] = [];
    stream.push(number(1));
    stream.end(error);
    for (const type of ["error", "number"] as const) stream.on(type, (event) => seen.push(event));
    await nextTurn();
    expect(seen).toEqual([number(1), error]);
  });

  it("is thrown if only other listeners remain after a loop", async () => {
    const stream = new EventStream<Event>();
    stream.push(number(1));
    await take(stream, 1);
    stream.on("number", () => undefined);
    stream.end(error);
    expect(await nextUncaught()).toBe(error);
  });

  it("is not thrown again after a loop has thrown it", async () => {
    const stream = new EventStream<Event>();
    stream.on("number", () => undefined);
    const taking = take(stream, 1);
    stream.end(error);
    await expect(taking).rejects.toBe(error);
    expect(() => stream.reportError()).not.toThrow();
  });

  it("can have a listener that takes no events from a later loop", async () => {
    const stream = new EventStream<Event>();
    stream.on("error", () => undefined);
    stream.push(number(1));
    stream.end(null);
    expect(await take(stream, 1)).toEqual([1]);
  });
});

it.each([false, true])(
  "a loop over a backlog lets the event loop turn, unless drainsWhenFull is set: %s",
  async (drainsWhenFull) => {
    const stream = new EventStream<Event>({ maxBytes: 0, drainsWhenFull });
    for (let i = 0; i < 100; i++) stream.push(number(i));
    const events = stream.events();
    const most = await mostStepsInOneTurn(() => events.next());
    expect(most < 15).toBe(!drainsWhenFull);
  },
);

it("a slow loop does not hold the reader of another stream to its own pace", async () => {
  const slow = new EventStream<Event>();
  const quick = new EventStream<Event>();
  for (let i = 0; i < 200; i++) for (const stream of [slow, quick]) stream.push(number(i));
  const events = slow.events();
  const slowLoop = mostStepsInOneTurn(() => events.next());
  expect(await Promise.race([take(quick, 200), slowLoop])).toHaveLength(200);
  await slowLoop;
});
