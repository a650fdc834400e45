import { describe, expect, it } from "vitest";
import type { PageNode } from "../src/exporter/page-state.ts";
import { positionNodes, tokenArrows } from "./ring-geometry.ts";

const nodes = (...members: readonly boolean[]) =>
  members.map((isMember, index) => ({ nodeId: index + 1, isMember }) as PageNode);

describe("the ring diagram", () => {
  it("arranges the nodes clockwise from the top, with their names outside", () => {
    const positions = positionNodes(nodes(true, true, true, true));
    expect(positions.map(({ side }) => side)).toEqual(["above", "right", "below", "left"]);
    expect(positions[0]!.at.left).toBe("50%");
    expect(Number.parseFloat(positions[1]!.at.left)).toBeGreaterThan(50);
  });

  it("draws an arrow after each member, and none where the token does not pass", () => {
    expect(tokenArrows(nodes(true, true, false, true))).toHaveLength(3);
    expect(tokenArrows(nodes(true, false))).toEqual([]);
  });
});
