import { describe, expect, it } from "vitest";
import type { LinkPolicy } from "../src/host.ts";
import { VirtualLinks } from "./virtual-links.ts";

const LOCAL_MS = 0.4;
const MINUTE_MS = 60_000;

/** Two hosts on two links, as host 1 sees them. Link 0 is preferred. */
function twoLinks({ policy = "passive" as LinkPolicy, rttsMs = [LOCAL_MS, LOCAL_MS] } = {}) {
  const network = new VirtualLinks(2, 2, { policy });
  const setRtt = (link: number, rttMs: number) => {
    network.links[link]!.delayMs = rttMs / 2;
  };
  for (const [link, rttMs] of rttsMs.entries()) setRtt(link, rttMs);
  network.run(10_000);
  const { core, log } = network.host(1);
  log.length = 0;
  return {
    network,
    setRtt,
    inUse: () => core.hosts.get(2)!.active.map(({ number }) => number),
    logged: (pattern: RegExp) => log.filter((line) => pattern.test(line)),
    /** Lets time pass while the ring misses its token, and asks for additional pings. */
    runChecking(durationMs: number) {
      for (let ms = 0; ms < durationMs; ms += 20) {
        core.checkLinks(2);
        network.run(20);
      }
    },
  };
}

describe("a link with a queue (spec knet 5.7)", () => {
  describe.each(["passive", "rr"] as const)("under the policy %s", (policy) => {
    it.each([200, 600, 2200])(
      "is left once for a delay of %i ms, which is not called loss",
      { tags: "slow" },
      (delayMs) => {
        const { network, setRtt, inUse, logged, runChecking } = twoLinks({ policy });
        setRtt(0, LOCAL_MS + delayMs);
        runChecking(200);
        network.run(10 * MINUTE_MS);
        expect(inUse()).toEqual([1]);
        expect(logged(/^host:/)).toHaveLength(1);
        expect(logged(/slow|lost/)).toEqual([
          `link: host: 2 link: 0 is slow: its pings are delayed by ${delayMs} ms`,
        ]);
      },
    );
  });

  it("is left within seconds by an idle host whose links are pinged at different times", () => {
    const { network, setRtt, inUse } = twoLinks();
    setRtt(1, 250);
    network.run(800);
    setRtt(1, LOCAL_MS);
    network.run(10_000);
    setRtt(0, 150);
    expect(network.until(() => inUse()[0] === 1)).toBeLessThan(5000);
  });

  it("is used again a minute after the queue has gone, however often other traffic fills it", {
    tags: "slow",
  }, () => {
    const { network, setRtt, inUse, logged, runChecking } = twoLinks();
    // The mean latency of an old link hardly follows the queue, so the last pings in it are overdue.
    network.run(20 * MINUTE_MS);
    for (let i = 0; i < 3; i++) {
      setRtt(0, 600);
      network.run(20_000);
      runChecking(400);
      setRtt(0, LOCAL_MS);
      runChecking(1000);
      expect(network.until(() => inUse()[0] === 0, 1.1 * MINUTE_MS)).toBeGreaterThan(0.9 * MINUTE_MS);
    }
    expect(logged(/lost/)).toEqual([]);
  });

  it("is tried only twice in an hour if our own traffic fills the queue", { tags: "slow" }, () => {
    const { network, setRtt, inUse, logged, runChecking } = twoLinks();
    while (network.nowMs < 60 * MINUTE_MS) {
      const isLoaded = inUse()[0] === 0;
      setRtt(0, isLoaded ? 400 : LOCAL_MS);
      if (isLoaded) runChecking(100);
      else network.run(100);
    }
    expect(logged(/best link: 0/)).toHaveLength(2);
  });

  it.each([
    { otherMs: 30, link: 1 },
    { otherMs: 400, link: 0 },
  ])("of 300 ms leads to link $link if the other is $otherMs ms long", ({ otherMs, link }) => {
    const { network, setRtt, inUse } = twoLinks({ rttsMs: [LOCAL_MS, otherMs] });
    setRtt(0, 300);
    network.run(MINUTE_MS);
    expect(inUse()).toEqual([link]);
  });

  it("is preferred to a longer link as soon as the queue has gone", () => {
    const { network, setRtt, inUse } = twoLinks({ rttsMs: [LOCAL_MS, 30] });
    setRtt(0, 300);
    network.until(() => inUse()[0] === 1);
    setRtt(0, LOCAL_MS);
    expect(network.until(() => inUse()[0] === 0)).toBeLessThan(1000);
  });

  it("is left once for a link that is prompt again, although that is still held down", () => {
    const { network, setRtt, inUse, logged, runChecking } = twoLinks();
    setRtt(1, 200);
    network.run(8000);
    setRtt(1, LOCAL_MS);
    network.run(10_000);
    setRtt(0, 600);
    for (let ms = 0; ms < 30_000; ms += 100) {
      if (inUse()[0] === 0) runChecking(100);
      else network.run(100);
    }
    expect(logged(/best link/)).toEqual([expect.stringContaining("best link: 1")]);
  });

  it("takes over at once if the other link is cut during its hold-down", () => {
    const { network, setRtt, inUse, runChecking } = twoLinks();
    setRtt(0, 300);
    network.until(() => inUse()[0] === 1);
    setRtt(0, LOCAL_MS);
    network.run(5000);
    network.links[1]!.cut = true;
    runChecking(200);
    expect(inUse()).toEqual([0]);
  });
});

describe("no link is slow (spec knet 5.7)", () => {
  it("because it is long", () => {
    const { inUse, logged, runChecking } = twoLinks({ rttsMs: [300, LOCAL_MS] });
    runChecking(20_000);
    expect(inUse()).toEqual([0]);
    expect(logged(/slow/)).toEqual([]);
  });

  it.each([600, 2500])("if its pings wait %i ms for the carrier, but it is held down", (outageMs) => {
    const { network, inUse, logged, runChecking } = twoLinks();
    for (let flap = 0; flap < 5; flap++) {
      network.links[0]!.heldUntilMs = network.nowMs + outageMs;
      runChecking(200);
      network.run(outageMs + 4000);
    }
    expect(logged(/slow|interrupted/)).toEqual([expect.stringContaining("link: 0 was interrupted")]);
    expect(inUse()).toEqual([1]);
  });

  it("if all have a queue", () => {
    const { network, setRtt, logged } = twoLinks();
    setRtt(0, 600);
    setRtt(1, 200);
    network.run(2 * MINUTE_MS);
    expect(logged(/slow|best link/)).toEqual([]);
  });

  it("if one ping is late now and then", () => {
    const { network, setRtt, logged } = twoLinks();
    for (let i = 0; i < 20; i++) {
      setRtt(0, 300);
      network.run(800);
      setRtt(0, LOCAL_MS);
      network.run(2000);
    }
    expect(logged(/slow|best link/)).toEqual([]);
  });

  it.each([1, 2])(
    "if host %i rarely runs, and has a backlog on the link in use",
    { tags: "slow" },
    (hostId) => {
      const { network, setRtt, logged, runChecking } = twoLinks();
      for (let i = 0; i < 100; i++) {
        network.host(1).core.checkLinks(2);
        network.host(hostId).paused = true;
        network.run(300);
        network.host(hostId).paused = false;
        setRtt(0, 150);
        runChecking(200);
      }
      expect(logged(/slow/)).toEqual([]);
    },
  );
});
