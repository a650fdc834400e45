import { getEventListeners } from "node:events";
import { expect, it } from "vitest";
import { abortable, whenAborted } from "./abortable.ts";

it("adds one listener to a signal for all waiters, and removes it with the last", async () => {
  const { signal } = new AbortController();
  const listeners = () => getEventListeners(signal, "abort").length;
  for (let round = 0; round < 3; round++) {
    const resolves: ((value: number) => void)[] = [];
    const all = Array.from({ length: 20 }, () =>
      abortable(new Promise<number>((resolve) => resolves.push(resolve)), signal),
    );
    expect(listeners()).toBe(1);
    resolves.forEach((resolve, i) => {
      resolve(i);
    });
    expect((await Promise.all(all)).at(-1)).toBe(19);
    expect(listeners()).toBe(0);
  }
});

it("rejects all waiters with the signal's reason, and later ones immediately", async () => {
  const asked = new AbortController();
  const never = new Promise<never>(() => undefined);
  const waiting = [1, 2, 3].map(() => abortable(never, asked.signal));
  asked.abort("enough");
  waiting.push(abortable(never, asked.signal));
  expect(await Promise.allSettled(waiting)).toEqual(
    waiting.map(() => ({ status: "rejected", reason: "enough" })),
  );
});

it("does not call a removed callback", () => {
  const asked = new AbortController();
  const called: number[] = [];
  const [forget] = [1, 2].map((number) => whenAborted(asked.signal, () => called.push(number)));
  forget!();
  forget!();
  asked.abort();
  expect(called).toEqual([2]);
});
