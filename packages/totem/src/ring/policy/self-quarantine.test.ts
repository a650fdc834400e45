import { describe, expect, it } from "vitest";
import { FAILOVER_MS, type Facts, joinOf, START_MS, situation } from "../../../test/situation.ts";
import { SelfQuarantine } from "./self-quarantine.ts";

const alone = (facts: Facts = {}) => situation({ members: [1], ...facts });
const joinOfC = (failed: readonly number[], processors = [1, 2, 3]) =>
  joinOf(2, { processors, failed, unlisted: null });

/**
 * Returns the self-quarantine state of node 1 of three after a join from node 2, which runs C Corosync. By default, the
 * join excludes node 1.
 */
function after(join = joinOfC([1]), now = alone()): SelfQuarantine {
  const selfQuarantine = new SelfQuarantine(1);
  selfQuarantine.cJoinReceived(join, now);
  return selfQuarantine;
}

describe("a node that a quorate ring with C members has excluded (spec totem 6.8)", () => {
  it.each([FAILOVER_MS, 66_000])("stays silent for three failovers of %i ms", (failoverMs) => {
    const selfQuarantine = after(joinOfC([1]), alone({ failoverMs }));
    expect(selfQuarantine.isSilent(alone({ nowMs: START_MS + 3 * failoverMs - 1 }))).toBe(true);
    expect(selfQuarantine.isSilent(alone({ nowMs: START_MS + 3 * failoverMs }))).toBe(false);
  });

  it("returns sooner when all nodes answer", () => {
    const selfQuarantine = after();
    selfQuarantine.review([2], alone());
    expect(selfQuarantine.isSilent(alone())).toBe(true);
    selfQuarantine.review([2, 3], alone());
    expect(selfQuarantine.isSilent(alone())).toBe(false);
  });

  it("returns sooner when a C node proposes a ring that lacks quorum", () => {
    const selfQuarantine = after();
    selfQuarantine.cJoinReceived(joinOfC([3], [2, 3]), alone());
    expect(selfQuarantine.isSilent(alone())).toBe(false);
  });

  it("keeps its time when that ring forms again without mentioning it", () => {
    const selfQuarantine = after();
    const later = alone({ nowMs: START_MS + FAILOVER_MS });
    selfQuarantine.cJoinReceived(joinOfC([], [2, 3]), later);
    expect(selfQuarantine.isSilent(later)).toBe(true);
    expect(selfQuarantine.isSilent(alone({ nowMs: START_MS + 3 * FAILOVER_MS }))).toBe(false);
  });

  it("is not silent while its own candidates would be quorate", () => {
    const gathering = (failed: number[]) => situation({ state: "gather", gather: { failed } });
    expect(after().isSilent(gathering([2]))).toBe(false);
    expect(after().isSilent(gathering([2, 3]))).toBe(true);
  });

  it("forgets the exclusion once it runs in a quorate ring", () => {
    const selfQuarantine = after();
    selfQuarantine.review([], situation({ state: "gather" }));
    expect(selfQuarantine.isSilent(alone())).toBe(true);
    selfQuarantine.review([], situation());
    expect(selfQuarantine.isSilent(alone())).toBe(false);
  });
});

it.each([
  ["proposes it", joinOfC([3])],
  ["has not heard of it", joinOfC([], [2, 3])],
  ["would lack quorum", joinOfC([1, 3])],
])("a node does not quarantine itself because of a C node that %s", (_, join) => {
  expect(after(join).isSilent(alone())).toBe(false);
});
