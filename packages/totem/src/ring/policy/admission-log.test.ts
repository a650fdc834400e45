import { expect, it } from "vitest";
import { AdmissionLog } from "./admission-log.ts";
import type { Separation } from "./quarantine.ts";
import { Reachability } from "./reachability.ts";
import type { Situation } from "./situation.ts";

type Decision = readonly [members: number[], ignored: number[]];

/**
 * Returns the log lines of node 1 of three after these decisions. Each decision gives the ring's members and the
 * ignored nodes.
 */
function logOf(separation: Separation, ...decisions: readonly Decision[]): string[] {
  const lines: string[] = [];
  const log = new AdmissionLog(1, new Reachability(1), { log: (_, text) => lines.push(text) });
  for (const [members, ignored] of decisions) {
    const now: Partial<Situation> = { members, peers: [2, 3], quarantineMs: 25_000 };
    log.separationsChanged(new Map(ignored.map((id) => [id, separation])), now as Situation);
  }
  return lines;
}

const alone = (...ignored: number[]): Decision => [[1], ignored];
const withSecond = (...ignored: number[]): Decision => [[1, 2], ignored];

it("says which node is quarantined, why, what ends it, and when it has ended", () => {
  expect(logOf({ kind: "quarantined", harm: "stalls" }, withSecond(3), withSecond(3), withSecond())).toEqual([
    "Node 3 is quarantined by the majority, because the ring stalled while the node was not answering reliably. The node will rejoin the ring after 25.0 s without faults (totem.quarantine_time), or when the other nodes need it for quorum. To admit the node at once, at the risk of another stall, set totem.quarantine_time to 0 on all nodes and then restore its value, using corosync-cmapctl, cmap.set or ring.reconfigure.",
    "Node 3 is no longer quarantined.",
  ]);
});

it("logs this node's quarantine once, however often the news of it expires", () => {
  const decisions = [alone(2), alone(2, 3), alone(), alone(3), alone(), withSecond()];
  expect(logOf({ kind: "quarantinedBy", harm: "stalls" }, ...decisions)).toEqual([
    expect.stringMatching(/^This node is quarantined by the majority, because the ring stalled/),
    "This node is no longer quarantined.",
  ]);
});

it("announces no end while a partition still keeps the node out", () => {
  expect(logOf({ kind: "quarantined", harm: "partition" }, alone(3), withSecond())).toEqual([
    expect.stringMatching(
      /^Node 3 .* cut off .* The node will rejoin the ring when the network path works again\.$/,
    ),
  ]);
});

it.each([
  ["split", /^This node has split from node 2, node 3, .* when the network path between them works again\.$/],
  ["withdrawn", /^This node has quarantined itself from a ring with C Corosync nodes, .* after three times/],
] as const)("logs one line for all peers when this node has %s", (kind, line) => {
  expect(logOf({ kind, harm: "stalls" }, alone(2, 3))).toEqual([expect.stringMatching(line)]);
});

it("logs the end of a stay in a ring of this node's own, although no majority has returned", () => {
  expect(logOf({ kind: "alone", harm: "partition" }, alone(2, 3), alone(2, 3), alone())).toEqual([
    expect.stringMatching(/^This node is staying in a ring of its own, because it has lost quorum/),
    expect.stringMatching(/^This node is no longer staying in a ring of its own/),
  ]);
});
