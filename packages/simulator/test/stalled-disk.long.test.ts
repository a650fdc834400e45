import { describe, expect, it } from "vitest";
import type { Fault } from "../src/index.ts";
import type { TraceEvent } from "../src/runtime/trace.ts";
import { expectPasses, expectSeedPasses } from "./run-cluster.ts";

const FROM_MS = 3000;
const UNTIL_MS = 13_000;

describe.each([
  ["hangs", UNTIL_MS],
  ["takes longer than the token timeout each time", 1500],
])("a node whose disk %s", (_title, writeMs) => {
  it.each([1, 3])("is left out once, gives up quorum in time, and rejoins (node %d)", async (node) => {
    const faults: Fault[] = [
      { kind: "disk", atMs: FROM_MS, forMs: UNTIL_MS - FROM_MS, node, writeMs },
      { kind: "leave", atMs: FROM_MS + 100, forMs: 20_000, node: 5 },
    ];
    const events: TraceEvent[] = [];
    const check = (event: TraceEvent) => {
      if (event.nowMs > FROM_MS && event.nowMs < UNTIL_MS + 2000) events.push(event);
    };
    await expectPasses({ faults, check, seconds: 16, change: { load: 5, ringIdWriteMs: 1 } });
    const of = (nodeId: number, kind: string) =>
      events.filter((event) => event.nodeId === nodeId && event.kind === kind);
    const during = (found: TraceEvent[]) => found.filter(({ nowMs }) => nowMs < UNTIL_MS);
    const rings = during(of(2, "regular"));
    expect(rings.map(({ text }) => text.split(": ")[1])).toEqual([
      [1, 2, 3, 4].filter((id) => id !== node).join(" "),
    ]);
    const quorum = of(node, "quorum");
    expect(during(quorum).map(({ text }) => text)).toEqual(["not quorate: 1 2 3 4 5"]);
    expect(quorum[0]!.nowMs).toBeLessThan(rings[0]!.nowMs);
    expect(quorum.at(-1)!.text).toBe("quorate: 1 2 3 4");
  });
});

it("keeps all properties while disks stall among all other faults", async () => {
  const { counts } = await expectSeedPasses(1, "stalls", 20);
  expect(counts.faults.disk).toBeGreaterThan(0);
});
