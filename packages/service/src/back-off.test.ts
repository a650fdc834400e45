import { expect, it } from "vitest";
import { idleHost } from "../test/idle-host.ts";
import { BackOff } from "./back-off.ts";

function setUp() {
  const { node, host } = idleHost();
  node.pass(100_000);
  const backOff = new BackOff(host);
  const nextDelays = () => {
    backOff.retry(() => undefined);
    return node.timers.map(({ ms }) => ms);
  };
  return { node, backOff, nextDelays };
}

it("each attempt replaces the last one, and waits twice as long, up to two minutes", () => {
  const { nextDelays } = setUp();
  const delaysMs = Array.from({ length: 11 }, nextDelays);
  expect([delaysMs.slice(0, 3), delaysMs.at(-1)]).toEqual([[[250], [500], [1000]], [120_000]]);
});

it.each([
  [59_999, 500],
  [60_000, 250],
])("after %i ms of serving, the next delay is %i ms", (servedMs, delayMs) => {
  const { node, backOff, nextDelays } = setUp();
  nextDelays();
  backOff.served();
  node.pass(servedMs);
  backOff.served();
  expect([nextDelays(), nextDelays()]).toEqual([[delayMs], [2 * delayMs]]);
});

it("after a reset, the next delay is the shortest one", () => {
  const { backOff, nextDelays } = setUp();
  const first = nextDelays();
  backOff.reset();
  expect(nextDelays()).toEqual(first);
});
