import { expect, it } from "vitest";
import { SignalForwarder } from "./forward-signals.ts";

it("forwards termination signals by their numbers", () => {
  const forwarded: number[] = [];
  const forwarder = new SignalForwarder((signal) => forwarded.push(signal));
  for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"] as const) process.emit(signal, signal);
  forwarder.stop();
  expect(forwarded).toEqual([1, 2, 15]);
});

it("removes its handlers when it is stopped", () => {
  const before = process.listenerCount("SIGHUP");
  new SignalForwarder(() => undefined).stop();
  expect(process.listenerCount("SIGHUP")).toBe(before);
});
