import { describe, expect, it } from "vitest";
import { BacklogMonitor, type Reader } from "./backlog-monitor.ts";

const LIMIT_BYTES = 1000;

/** A watch over clients whose queue sizes and reading the test controls. */
function watched(...waiting: number[]) {
  const timers: (() => void)[] = [];
  const given: string[] = [];
  const readers = waiting.map((pendingBytes, index) => {
    const reader: Reader & { pendingBytes: number; reads: boolean } = {
      pendingBytes,
      reads: false,
      hasRead: () => {
        const { reads } = reader;
        reader.reads = false;
        return reads;
      },
      giveUp: (reason) => {
        given.push(`${index}: ${reason}`);
        watch.backlog.bytes -= reader.pendingBytes;
        reader.pendingBytes = 0;
      },
    };
    return reader;
  });
  const watch = new BacklogMonitor(LIMIT_BYTES, readers, {
    schedule: (turn) => turn(),
    setTimer: (_ms, expired) => {
      timers.push(expired);
      return () => undefined;
    },
  });
  watch.backlog.bytes = waiting.reduce((sum, bytes) => sum + bytes, 0);
  watch.check();
  return { watch, readers, given, timers, pass: () => timers.shift()?.() };
}

describe("the bound of what waits for all clients", () => {
  it("gives those up that take nothing, most waiting first, until it is kept", () => {
    const { given, pass, timers } = watched(300, 500, 400);
    expect(given).toEqual([]);
    pass();
    expect(given).toEqual(["1: it does not read: 500 of more than the 1000 bytes that may wait for all"]);
    expect(timers).toEqual([]);
  });

  it("spares who reads, up to twice as much, and looks again", () => {
    const { readers, given, pass } = watched(1990, 10, 0);
    readers[0]!.reads = true;
    pass();
    expect(given).toEqual(["1: it does not read: 10 of more than the 1000 bytes that may wait for all"]);
    readers[0]!.reads = true;
    pass();
    expect(given).toHaveLength(1);
    pass();
    expect(given).toHaveLength(2);
  });

  it("does not count what was read before the bound was exceeded", () => {
    const { readers, watch, given, pass } = watched(100);
    readers[0]!.reads = true;
    readers[0]!.pendingBytes = 2000;
    watch.backlog.bytes = 2000;
    watch.check();
    pass();
    expect(given).toHaveLength(1);
  });

  it("gives those up at once that most waits for, though they read, while twice as much waits", () => {
    const { readers, watch, given } = watched(0, 0, 0, 0);
    for (const [index, bytes] of [600, 900, 10, 800].entries()) {
      readers[index]!.reads = true;
      readers[index]!.pendingBytes = bytes;
      watch.backlog.bytes += bytes;
    }
    watch.check();
    expect(given).toEqual(["1: it reads too slowly: 900 of more than the 2000 bytes that may wait for all"]);
    watch.check();
    expect(given).toHaveLength(1);
  });

  it("sets no timer while it is kept, and one at a time when it is not", () => {
    const { watch, timers } = watched(1000);
    expect(timers).toEqual([]);
    watch.backlog.bytes = 1001;
    for (let i = 0; i < 10; i++) watch.check();
    expect(timers).toHaveLength(1);
  });
});
