import { describe, expect, it } from "vitest";
import { byNodeId, opinion } from "../../../test/situation.ts";
import type { Opinion } from "../../wire/stability-probe.ts";
import { chooseOpposed } from "./opposition.ts";

const ACCUSED = opinion({ accusation: "stalls" });
const SUSPECT = opinion({ isSuspect: true });

/**
 * Returns the nodes for whose quarantine node 1 of five votes. The findings are keyed by the observer, and then by the
 * observed node.
 */
function opposed(findings: Record<number, Record<number, Opinion>>, quarantined: readonly number[] = []) {
  const maps = new Map([...byNodeId(findings)].map(([id, observed]) => [id, byNodeId(observed)]));
  return Object.fromEntries(chooseOpposed(1, [4, 2, 5, 3], maps, (id) => quarantined.includes(id)));
}

describe("a node opposes (spec totem 6.8)", () => {
  const mutual = { 2: { 3: ACCUSED }, 3: { 2: ACCUSED } };

  it("nobody for a mere suspicion", () => {
    expect(opposed({ 1: { 3: SUSPECT }, 2: { 3: SUSPECT } })).toEqual({});
  });

  it("a node that it or another one accuses, for that harm", () => {
    expect(opposed({ 1: { 2: ACCUSED } })).toEqual({ 2: "stalls" });
    expect(opposed({ 3: { 2: opinion({ accusation: "partition" }) } })).toEqual({ 2: "partition" });
  });

  it("its accusers, and never itself", () => {
    expect(opposed({ 2: { 1: ACCUSED }, 3: { 1: ACCUSED } })).toEqual({ 2: "stalls", 3: "stalls" });
  });

  it("the higher id of two nodes that accuse each other", () => {
    expect(opposed(mutual)).toEqual({ 3: "stalls" });
    expect(opposed({ 3: { 4: ACCUSED }, 4: { 3: ACCUSED } })).toEqual({ 4: "stalls" });
  });

  it("rather the one that more nodes suspect", () => {
    expect(opposed({ ...mutual, 4: { 2: SUSPECT, 3: opinion() } })).toEqual({ 2: "stalls" });
  });

  it("above all the one that is already quarantined", () => {
    expect(opposed({ ...mutual, 4: { 3: SUSPECT } }, [2])).toEqual({ 2: "stalls" });
  });

  it("nobody for an accusation that involves a node which is not among its peers", () => {
    expect(opposed({ 2: { 9: ACCUSED }, 9: { 3: ACCUSED } })).toEqual({});
  });

  it("nobody on the word of a node that it opposes", () => {
    expect(opposed({ 1: { 2: ACCUSED }, 2: { 3: ACCUSED, 4: ACCUSED } })).toEqual({ 2: "stalls" });
  });
});
