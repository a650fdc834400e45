import { expect, it } from "vitest";
import { SignalForwarder } from "./forward-signals.ts";

it("forwards termination signals, and removes its handlers on stop", () => {
  const before = process.listenerCount("SIGHUP");
  const forwarded: number[] = [];
  const forwarder = new SignalForwarder((signal) => forwarded.push(signal));
  for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"] as const) process.emit(signal, signal);
  expect(forwarded).toEqual([1, 2, 15]);
  forwarder.stop();
  expect(process.listenerCount("SIGHUP")).toBe(before);
});
