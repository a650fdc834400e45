import { AsyncLocalStorage } from "node:async_hooks";
import type koffi from "koffi";
import { afterAll, expect, it, vi } from "vitest";

/** A fake of libuv's polling, with the events that were requested and the callback. */
const poll = { starts: [] as unknown[], call: (_status: number): void => undefined };
vi.resetModules();
vi.doMock("../src/loaded-koffi.ts", () => ({
  koffi: {
    node: {
      poll: (_descriptor: number, _events: unknown, callback: (status: number) => void) => {
        poll.call = callback;
        return { start: (events: unknown) => poll.starts.push(events), close: () => undefined };
      },
    },
  },
}));
const { datagramCalls } = await import("../src/datagrams/datagram-calls.ts");
afterAll(() => {
  vi.doUnmock("../src/loaded-koffi.ts");
  vi.resetModules();
});

it("resumes polling a socket after libuv stops on an error", () => {
  const library = { func: () => () => 0 } as unknown as ReturnType<typeof koffi.load>;
  const ready = vi.fn();
  const watch = datagramCalls(library).watch(7, ready);
  poll.call(0);
  expect([ready.mock.calls.length, poll.starts]).toEqual([1, []]);
  poll.call(-9);
  expect([ready.mock.calls.length, poll.starts]).toEqual([2, [{ readable: true, writable: false }]]);
  watch.writable(true);
  poll.call(-9);
  expect(poll.starts.slice(1)).toEqual([
    { readable: true, writable: true },
    { readable: true, writable: true },
  ]);
});

it("calls back in the asynchronous context in which the socket was opened", () => {
  const library = { func: () => () => 0 } as unknown as ReturnType<typeof koffi.load>;
  const storage = new AsyncLocalStorage<string>();
  const ready = vi.fn(() => storage.getStore());
  storage.run("opener", () => datagramCalls(library).watch(7, ready));
  poll.call(0);
  expect(ready).toHaveReturnedWith("opener");
});
