import { describe, expect, it } from "vitest";
import { FAILOVER_MS, type Facts, joinOf, START_MS, situation } from "../../../test/situation.ts";
import { Withdrawal } from "./withdrawal.ts";

const alone = (facts: Facts = {}) => situation({ members: [1], ...facts });
const joinOfC = (failed: readonly number[], processors = [1, 2, 3]) =>
  joinOf(2, { processors, failed, unlisted: null });

/** Node 1 of three, after a join of node 2, which runs C. By default, the join excludes node 1. */
function after(join = joinOfC([1]), now = alone()): Withdrawal {
  const withdrawal = new Withdrawal(1);
  withdrawal.cJoinReceived(join, now);
  return withdrawal;
}

describe("a node that a quorate ring with C members has excluded (spec totem 6.8)", () => {
  it.each([FAILOVER_MS, 66_000])("stays silent for three failovers of %i ms", (failoverMs) => {
    const withdrawal = after(joinOfC([1]), alone({ failoverMs }));
    expect(withdrawal.isSilent(alone({ nowMs: START_MS + 3 * failoverMs - 1 }))).toBe(true);
    expect(withdrawal.isSilent(alone({ nowMs: START_MS + 3 * failoverMs }))).toBe(false);
  });

  it("returns sooner when all nodes answer", () => {
    const withdrawal = after();
    withdrawal.review([2], alone());
    expect(withdrawal.isSilent(alone())).toBe(true);
    withdrawal.review([2, 3], alone());
    expect(withdrawal.isSilent(alone())).toBe(false);
  });

  it("returns sooner when a C node proposes a ring that lacks quorum", () => {
    const withdrawal = after();
    withdrawal.cJoinReceived(joinOfC([3], [2, 3]), alone());
    expect(withdrawal.isSilent(alone())).toBe(false);
  });

  it("keeps its time when that ring forms again without mentioning it", () => {
    const withdrawal = after();
    const later = alone({ nowMs: START_MS + FAILOVER_MS });
    withdrawal.cJoinReceived(joinOfC([], [2, 3]), later);
    expect(withdrawal.isSilent(later)).toBe(true);
    expect(withdrawal.isSilent(alone({ nowMs: START_MS + 3 * FAILOVER_MS }))).toBe(false);
  });

  it("is not silent while its own candidates would be quorate", () => {
    const gathering = (failed: number[]) => situation({ state: "gather", gather: { failed } });
    expect(after().isSilent(gathering([2]))).toBe(false);
    expect(after().isSilent(gathering([2, 3]))).toBe(true);
  });

  it("forgets the exclusion once it runs in a quorate ring", () => {
    const withdrawal = after();
    withdrawal.review([], situation({ state: "gather" }));
    expect(withdrawal.isSilent(alone())).toBe(true);
    withdrawal.review([], situation());
    expect(withdrawal.isSilent(alone())).toBe(false);
  });
});

it.each([
  ["proposes it", joinOfC([3])],
  ["has not heard of it", joinOfC([], [2, 3])],
  ["would lack quorum", joinOfC([1, 3])],
])("a node does not withdraw from a C node that %s", (_, join) => {
  expect(after(join).isSilent(alone())).toBe(false);
});
