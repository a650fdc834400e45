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
  const isQuorateWith = (terms: Record<number, PeerStatus["term"]>) => {
    const statuses = new Map<number, PeerStatus>();
    for (const [nodeId, term] of Object.entries(terms))
      statuses.set(Number(nodeId), { ring: 4, name: "", option: [], term });
    return isQuorate(statuses);
  };

  it("with a majority of the voters, and not before there are any", () => {
    const three = term(1, [1, 2, 3]);
    expect(isQuorateWith({ 1: null, 2: null })).toBe(false);
    expect(isQuorateWith({ 1: three, 2: null })).toBe(true);
    expect(isQuorateWith({ 1: three, 4: null, 5: null })).toBe(false);
  });

  it("with a majority of the latest voters only", () => {
    const three = term(1, [1, 2, 3]);
    const five = term(3, [1, 2, 3, 4, 5]);
    expect(isQuorateWith({ 1: three, 2: five })).toBe(false);
    expect(isQuorateWith({ 1: three, 4: five, 5: null })).toBe(true);
    expect(isQuorateWith({ 1: term(1, [1, 2]) })).toBe(false);
  });

  it("with a majority of both lists while they change", () => {
    const joint = term(2, [3, 4, 5], [1, 2, 3]);
    expect(isQuorateWith({ 1: joint, 2: joint })).toBe(false);
    expect(isQuorateWith({ 4: joint, 3: joint })).toBe(false);
    expect(isQuorateWith({ 2: joint, 3: joint, 4: null })).toBe(true);
  });

  it("only with a majority of each cluster when two have met", () => {
    expect(isQuorateWith({ 1: term(9, [1]), 2: term(1, [2, 3, 4], [], 2) })).toBe(false);
  });
});
