import { expect, it } from "vitest";
import { RequestThrottle } from "./request-throttle.ts";

const LIMIT_BYTES = 100;

/** A throttle whose timer and turns the test controls. */
function throttled() {
  let timer: (() => void) | null = null;
  let released = 0;
  const loop = {
    now: () => 0,
    schedule: (task: () => void) => task(),
    setTimer: (_ms: number, task: () => void) => {
      timer = task;
      return () => {
        timer = null;
      };
    },
  };
  const throttle = new RequestThrottle(LIMIT_BYTES, loop, () => released++);
  const expire = () => {
    const task = timer;
    timer = null;
    task?.();
  };
  return { throttle, expire, hasTimer: () => timer !== null, releases: () => released };
}

it("delays requests while a reading client's queue exceeds the limit", () => {
  const { throttle, expire, releases } = throttled();
  expect(throttle.holdIfBacklogged(LIMIT_BYTES)).toBe(false);
  for (let i = 0; i < 3; i++) {
    expect(throttle.holdIfBacklogged(LIMIT_BYTES + 1)).toBe(true);
    throttle.outputRead();
    expect(releases()).toBe(i + 1);
    expect(throttle.holdIfBacklogged(LIMIT_BYTES + 1)).toBe(true);
    expire();
    expect(releases()).toBe(i + 1);
  }
  throttle.outputRead();
  expect(throttle.holdIfBacklogged(LIMIT_BYTES)).toBe(false);
});

it("stops delaying a client that has not read for a second, until it reads again", () => {
  const { throttle, expire, releases } = throttled();
  expect(throttle.holdIfBacklogged(LIMIT_BYTES + 1)).toBe(true);
  expire();
  expect(releases()).toBe(1);
  expect(throttle.holdIfBacklogged(LIMIT_BYTES + 50)).toBe(false);
  throttle.outputRead();
  expect(throttle.holdIfBacklogged(LIMIT_BYTES + 1)).toBe(true);
});

it("has no timer while nothing is delayed, or after the client disconnects", () => {
  const { throttle, hasTimer } = throttled();
  throttle.holdIfBacklogged(LIMIT_BYTES);
  expect(hasTimer()).toBe(false);
  throttle.holdIfBacklogged(LIMIT_BYTES + 1);
  expect(hasTimer()).toBe(true);
  throttle.end();
  expect(hasTimer()).toBe(false);
});
