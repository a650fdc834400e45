import { slowdownAt } from "@corosync/lab-process";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { deserialize, serialize } from "../values/state-slices.ts";
import {
  cancelTimer,
  emptyTimerQueue,
  firstTimer,
  parkTimer,
  type StoredTimers,
  setTimer,
  type Timer,
  type TimerQueue,
  timerQueueOf,
  unparkTimers,
} from "./timer-queue.ts";
import { plainCopyOf } from "./transaction/copy.ts";

const key = fc.integer({ min: 0, max: 24 }).map((number) => `key ${number}`);
const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ type: fc.constant("set"), key, atMs: fc.nat(12) }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constant("cancel"), key }) },
  {
    weight: 4,
    arbitrary: fc.record({ type: fc.constantFrom("fire", "park", "unpark", "transfer", "copy") }),
  },
);

const sorted = (timers: Iterable<Timer>) =>
  [...timers].sort((a, b) => a.atMs - b.atMs || (a.key < b.key ? -1 : 1));

function transferred(timers: TimerQueue): TimerQueue {
  return timerQueueOf(deserialize(serialize({ byKey: timers.byKey })) as StoredTimers);
}

function drain(queue: TimerQueue): Timer[] {
  const timers: Timer[] = [];
  for (let first = firstTimer(queue, 0); first !== undefined; first = firstTimer(queue, 0)) {
    timers.push(first);
    cancelTimer(queue, first.key);
  }
  return timers;
}

it("behaves as a sorted list, and holds at most twice as many timers as are pending", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 150 }), (steps) => {
      let queue = emptyTimerQueue();
      const pending = new Map<string, Timer>();
      const parked = new Set<Timer>();
      const expectedFirst = () => sorted(pending.values()).find((timer) => !parked.has(timer));
      for (const [index, each] of steps.entries()) {
        const first = expectedFirst();
        if (each.type === "set") {
          const timer = { key: each.key, atMs: each.atMs, text: `run ${index}`, caller: "caller" };
          setTimer(queue, timer);
          pending.set(timer.key, timer);
        } else if (each.type === "cancel")
          expect(cancelTimer(queue, each.key)).toBe(pending.delete(each.key));
        else if (each.type === "transfer") {
          queue = transferred(queue);
          parked.clear();
        } else if (each.type === "copy") queue = plainCopyOf(queue);
        else if (each.type === "unpark") {
          unparkTimers(queue);
          parked.clear();
        } else if (first !== undefined && each.type === "park") {
          parkTimer(queue, first);
          parked.add(first);
        } else if (first !== undefined) expect(cancelTimer(queue, first.key)).toBe(pending.delete(first.key));
        expect(firstTimer(queue, 0)?.text).toBe(expectedFirst()?.text);
        if (each.type === "set" || each.type === "cancel")
          expect(queue.heap.length).toBeLessThanOrEqual(2 * pending.size);
      }
      unparkTimers(queue);
      expect(drain(queue)).toEqual(sorted(pending.values()));
    }),
  );
});

it("keeps many timers through a state transfer of several slices", () => {
  const queue = emptyTimerQueue();
  for (let index = 0; index < 6000; index++)
    setTimer(queue, {
      key: `${index % 5000}`,
      atMs: (index * 7919) % 1000,
      text: "x".repeat(500),
      caller: "",
    });
  expect(serialize(queue.byKey).split("\n").length).toBeGreaterThan(1);
  const keysOf = (timers: Timer[]) => timers.map(({ key }) => key).join();
  expect(keysOf(drain(transferred(queue)))).toBe(keysOf(sorted(queue.byKey.values())));
});

it("converts the sorted list of an older snapshot", () => {
  const inOrder = [10, 20, 30].map((atMs) => ({ key: `${atMs}`, atMs, text: "run ", caller: "" }));
  const old = { byKey: new Map(inOrder.map((timer) => [timer.key, timer])), inOrder };
  const queue = timerQueueOf(old as never);
  setTimer(queue, { ...inOrder[0]!, atMs: 25 });
  expect(drain(queue).map(({ atMs }) => atMs)).toEqual([20, 25, 30]);
});

it("sets and runs timers about as fast with 50,000 others as with none", () => {
  const timer = (key: string, atMs: number) => ({ key, atMs, text: "run ", caller: "1.7.1" });
  const slowdown = slowdownAt(50_000, (size) => {
    const queue = emptyTimerQueue();
    for (let n = 0; n < size; n++) setTimer(queue, timer(`later ${n}`, 1_000_000 + n));
    return () => {
      for (let n = 0; n < 500; n++) setTimer(queue, timer(`soon ${n}`, n));
      for (let n = 0; n < 500; n++) cancelTimer(queue, firstTimer(queue, 0)!.key);
    };
  });
  expect(slowdown).toBeLessThan(15);
});
