import { expect, it } from "vitest";
import { Departure } from "./departure.ts";

function setUp() {
  const state = { exitFlushes: 0, write: Promise.withResolvers<void>() };
  const outbox = { flushed: () => state.write.promise, flushAtExit: () => void state.exitFlushes++ };
  return { state, departure: new Departure(outbox) };
}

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
  const wait = departure.wait(new AbortController().signal);
  state.write.reject(new Error("lost"));
  await expect(wait).rejects.toThrow("lost");
});
