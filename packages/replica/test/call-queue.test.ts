import { expect, it } from "vitest";
import { type Call, CallQueue } from "../src/api/call-queue.ts";
import { TestClock } from "./store/test-clock.ts";

const WRITE_BYTES = 64 * 1024;

/** A queue with 300 writes, and a store that applies the oldest of them at an interval. */
function busyQueue(maxWriteBytes = 4 * 2 ** 20) {
  const clock = new TestClock();
  const sent: number[] = [];
  const queue = new CallQueue(clock, (request) => "id" in request && sent.push(request.id));
  queue.maxWriteBytes = maxWriteBytes;
  const call: Call = {
    kind: "write",
    owner: {},
    bytes: WRITE_BYTES,
    request: (id) => ({ type: "propose", id, command: [], kind: "grows" }),
    errorFor: Error,
  };
  for (let i = 0; i < 300; i++) void queue.add(call, undefined, undefined);
  /** @returns the KiB that are sent and not applied afterwards */
  return (count: number, intervalMs: number) => {
    for (let i = 0; i < count; i++) {
      clock.advance(intervalMs);
      queue.answered(sent.shift()!, 1, null);
      queue.sendQueued();
    }
    return (sent.length * WRITE_BYTES) / 1024;
  };
}

it.each([
  { intervalMs: 50, windowKib: 256 },
  { intervalMs: 10, windowKib: 640 },
  { intervalMs: 0, windowKib: 2048 },
])("sends $windowKib KiB ahead if a write of 64 KiB takes $intervalMs ms", ({ intervalMs, windowKib }) => {
  expect(busyQueue()(100, intervalMs)).toBe(windowKib);
});

it("sends less ahead once the writes have become slow", () => {
  const apply = busyQueue();
  expect([apply(100, 0), apply(30, 500)]).toEqual([2048, 256]);
});

it("sends no more ahead than a small store takes in one write", () => {
  expect(busyQueue(128 * 1024)(100, 0)).toBe(128);
});
