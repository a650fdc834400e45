import { describe, expect, it } from "vitest";
import { RttEstimator } from "./rtt-estimator.ts";

function settled({ rotationMs, hops }: { rotationMs: number; hops: number }): RttEstimator {
  const estimator = new RttEstimator();
  for (let i = 0; i < 100; i++) estimator.returned(rotationMs, hops);
  return estimator;
}

describe("the estimate of a rotation (spec totem 10.7)", () => {
  it("is infinite before the first sample, and three times that sample after it", () => {
    const estimator = new RttEstimator();
    expect(estimator.timeoutMs(3)).toBe(Number.POSITIVE_INFINITY);
    estimator.returned(30, 3);
    expect(estimator.timeoutMs(3)).toBe(90);
  });

  it("keeps a margin when all rotations take the same time", () => {
    const fast = settled({ rotationMs: 0.6, hops: 3 });
    expect(fast.ptoMs(3)).toBeCloseTo(3.6);
    const slow = settled({ rotationMs: 160, hops: 4 });
    expect(slow.ptoMs(4)).toBeCloseTo(180);
  });

  it("scales with the ring", () => {
    const estimator = settled({ rotationMs: 160, hops: 4 });
    expect(estimator.ptoMs(8)).toBeCloseTo(360);
  });

  it("doubles with each timeout, and takes no sample from that rotation", () => {
    const estimator = settled({ rotationMs: 160, hops: 4 });
    for (let i = 0; i < 3; i++) estimator.timedOut();
    expect(estimator.timeoutMs(4)).toBeCloseTo(8 * 180);
    estimator.returned(5000, 4);
    expect(estimator.timeoutMs(4)).toBeCloseTo(180);
  });

  it("follows the shortest of eight late rotations in a row", () => {
    const estimator = settled({ rotationMs: 160, hops: 4 });
    for (const rotationMs of [900, 900, 320, 900, 900, 900, 900, 900]) {
      expect(estimator.smoothedMs(4)).toBeCloseTo(160);
      estimator.timedOut();
      estimator.returned(rotationMs, 4);
    }
    expect(estimator.smoothedMs(4)).toBeCloseTo(180);
    expect(estimator.timeoutMs(4)).toBeGreaterThan(320);
  });
});
