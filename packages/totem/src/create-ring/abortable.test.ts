import { getEventListeners } from "node:events";
import { expect, it } from "vitest";
import { abortable, onAbort } from "./abortable.ts";

it("adds one listener per signal for any number of waiters, and removes it afterwards", async () => {
  const { signal } = new AbortController();
  const called: number[] = [];
  const forget = Array.from({ length: 20 }, (_, i) => onAbort(signal, () => called.push(i)));
  expect(getEventListeners(signal, "abort")).toHaveLength(1);
  for (const one of forget) one();
  expect(getEventListeners(signal, "abort")).toHaveLength(0);
  await abortable(Promise.resolve(), signal);
  expect(getEventListeners(signal, "abort")).toHaveLength(0);
  expect(called).toEqual([]);
});

it("rejects all pending waits", async () => {
  const abort = new AbortController();
  const never = new Promise(() => undefined);
  const waiting = [1, 2, 3].map(() => abortable(never, abort.signal));
  onAbort(abort.signal, () => expect.unreachable())();
  abort.abort(new Error("changed my mind"));
  for (const one of waiting) await expect(one).rejects.toThrow("changed my mind");
  await expect(abortable(never, abort.signal)).rejects.toThrow("changed my mind");
});
