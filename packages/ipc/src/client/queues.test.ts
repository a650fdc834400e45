import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { ByteSpan } from "@corosync/codec";
import { expect, it } from "vitest";
import { HeldEvents } from "./queues.ts";

function eventNumbered(number: number): ByteSpan {
  const event = new ByteSpan(new Uint8Array(Uint32Array.BYTES_PER_ELEMENT));
  event.setU32(0, number);
  return event;
}

async function collectGarbage(): Promise<void> {
  // The target of a new WeakRef stays alive until the end of the task.
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
}

it("frees an event that was taken while later ones are still held", { tags: "slow" }, async () => {
  const held = new HeldEvents(1024);
  held.keep(eventNumbered(1));
  held.keep(eventNumbered(2));
  const taken = new WeakRef(held.take()!.bytes);
  await collectGarbage();
  expect(taken.deref()).toBeUndefined();
  expect(held.take()?.u32(0)).toBe(2);
});

it("keeps the order of many events that pass without the queue ever being empty", () => {
  const held = new HeldEvents(1024);
  const numbers = Array.from({ length: 10_000 }, (_, number) => number);
  held.keep(eventNumbered(0));
  const taken = numbers.map((number) => {
    held.keep(eventNumbered(number + 1));
    return held.take()?.u32(0);
  });
  expect(taken).toEqual(numbers);
});
