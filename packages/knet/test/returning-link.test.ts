import { describe, expect, it } from "vitest";
import { FrameType } from "../src/frame.ts";
import { type VirtualLink, VirtualLinks } from "./virtual-links.ts";

/** How long a link that was cut takes to come up in this condition. Without `measuresLinks` it behaves as in C. */
function returnMs(measuresLinks: boolean, condition: Partial<VirtualLink>): number {
  const network = new VirtualLinks(2, 1, { measuresLinks });
  network.run(5000);
  network.links[0]!.cut = true;
  network.run(5000);
  Object.assign(network.links[0]!, { cut: false }, condition);
  for (let ms = 0; ms < 30_000; ms += 10) {
    if (network.host(1).reachable.has(2)) return ms;
    network.run(10);
  }
  return Number.POSITIVE_INFINITY;
}

describe("a link that has failed (spec knet 5.7)", () => {
  it.each([1, 100])("returns within three ping intervals with a round trip of %i ms", (rttMs) => {
    expect(returnMs(true, { delayMs: rttMs / 2 })).toBeLessThan(3 * 750);
  });

  it("returns although its round trip is longer than the ping interval", () => {
    expect(returnMs(true, { delayMs: 500 })).toBeLessThan(5000);
  });

  it("stays down while it loses every fourth ping, unlike in C", () => {
    let pings = 0;
    const loses = (frame: Uint8Array) => frame[1] === FrameType.Ping && frame[3] === 1 && ++pings % 4 === 0;
    expect(returnMs(true, { loses })).toBe(Number.POSITIVE_INFINITY);
    expect(returnMs(false, { loses })).toBeLessThan(5000);
  });
});

describe("a link with a long ping interval", () => {
  const times = {
    priority: 1,
    pingIntervalMs: 7500,
    downPingIntervalMs: 1000,
    pongTimeoutMs: 15_000,
    pongCount: 2,
    latencySamples: 8,
  };

  /** Lets the link work for `upMs`, cuts it until it is down, and returns how long it then takes to come up. */
  function outage(network: VirtualLinks, upMs: number): number {
    network.run(upMs);
    network.links[0]!.cut = true;
    network.run(20_000);
    network.links[0]!.cut = false;
    return network.until(() => network.host(1).reachable.has(2));
  }

  it("returns within 3 s, except while it flaps", () => {
    const network = new VirtualLinks(2, 1, { links: [times] });
    expect(outage(network, 5000)).toBeLessThan(3100);
    expect(outage(network, 5000)).toBeGreaterThan(14_000);
    expect(outage(network, 25_000)).toBeLessThan(3100);
  });
});
