import { describe, expect, it } from "vitest";
import type { PageNode } from "../src/exporter/page-state.ts";
import { type Fate, forecastText, nextFate, scenarioText, whatIfQuery } from "./what-if.ts";

const nodes = [1, 2, 3, 4].map((nodeId) => ({ nodeId, isMember: nodeId !== 4 }) as PageNode);

describe("what if", () => {
  it("queries the resulting rings, with members only", () => {
    const query = (...fates: [number, Fate][]) => whatIfQuery(nodes, new Map(fates));
    expect(query()).toBeNull();
    expect(query([2, "stays"], [4, "dies"])).toBeNull();
    expect(query([2, "cut off"])).toBe("ring=1,3&ring=2");
    expect(query([1, "dies"], [2, "cut off"], [3, "cut off"])).toBe("ring=2,3");
    expect(query([1, "dies"], [2, "dies"], [3, "dies"])).toBe("");
  });

  it("describes the scenario", () => {
    const named = nodes.map((node) => ({ ...node, name: `n${node.nodeId}` }));
    expect(scenarioText(named, new Map([[2, "cut off"]]))).toBe("If n2 was cut off:");
    const fates = new Map<number, Fate>([
      [1, "cut off"],
      [2, "dies"],
      [3, "cut off"],
    ]);
    expect(scenarioText(named, fates)).toBe("If n1, n3 were cut off and n2 died:");
  });

  it("cycles through the options when a node is clicked", () => {
    expect([nextFate("stays"), nextFate("cut off"), nextFate("dies")]).toEqual(["cut off", "dies", "stays"]);
  });

  it("describes the forecast for a ring", () => {
    const ring = { members: [1, 2], withDevice: [], votes: 2, needed: 2 };
    expect(forecastText({ ...ring, quorate: [1, 2] })).toBe("quorate: 2 votes, 2 needed");
    expect(forecastText({ ...ring, quorate: [], votes: 1 })).toBe("not quorate: 1 vote, 2 needed");
    expect(forecastText({ ...ring, quorate: [], withDevice: [1, 2] })).toMatch(
      /^quorate only if the quorum device/,
    );
    expect(forecastText({ ...ring, quorate: [1, 2], needsQuarantined: true })).toMatch(
      /^quorate.*quarantine/,
    );
    expect(forecastText({ ...ring, quorate: [1] })).toBe("only 1 quorate: 2 votes, 2 needed");
  });
});
