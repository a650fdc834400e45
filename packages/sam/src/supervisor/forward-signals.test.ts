import { constants } from "node:os";
import { expect, it } from "vitest";
import { SignalForwarder } from "./forward-signals.ts";

it("forwards termination signals by their numbers", () => {
  const forwarded: number[] = [];
  const forwarder = new SignalForwarder((signal) => forwarded.push(signal));
  for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"] as const) process.emit(signal, signal);
  forwarder.stop();
  const { SIGHUP, SIGINT, SIGTERM } = constants.signals;
  expect(forwarded).toEqual([SIGHUP, SIGINT, SIGTERM]);
});

it("removes its handlers when it is stopped", () => {
  const before = process.listenerCount("SIGHUP");
  new SignalForwarder(() => undefined).stop();
  expect(process.listenerCount("SIGHUP")).toBe(before);
});
