import { describe, expect, it } from "vitest";
import { CongestionWindow } from "./congestion-window.ts";

const TIMEOUT_MS = 800;
const PACKET_BYTES = 65_536;
const VISIT_PACKETS_MAX = 17;

interface Visits {
  readonly packetMs: number;
  readonly count: number;
  readonly nowMs?: number;
  readonly startsSlowly?: boolean;
}

/** Returns the packets of each visit on a path with a rotation of 100 ms, plus `packetMs` for each packet. */
function visits(
  window: CongestionWindow,
  { packetMs, count, nowMs = 0, startsSlowly = true }: Visits,
): number[] {
  return Array.from({ length: count }, () => {
    const packets = Math.min(VISIT_PACKETS_MAX, window.open(startsSlowly, TIMEOUT_MS, nowMs) / PACKET_BYTES);
    window.sent(packets * PACKET_BYTES, nowMs);
    window.returned(100 + packets * packetMs, true, TIMEOUT_MS, nowMs);
    return packets;
  });
}

function idleWindow(): CongestionWindow {
  const window = new CongestionWindow();
  window.returned(100, true, TIMEOUT_MS, 0);
  return window;
}

describe("the congestion window (spec totem 10.8)", () => {
  it("limits nothing without a failure timeout, until a rotation takes long", () => {
    const onFastLine = visits(idleWindow(), { packetMs: 0.5, count: 2, startsSlowly: false });
    expect(onFastLine).toEqual([17, 17]);
    const onSlowLine = visits(idleWindow(), { packetMs: 40, count: 4, startsSlowly: false });
    expect(onSlowLine).toEqual([17, 8.5, 4.25, 4.25]);
  });

  it.each([
    { eachBytes: 8192, cause: "the path", windowBytes: PACKET_BYTES },
    { eachBytes: 8193, cause: "load", windowBytes: 4096 },
  ])(
    "blames a slow rotation on $cause after $eachBytes bytes for each member",
    ({ eachBytes, windowBytes }) => {
      const window = idleWindow();
      // What arrived before this visit does not count.
      window.received(PACKET_BYTES, 4);
      window.open(true, TIMEOUT_MS, 0);
      for (let i = 0; i < 4; i++) window.received(eachBytes, 4);
      window.returned(400, true, TIMEOUT_MS, 0);
      expect(window.open(true, TIMEOUT_MS, 0)).toBe(windowBytes);
    },
  );

  it("shrinks to parts of a packet, but not below 4 KiB", () => {
    const packets = visits(idleWindow(), { packetMs: 1e6, count: 6 });
    const sizesKiB = packets.map((count) => (count * PACKET_BYTES) / 1024);
    expect(sizesKiB).toEqual([64, 32, 16, 8, 4, 4]);
  });

  it("is halved even if the last packet has exceeded it", () => {
    const window = idleWindow();
    const bytes = window.open(true, TIMEOUT_MS, 0);
    window.sent(bytes + PACKET_BYTES - 1, 0);
    window.returned(400, true, TIMEOUT_MS, 0);
    expect(window.open(true, TIMEOUT_MS, 0)).toBe(bytes / 2);
  });

  it("opens fully on a fast line, however long it is", () => {
    const window = idleWindow();
    expect(visits(window, { packetMs: 0.5, count: 7 })).toEqual([1, 2, 4, 8, 16, 17, 17]);
  });

  it("keeps the queue of a slow line below a quarter of the failure timeout", () => {
    const window = idleWindow();
    expect(visits(window, { packetMs: 40, count: 5 })).toEqual([1, 2, 4, 4, 4]);
  });

  it("opens again when the path has become much longer", () => {
    const window = idleWindow();
    const sizes = Array.from({ length: 12 }, () => {
      const bytes = window.open(true, TIMEOUT_MS, 0);
      window.sent(bytes, 0);
      window.returned(380, true, TIMEOUT_MS, 0);
      return bytes / 1024;
    });
    expect(sizes).toEqual([64, 32, 16, 8, 4, 8, 16, 32, 64, 128, 256, 512]);
  });

  it("does not take the wait for a held token for the time of a rotation", () => {
    const window = idleWindow();
    window.returned(1, false, TIMEOUT_MS, 0);
    expect(visits(window, { packetMs: 0.5, count: 4 })).toEqual([1, 2, 4, 8]);
  });

  it("takes a long wait for a held token for a delay that others cause", () => {
    const window = idleWindow();
    window.returned(350, false, TIMEOUT_MS, 0);
    expect(visits(window, { packetMs: 250, count: 2 })).toEqual([1, 2]);
  });

  it("shrinks when the line becomes slower", () => {
    const window = idleWindow();
    visits(window, { packetMs: 0.5, count: 3 });
    expect(visits(window, { packetMs: 80, count: 4 })).toEqual([8, 4, 2, 2]);
  });

  it("starts again after a pause", () => {
    const window = idleWindow();
    visits(window, { packetMs: 0.5, count: 3 });
    expect(visits(window, { packetMs: 0.5, count: 1, nowMs: TIMEOUT_MS })).toEqual([1]);
  });
});
