import { describe, expect, it } from "vitest";
import { blockedBy, type Controls, carryOut, HELP } from "./line-command.ts";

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
  await carryOut(line, cluster);
  return made;
}

describe("a typed line", () => {
  it.each<[string, ...unknown[]]>([
    ["hello world", "say", 1, "hello world"],
    ["  2: hello", "say", 2, "hello"],
    ["3:kill 1", "say", 3, "kill 1"],
    ["heal the world", "say", 1, "heal the world"],
    ["note: see 2", "say", 1, "note: see 2"],
    ["kill 3", "kill", 3],
    ["stop 1", "stop", 1],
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

  it("shows what was asked for", async () => {
    const cluster = { describe: () => ["node 1", "node 2"] } as unknown as Controls;
    expect(await carryOut("members", cluster)).toBe("node 1\nnode 2");
    expect(await carryOut("help", cluster)).toBe(HELP);
  });

  it.each([
    ["kill", "kill takes one node: kill 3"],
    ["kill 1 2", "kill takes one node: kill 3"],
    ["kill 4", "there is no node 4: nodes are 1 to 3"],
    ["stop x", "there is no node x: nodes are 1 to 3"],
    ["0: hi", "there is no node 0: nodes are 1 to 3"],
    ["cut link 2", "there is no link 2: links are 0 and 1"],
    ["heal link", "there is no link without a number: links are 0 and 1"],
    ["partition", "partition takes sides: partition 1 2 | 3"],
    ["partition 1 2 3", "partition takes sides: partition 1 2 | 3"],
    ["partition 1 | 1 2", "node 1 is named twice"],
  ])("%j is answered with what is wrong", async (line, text) => {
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
