import type { Fault } from "../faults/fault.ts";
import { FAULT_MS, type Scenario } from "../faults/scenario.ts";
import type { Line } from "../network/sites.ts";

/** One round of `sitesMeet`, and the part of it for which the sites are apart. */
const ROUND_MS = 26_000;
const APART_MS = 14_000;

const bothWays = (one: readonly number[], other: readonly number[], atMs: number, forMs: number): Fault[] => [
  { kind: "cut", from: one, to: other, atMs, forMs },
  { kind: "cut", from: other, to: one, atMs, forMs },
];

function sitesMeet(links: number, rounds: number): Scenario {
  return {
    nodeCount: 4,
    profile: { links, delayMs: 0.5 },
    sites: {
      nodes: [
        [1, 2],
        [3, 4],
      ],
      lines: [{ between: [0, 1], delayMs: 100 }],
    },
    faults: Array.from({ length: rounds }, (_, round) => FAULT_MS + round * ROUND_MS).flatMap((atMs) => [
      ...bothWays([1, 2], [3, 4], atMs, APART_MS),
      ...bothWays([2], [4], atMs, APART_MS + 2000),
    ]),
    seconds: (rounds * ROUND_MS) / 1000,
    senders: [1, 3, 4],
    sendIntervalMs: 200,
    messageBytes: 200,
  };
}

/** Node 1 sends this many bytes a second, in 50 messages. */
function longLine(nodes: number[][], line: Omit<Line, "between">, bytesPerSecond: number): Scenario {
  const pairs = nodes.flatMap((_, one) => nodes.slice(0, one).map((_, other) => [other, one] as const));
  return {
    profile: { links: 1 },
    sites: { nodes, lines: pairs.map((between) => ({ between, ...line })) },
    faults: [],
    seconds: 30,
    receivers: [2, 3],
    sendIntervalMs: 20,
    messageBytes: bytesPerSecond / 50,
  };
}

/** The cases in which an earlier version did worse than C, or an excluded node is quorate for long, by their titles. */
export const KNOWN_CASES = {
  "two sites meet again, one path 2 s later than the others": sitesMeet(1, 5),
  "the same over udpu": sitesMeet(0, 2),
  "a round trip of 50 ms, 0.5 % loss, 400 kB/s": longLine(
    [[1, 2], [3]],
    { delayMs: 25, loss: 0.005 },
    400_000,
  ),
  "the same with loss on all three lines": longLine([[1], [2], [3]], { delayMs: 25, loss: 0.005 }, 400_000),
  "a round trip of 100 ms, 0.1 % loss, 200 kB/s": longLine(
    [[1, 2], [3]],
    { delayMs: 50, loss: 0.001 },
    200_000,
  ),
  "a round trip of 100 ms, and two messages a second from the far site": {
    ...longLine([[1, 2], [3]], { delayMs: 50 }, 400),
    senders: [3],
    receivers: [],
    sendIntervalMs: 510,
  },
  "a firewall rejects the packets to a node and drops its own": {
    profile: { links: 1 },
    faults: [
      { kind: "reject", from: [1, 2], to: [3], link: null, dropsOutput: true, atMs: FAULT_MS, forMs: 1e9 },
    ],
    seconds: 10,
  },
  "a node is no longer heard just as another leaves": {
    nodeCount: 5,
    faults: [
      { kind: "cut", from: [1], to: [2, 3, 4, 5], atMs: FAULT_MS, forMs: 1e9 },
      { kind: "leave", node: 5, atMs: FAULT_MS + 34, forMs: 2000 },
    ],
    seconds: 18,
    senders: [2],
    sendIntervalMs: 700,
  },
  "the fast link stops losing packets, and the other has a round trip of 200 ms": {
    profile: { links: 2, delayMs: 0.5 },
    sites: { nodes: [[1, 2], [3]], lines: [{ between: [0, 1], link: 0, delayMs: 100 }] },
    faults: [{ kind: "link", link: 1, nodes: [3], loss: 0.2, atMs: FAULT_MS - 5000, forMs: 5000 }],
    seconds: 30,
    sendIntervalMs: 20,
  },
} as const satisfies Record<string, Scenario>;
