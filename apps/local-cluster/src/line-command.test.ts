import { describe, expect, it } from "vitest";
import { blockedBy, type Controls, HELP, runCommand } from "./line-command.ts";

/** Returns the calls that a line makes on a cluster of three nodes. */
async function calls(line: string): Promise<unknown[]> {
  const made: unknown[] = [];
  const call =
    (name: string) =>
    (...args: unknown[]) =>
      void made.push([name, ...args]);
  const cluster = new Proxy({} as Controls, {
    get: (_, name) => (name === "nodeCount" ? 3 : call(String(name))),
  });
  await runCommand(line, cluster);
  return made;
}

describe("a typed line", () => {
  it.each<[string, ...unknown[]]>([
    ["hello world", "say", 1, "hello world"],
    ["  2: hello", "say", 2, "hello"],
    ["2: one\u2028two", "say", 2, "one\u2028two"],
    ["3:kill 1", "say", 3, "kill 1"],
    ["heal the world", "say", 1, "heal the world"],
    ["note: see 2", "say", 1, "note: see 2"],
    ["kill 3", "kill", 3],
    ["stop 1", "stop", 1],
    ["start 3", "startNode", 3],
    ["restart   2 ", "restart", 2],
    ["heal", "heal"],
    ["cut link 1", "setLink", 1, false],
    ["heal link 0", "setLink", 0, true],
    ["partition 1 2 | 3", "partition", [[1, 2], [3]]],
    ["partition 1|2|3", "partition", [[1], [2], [3]]],
    ["partition 2", "partition", [[2], [1, 3]]],
  ])("%j", async (line, ...call) => {
    expect(await calls(line)).toEqual([call]);
  });

  it.each(["", "2:"])("%j does nothing", async (line) => {
    expect(await calls(line)).toEqual([]);
  });

  it("prints the members and the help", async () => {
    const cluster = { describe: () => ["node 1", "node 2"] } as unknown as Controls;
    expect(await runCommand("members", cluster)).toBe("node 1\nnode 2");
    expect(await runCommand("help", cluster)).toBe(HELP);
  });

  it.each([
    ["kill", "usage: kill NODE"],
    ["kill 1 2", "usage: kill NODE"],
    ["kill 4", 'the node must be between 1 and 3, but is "4"'],
    ["stop x", 'the node must be between 1 and 3, but is "x"'],
    ["0: hi", 'the node must be between 1 and 3, but is "0"'],
    ["cut link 2", 'the link must be 0 or 1, but is "2"'],
    ["heal link", 'the link must be 0 or 1, but is ""'],
    ["partition", "a partition needs at least two sides, as in: partition 1 2 | 3"],
    ["partition 1 2 3", "a partition needs at least two sides, as in: partition 1 2 | 3"],
    ["partition 1 | 1 2", "node 1 is listed twice"],
  ])("%j is rejected with an explanation", async (line, text) => {
    await expect(calls(line)).rejects.toThrow(new Error(text));
  });
});

describe("blockedBy", () => {
  it("names for each node those of the other sides", () => {
    const blocked = blockedBy([[1, 2], [3], [4]]);
    expect([...blocked]).toEqual([
      [1, [3, 4]],
      [2, [3, 4]],
      [3, [1, 2, 4]],
      [4, [1, 2, 3]],
    ]);
  });
});
