import { expect, it } from "vitest";
import { idleHost } from "../../test/idle-host.ts";
import { DiskQueue } from "./disk-queue.ts";

const MIB = 2 ** 20;
const FULL = new Error("the disk is full");

function setUp() {
  const { node, host } = idleHost();
  const causes: string[] = [];
  const started: string[] = [];
  const running: ((error: Error | null) => void)[] = [];
  const queue = new DiskQueue(host, (cause) => causes.push(cause));
  /** Adds and starts operations, which run until `finish` is called. */
  const run = (...names: string[]) => {
    for (const name of names)
      queue.add((done) => {
        started.push(name);
        running.push(done);
      });
    queue.start();
  };
  const finish = (error: Error | null = null) => running.shift()!(error);
  return { node, queue, causes, started, run, finish };
}

it("runs one operation at a time, in order", () => {
  const { node, started, run, finish } = setUp();
  run("a", "b");
  run("c");
  expect(started).toEqual(["a"]);
  finish();
  expect(started).toEqual(["a", "b"]);
  finish();
  finish();
  expect([started, node.timers]).toEqual([["a", "b", "c"], []]);
});

it("waits for start, and then runs any number of operations that finish at once", () => {
  const { queue } = setUp();
  let count = 0;
  for (let index = 0; index < 10_000; index++)
    queue.add((done) => {
      count++;
      done(null);
    });
  expect(count).toBe(0);
  queue.start();
  expect(count).toBe(10_000);
});

it("repeats a failed operation with growing delays, before any later operation", () => {
  const { node, started, run, finish } = setUp();
  run("a", "b");
  for (const delayMs of [250, 500]) {
    started.length = 0;
    finish(FULL);
    run("c");
    node.pass(delayMs - 1);
    expect(started).toEqual([]);
    node.pass(1);
    expect(started).toEqual(["a"]);
  }
  finish();
  expect(started).toEqual(["a", "b"]);
});

it("reports a failure once, and is blocked until it is empty", () => {
  const { node, queue, causes, run, finish } = setUp();
  run("a", "b");
  for (let count = 0; count < 2; count++) {
    finish(FULL);
    node.pass(500);
  }
  finish();
  expect([causes, queue.isBlocked]).toEqual([[FULL.message], true]);
  finish();
  expect(queue.isBlocked).toBe(false);
  run("c");
  finish(FULL);
  expect(causes).toHaveLength(2);
});

it("reports an operation that makes no progress for 15 s, and does not repeat it", () => {
  const { node, queue, causes, started, run, finish } = setUp();
  run("a", "b");
  for (const progress of [finish, () => queue.progressed()]) {
    node.pass(14_999);
    progress();
  }
  node.pass(14_999);
  expect(causes).toEqual([]);
  node.pass(1);
  expect([causes, queue.isBlocked]).toEqual([["the disk has not answered for 15 s"], true]);
  node.pass(600_000);
  finish();
  expect([started, queue.isBlocked]).toEqual([["a", "b"], false]);
});

it("reports more than 64 MiB that are waiting", () => {
  const { queue, causes, run } = setUp();
  for (const bytes of [64 * MIB, -MIB, MIB]) queue.addBytes(bytes);
  run("a");
  expect(causes).toEqual([]);
  queue.addBytes(1);
  queue.start();
  expect(causes).toEqual(["more than 64 MiB of commands are waiting for the disk"]);
});

it.each(["running", "waiting to be repeated"])(
  "does nothing after close, if an operation was %s",
  (state) => {
    const { node, queue, causes, started, run, finish } = setUp();
    run("a", "b");
    if (state !== "running") finish(FULL);
    causes.length = 0;
    queue.close();
    expect(node.timers).toEqual([]);
    if (state === "running") finish(FULL);
    run("c");
    expect([started, causes, node.timers]).toEqual([["a"], [], []]);
  },
);
