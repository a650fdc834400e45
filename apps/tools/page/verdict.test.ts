import { expect, it } from "vitest";
import type { PageCluster, PageNode } from "../src/exporter/page-state.ts";
import { EMPTY_VIEW } from "./live-view.ts";
import { verdictOf, verdictReason } from "./verdict.ts";

/** A member, with the state of each link to it. */
function member(...states: (boolean | null)[]): PageNode {
  const links = states.map((connected, link) => ({
    link,
    connected,
    address: "",
    latencyMs: 1,
    lossPercent: 0,
  }));
  return { nodeId: 2, name: "beta", isLocal: false, isMember: true, votes: 1, links };
}

const MISSING = { ...member(false, false), isMember: false };

const verdict = (nodes: readonly PageNode[], quorate: boolean | null = true) =>
  verdictOf({ ...EMPTY_VIEW, live: true, cluster: { quorate, nodes } as PageCluster });

it("is good if all links are up, or the transport does not monitor them", () => {
  expect(verdict([member(true, true), member(null)])).toEqual({ text: "quorate", style: "good" });
});

it.each([
  ["quorate, link 1 down", [member(true, false), member(true, false)]],
  ["quorate, 1 node missing", [member(true, true), MISSING]],
  ["quorate, 2 nodes missing, link 0 down", [member(false, true), MISSING, MISSING]],
])("is degraded when it says: %s", (text, nodes) => {
  expect(verdict(nodes)).toEqual({ text, style: "degraded" });
});

it("is bad without quorum, whatever else is wrong", () => {
  expect(verdict([MISSING], false)).toEqual({ text: "not quorate", style: "bad" });
});

it("is withheld while the membership changes", () => {
  expect(verdict([MISSING], null)).toEqual({ text: "changing", style: "unknown" });
});

it.each([
  [true, { present: 3 }, /^null$/],
  [false, {}, /^null$/],
  [true, {}, /tie breaker/],
  [true, { device: { name: "Qdevice", votes: 1, casts: true } }, /master_wins/],
  [false, { present: 3, waitForAll: true }, /wait_for_all/],
  [false, { present: 3 }, /^Quorum is withheld until a new ring/],
])("explains quorate: %s with %j as %s", (quorate, more, reason) => {
  const votes = { present: 2, expected: 4, needed: 3, waitForAll: false, device: null, ...more };
  expect(`${verdictReason(quorate, votes)}`).toMatch(reason);
});
