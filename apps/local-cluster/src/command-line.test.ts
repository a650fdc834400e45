import { afterEach, describe, expect, it, vi } from "vitest";
import { parseArguments } from "./command-line.ts";

afterEach(() => vi.restoreAllMocks());

describe("the arguments", () => {
  it("default to three nodes, interactive on a terminal and automatic otherwise", () => {
    expect(parseArguments([], true)).toEqual({
      nodes: 3,
      seconds: null,
      keep: false,
      run: null,
      services: [],
    });
    expect(parseArguments([], false)).toEqual({
      nodes: 3,
      seconds: 10,
      keep: false,
      run: null,
      services: [],
    });
  });

  it("take a number of nodes and seconds", () => {
    const expected = { nodes: 8, seconds: 3, keep: true, run: null, services: [] };
    expect(parseArguments(["--nodes", "8", "--seconds=3", "--keep"], true)).toEqual(expected);
  });

  it("stay interactive with --run, even without a terminal", () => {
    const expected = { nodes: 3, seconds: null, keep: false, run: "orders.mjs", services: [] };
    expect(parseArguments(["--run", "orders.mjs"], false)).toEqual(expected);
  });

  it.each([
    ["--nodes", "0"],
    ["--nodes", "9"],
    ["--nodes", "3x"],
    ["--seconds", "-1"],
    ["--service", "no-such-folder"],
    ["--service", import.meta.dirname],
    ["extra", "args"],
  ])("refuse %s %s with exit code 1 and say why", (...args) => {
    const exit = vi.spyOn(process, "exit").mockImplementation((code) => {
      throw new Error(`exit ${code}`);
    });
    const stderr = vi.spyOn(process.stderr, "write").mockReturnValue(true);
    expect(() => parseArguments(args, true)).toThrow("exit 1");
    expect(exit).toHaveBeenCalledTimes(1);
    expect(stderr.mock.calls.flat().join("")).toMatch(/error: /);
  });
});
