import { describe, expect, it } from "vitest";
import type { PeerStatus } from "../src/peer-messages.ts";
import { isQuorate } from "../src/peer-service.ts";

describe("a ring is quorate", () => {
  const votes = (nodes: number[]) => nodes.map((nodeId) => [nodeId, ""] as const);
  const term = (number: number, current: number[], previous: number[] = [], epoch = 1) => ({
    epoch,
    term: number,
    voters: { current: votes(current), previous: previous.length === 0 ? null : votes(previous) },
  });
  const ring = (terms: Record<number, PeerStatus["term"]>) =>
    isQuorate(
      new Map(
        Object.entries(terms).map(([id, term]) => [Number(id), { ring: 4, name: "", option: [], term }]),
      ),
    );

  it("with a majority of the latest voters, and not before there are any", () => {
    const [three, five] = [term(1, [1, 2, 3]), term(3, [1, 2, 3, 4, 5])];
    expect([
      ring({ 1: null, 2: null }),
      ring({ 1: three, 2: null }),
      ring({ 1: three, 4: null, 5: null }),
    ]).toEqual([false, true, false]);
    expect([
      ring({ 1: three, 2: five }),
      ring({ 1: three, 4: five, 5: null }),
      ring({ 1: term(1, [1, 2]) }),
    ]).toEqual([false, true, false]);
  });

  it("with a majority of both lists while they change, and of each cluster when two have met", () => {
    const joint = term(2, [3, 4, 5], [1, 2, 3]);
    expect([
      ring({ 1: joint, 2: joint }),
      ring({ 4: joint, 3: joint }),
      ring({ 2: joint, 3: joint, 4: null }),
    ]).toEqual([false, false, true]);
    expect(ring({ 1: term(9, [1]), 2: term(1, [2, 3, 4], [], 2) })).toBe(false);
  });
});
