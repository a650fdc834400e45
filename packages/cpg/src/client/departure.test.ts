import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Departure } from "./departure.ts";

function setUp(canFlushAtExit = true) {
  const state = { nowMs: 1000, exitFlushes: 0, write: Promise.withResolvers<void>() };
  const outbox = {
    flushed: () => state.write.promise,
    flushAtExit: () => void state.exitFlushes++,
    canFlushAtExit,
  };
  return { state, departure: new Departure(outbox, () => state.nowMs) };
}

it("makes every call wait while calls are at least 1 ms apart", async () => {
  const gaps = fc.array(fc.integer({ min: 1, max: 3 }), { minLength: 300, maxLength: 400 });
  await fc.assert(
    fc.property(gaps, (gapsMs) => {
      const { state, departure } = setUp();
      return gapsMs.every((gapMs) => {
        state.nowMs += gapMs;
        return departure.wait(undefined) !== null;
      });
    }),
    { numRuns: 10 },
  );
});

it("leaves the calls after the first 100 of a tight loop to the exit, however slowly the daemon reads", async () => {
  const { state, departure } = setUp();
  state.write.resolve();
  let waits = 0;
  for (let call = 0; call < 300; call++) {
    const wait = departure.wait(undefined);
    if (wait === null) continue;
    waits++;
    state.nowMs += 50;
    await wait;
  }
  expect([waits, state.exitFlushes]).toEqual([100, 200]);
});

it("makes every call of a tight loop wait if an exit could not send its message", () => {
  const { departure } = setUp(false);
  expect(Array.from({ length: 300 }, () => departure.wait(undefined))).not.toContain(null);
});

it("ends a burst after a pause of 101 ms, but not after a short one", () => {
  const { state, departure } = setUp();
  for (let call = 0; call < 10_000; call++) void departure.wait(undefined);
  state.nowMs += 20;
  expect(departure.wait(undefined)).toBeNull();
  state.nowMs += 101;
  expect(departure.wait(undefined)).not.toBeNull();
});

it("resolves an aborted wait, and holds further calls back until the message has left", async () => {
  const { state, departure } = setUp();
  const abort = new AbortController();
  const wait = departure.wait(abort.signal);
  expect(departure.overdue).toBeNull();
  abort.abort();
  await wait;
  expect(state.exitFlushes).toBe(1);
  expect(departure.overdue).not.toBeNull();
  state.write.resolve();
  await departure.overdue;
  expect(departure.overdue).toBeNull();
});

it("rejects the wait if the connection ends first", async () => {
  const { state, departure } = setUp();
  const wait = departure.wait(undefined);
  state.write.reject(new Error("lost"));
  await expect(wait).rejects.toThrow("lost");
});
