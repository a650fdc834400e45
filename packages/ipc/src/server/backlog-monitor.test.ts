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
      disconnect: (reason) => {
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

describe("the limit on output queued for all clients", () => {
  it("disconnects clients that do not read, longest queue first, until the limit is met", () => {
    const { given, pass, timers } = watched(300, 500, 400);
    expect(given).toEqual([]);
    pass();
    expect(given).toEqual([
      "1: it does not read: 500 bytes are queued for it, and more than 1000 for all clients",
    ]);
    expect(timers).toEqual([]);
  });

  it("spares reading clients up to twice the limit, and checks again", () => {
    const { readers, given, pass } = watched(1990, 10, 0);
    readers[0]!.reads = true;
    pass();
    expect(given).toEqual([
      "1: it does not read: 10 bytes are queued for it, and more than 1000 for all clients",
    ]);
    readers[0]!.reads = true;
    pass();
    expect(given).toHaveLength(1);
    pass();
    expect(given).toHaveLength(2);
  });

  it("ignores reads from before the limit was exceeded", () => {
    const { readers, watch, given, pass } = watched(100);
    readers[0]!.reads = true;
    readers[0]!.pendingBytes = 2000;
    watch.backlog.bytes = 2000;
    watch.check();
    pass();
    expect(given).toHaveLength(1);
  });

  it("disconnects even reading clients, longest queue first, above twice the limit", () => {
    const { readers, watch, given } = watched(0, 0, 0, 0);
    for (const [index, bytes] of [600, 900, 10, 800].entries()) {
      readers[index]!.reads = true;
      readers[index]!.pendingBytes = bytes;
      watch.backlog.bytes += bytes;
    }
    watch.check();
    expect(given).toEqual([
      "1: it reads too slowly: 900 bytes are queued for it, and more than 2000 for all clients",
    ]);
    watch.check();
    expect(given).toHaveLength(1);
  });

  it("sets no timer below the limit, and one at a time above it", () => {
    const { watch, timers } = watched(1000);
    expect(timers).toEqual([]);
    watch.backlog.bytes = 1001;
    for (let i = 0; i < 10; i++) watch.check();
    expect(timers).toHaveLength(1);
  });
});
