import { describe, expect, it } from "vitest";
import type { PeerStatus } from "../src/peer-messages.ts";
import { isQuorate } from "../src/peer-service.ts";

/** The quorum of a ring counts nodes, whichever store holds their votes. */
const ANY_HOLDER = "";

interface TermOptions {
  readonly number?: number;
  readonly epoch?: number;
  readonly current: number[];
  readonly previous?: number[];
}

describe("a ring is quorate", () => {
  const votes = (nodes: number[]) => nodes.map((nodeId) => [nodeId, ANY_HOLDER] as const);
  const term = ({ number = 1, epoch = 1, current, previous }: TermOptions) => ({
    epoch,
    term: number,
    voters: { current: votes(current), previous: previous === undefined ? null : votes(previous) },
  });
  const isQuorateWith = (terms: Record<number, PeerStatus["term"]>) => {
    const statuses = new Map<number, PeerStatus>();
    for (const [nodeId, term] of Object.entries(terms))
      statuses.set(Number(nodeId), { ring: 4, name: "", option: [], term });
    return isQuorate(statuses);
  };

  it("with a majority of the voters, and not before there are any", () => {
    const three = term({ number: 1, current: [1, 2, 3] });
    expect(isQuorateWith({ 1: null, 2: null })).toBe(false);
    expect(isQuorateWith({ 1: three, 2: null })).toBe(true);
    expect(isQuorateWith({ 1: three, 4: null, 5: null })).toBe(false);
  });

  it("with a majority of the latest voters only", () => {
    const three = term({ number: 1, current: [1, 2, 3] });
    const five = term({ number: 3, current: [1, 2, 3, 4, 5] });
    expect(isQuorateWith({ 1: three, 2: five })).toBe(false);
    expect(isQuorateWith({ 1: three, 4: five, 5: null })).toBe(true);
    expect(isQuorateWith({ 1: term({ number: 1, current: [1, 2] }) })).toBe(false);
  });

  it("with a majority of both lists while they change", () => {
    const joint = term({ number: 2, current: [3, 4, 5], previous: [1, 2, 3] });
    expect(isQuorateWith({ 1: joint, 2: joint })).toBe(false);
    expect(isQuorateWith({ 4: joint, 3: joint })).toBe(false);
    expect(isQuorateWith({ 2: joint, 3: joint, 4: null })).toBe(true);
  });

  it("only with a majority of each cluster when two have met", () => {
    const ofOneCluster = term({ number: 9, current: [1] });
    const ofOtherCluster = term({ epoch: 2, current: [2, 3, 4] });
    expect(isQuorateWith({ 1: ofOneCluster, 2: ofOtherCluster })).toBe(false);
  });
});
