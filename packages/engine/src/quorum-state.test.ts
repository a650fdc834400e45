import { describe, expect, it } from "vitest";
import { QuorumState } from "./quorum-state.ts";

const RING = { representative: 1, sequence: 8 };

describe("the quorum state (spec services-quorum-cmap-cfg 2.1)", () => {
  it("is always quorate without a provider, with an empty view", () => {
    const state = new QuorumState();
    expect(state.hasProvider).toBe(false);
    expect(state.quorate).toBe(true);
    expect(state.view).toEqual([]);
    expect(state.ringId).toEqual({ representative: 0, sequence: 0 });
  });

  it("waits for the provider's first report", () => {
    const state = new QuorumState();
    state.provide();
    expect(state.hasProvider).toBe(true);
    expect(state.quorate).toBe(false);
  });

  it("accepts only one provider", () => {
    const state = new QuorumState();
    state.provide();
    expect(() => state.provide()).toThrow("already registered");
  });

  it("passes on each report synchronously, in subscription order, even if unchanged", () => {
    const state = new QuorumState();
    const calls: string[] = [];
    const end = state.subscribe(() => calls.push(`a ${state.quorate} ${state.view}`));
    state.subscribe(() => calls.push(`b ${state.ringId.sequence}`));
    state.report([1, 2], true, RING);
    state.report([1, 2], true, RING);
    end();
    state.report([1], false, RING);
    expect(calls).toEqual(["a true 1,2", "b 8", "a true 1,2", "b 8", "b 8"]);
  });
});
