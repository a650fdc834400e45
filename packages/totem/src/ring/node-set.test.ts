import { describe, expect, it } from "vitest";
import { addAll, sameNodes, without } from "./node-set.ts";

describe("sets of node ids", () => {
  it("are the same in any order", () => {
    expect(sameNodes([1, 2, 3], [3, 1, 2])).toBe(true);
    expect(sameNodes([1, 2], [1, 2, 3])).toBe(false);
  });

  it("are not equal to another set because of a duplicate node", () => {
    expect(sameNodes([1, 1, 2], [1, 2, 3])).toBe(false);
    expect(sameNodes([1, 2, 3], [1, 1, 2])).toBe(false);
  });

  it("add missing nodes and report whether any were added", () => {
    const list = [2];
    expect(addAll(list, [2, 5, 5])).toBe(true);
    expect(list).toEqual([2, 5]);
    expect(addAll(list, [5, 2])).toBe(false);
  });

  it("can be subtracted", () => {
    const list = [2, 5];
    expect(without(list, [2])).toEqual([5]);
  });
});
