import { describe, expect, it } from "vitest";
import { byNodeId, opinion } from "../../../test/situation.ts";
import { isClearlyWorse, rateInstability } from "./instability.ts";

/**
 * Returns the instability ratings of five nodes. The missed probes are keyed by the observer, and then by the observed
 * node.
 */
function ratings(misses: Record<number, Record<number, number>>) {
  const opinionsOf = (observed: Record<number, number>) =>
    new Map([...byNodeId(observed)].map(([id, count]) => [id, opinion({ misses: count })]));
  const opinions = new Map([...byNodeId(misses)].map(([id, observed]) => [id, opinionsOf(observed)]));
  return Object.fromEntries(rateInstability([1, 2, 3, 4, 5], opinions));
}

describe("instability (spec totem 6.8)", () => {
  it("belongs to the node that bad paths have in common, whichever end reports them", () => {
    expect(ratings({ 1: { 5: 8 }, 2: { 5: 8 } })).toEqual({ 5: 4 });
    expect(ratings({ 5: { 1: 8, 2: 8 } })).toEqual({ 5: 4 });
  });

  it("is found in one node after another, as in the example of the specification", () => {
    const misses = { 1: { 4: 6, 5: 12 }, 2: { 4: 6, 5: 12 }, 3: { 5: 12 }, 4: { 1: 6, 2: 6, 5: 12 } };
    expect(ratings(misses)).toEqual({ 4: 4, 5: 12 });
  });

  it("is equal at both ends of a path, unless one has many more misses", () => {
    expect(ratings({ 1: { 2: 12, 3: 4 } })).toEqual({ 1: 4, 2: 4 });
    expect(ratings({ 1: { 2: 11, 3: 5 } })).toEqual({ 1: 4 });
  });

  it("is equal at both ends of a path even if one reports nothing, as C does", () => {
    expect(ratings({ 1: { 2: 8 }, 3: {} })).toEqual({ 1: 2, 2: 2 });
  });

  it("does not follow from what a node claims about itself", () => {
    expect(ratings({ 1: { 1: 8 } })).toEqual({});
  });

  it("does not follow from a path to a node that is not rated", () => {
    expect(ratings({ 1: { 9: 8 }, 9: { 2: 8 } })).toEqual({});
  });

  it("needs more than one lost probe", () => {
    expect(ratings({ 1: { 2: 1 } })).toEqual({});
    expect(ratings({ 1: { 2: 2 } })).toEqual({ 1: 0.5, 2: 0.5 });
  });

  it("is clearly worse if it is more than double, and more than a head start", () => {
    expect(isClearlyWorse(6.5, 3)).toBe(false);
    expect(isClearlyWorse(6.6, 3)).toBe(true);
  });
});
