import { describe, expect, it } from "vitest";
import { FAILOVER_MS, START_MS, situation } from "../../../test/situation.ts";
import { OwnRing } from "./own-ring.ts";

const after = (ms: number) => situation({ members: [1], nowMs: START_MS + ms });

function begun(): OwnRing {
  const ownRing = new OwnRing();
  ownRing.begin(after(0));
  return ownRing;
}

describe("a stay in a ring of this node's own (spec totem 6.8)", () => {
  it("does not begin by itself", () => {
    const ownRing = new OwnRing();
    ownRing.review([], false, after(0));
    expect(ownRing.isStaying(after(0))).toBe(false);
  });

  it("lasts for a failover while the ring delivers", () => {
    const ownRing = begun();
    ownRing.review([2], true, after(1000));
    expect(ownRing.isStaying(after(FAILOVER_MS - 1))).toBe(true);
    expect(ownRing.isStaying(after(FAILOVER_MS))).toBe(false);
  });

  it("does not count the time before the ring delivers", () => {
    const ownRing = begun();
    ownRing.review([], false, after(3000));
    expect(ownRing.isStaying(after(3000 + FAILOVER_MS - 1))).toBe(true);
    expect(ownRing.isStaying(after(3000 + FAILOVER_MS))).toBe(false);
  });

  it("ends when all peers answer", () => {
    const ownRing = begun();
    ownRing.review([2, 3], false, after(1000));
    expect(ownRing.isStaying(after(1000))).toBe(false);
  });
});
