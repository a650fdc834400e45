import { describe, expect, it } from "vitest";
import { PeerErrorLimiter } from "./peer-error-limiter.ts";

const DIGEST = "Received message has invalid digest... ignoring.";

describe("errorLimiter about peers", () => {
  it("logs one line per second per peer and reports how many were suppressed", () => {
    const errorLimiter = new PeerErrorLimiter();
    expect(errorLimiter.report("10.0.0.1", DIGEST, 5000)).toBe(`${DIGEST} (from 10.0.0.1)`);
    expect(errorLimiter.report("10.0.0.1", DIGEST, 5000)).toBeNull();
    expect(errorLimiter.report("10.0.0.1", "Invalid packet data", 5999)).toBeNull();
    expect(errorLimiter.report("10.0.0.2", DIGEST, 5999)).toBe(`${DIGEST} (from 10.0.0.2)`);
    expect(errorLimiter.report("10.0.0.1", DIGEST, 6000)).toBe(
      `${DIGEST} (from 10.0.0.1) (1 more suppressed, 1 × "Invalid packet data")`,
    );
    expect(errorLimiter.report("10.0.0.1", DIGEST, 7000)).toBe(`${DIGEST} (from 10.0.0.1)`);
  });

  it("counts suppressed lines by kind", () => {
    const errorLimiter = new PeerErrorLimiter();
    errorLimiter.report("p", "long", 0);
    for (let i = 0; i < 3; i++) errorLimiter.report("p", DIGEST, 1);
    expect(errorLimiter.report("p", "long", 1000)).toBe(`long (from p) (3 × "${DIGEST}")`);
    for (let i = 0; i < 20; i++) errorLimiter.report("p", `reason ${i}`, 1001);
    const line = errorLimiter.report("p", "reason 1", 2000);
    expect(line).toMatch(/^reason 1 \(from p\) \(1 more suppressed, 1 × "reason 0", /);
    expect(line).toMatch(/, 12 × "other reasons"\)$/);
  });

  it("evicts the least recently logged peer when there are too many", () => {
    const errorLimiter = new PeerErrorLimiter({ maxPeers: 3, intervalMs: 1000 });
    errorLimiter.report("a", DIGEST, 0);
    errorLimiter.report("b", DIGEST, 100);
    errorLimiter.report("a", DIGEST, 1000);
    errorLimiter.report("c", DIGEST, 1001);
    errorLimiter.report("d", DIGEST, 1001);
    expect(errorLimiter.peerCount).toBe(3);
    expect(errorLimiter.report("a", DIGEST, 1002)).toBeNull();
    expect(errorLimiter.report("b", DIGEST, 1003)).not.toBeNull();
  });

  it("rate-limits lines about spoofed peers and still reports them later", () => {
    const errorLimiter = new PeerErrorLimiter({ maxLinesPerInterval: 10 });
    let lines = 0;
    for (let i = 0; i < 5000; i++)
      if (errorLimiter.report(`10.0.${i >> 8}.${i & 255}`, DIGEST, 1) !== null) lines++;
    expect(lines).toBe(10);
    expect(errorLimiter.peerCount).toBe(1024);
    expect(errorLimiter.report("10.0.19.135", DIGEST, 1001)).toBe(
      `${DIGEST} (from 10.0.19.135) (1 more suppressed)`,
    );
  });

  it("is not silenced by a clock that was set back", () => {
    const errorLimiter = new PeerErrorLimiter();
    errorLimiter.report("a", DIGEST, 1_000_000);
    expect(errorLimiter.report("a", DIGEST, 10)).not.toBeNull();
  });
});
