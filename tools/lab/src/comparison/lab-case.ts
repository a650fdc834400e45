import type { Fault } from "@corosync/simulator";
import { FAULT_MS, randomCase, type Scenario } from "@corosync/simulator/internal";
import { SeededRandom } from "@corosync/simulator/seeded-random";
import type { Sites } from "../sites.ts";

/** A fault that a lab can inject. Its time counts from the start of the measurement. */
export type LabFault = { readonly atMs: number; readonly forMs: number } & (
  | {
      readonly kind: "cut" | "reject";
      readonly from: readonly number[];
      readonly to: readonly number[];
      /** The probability that a cut loses a packet. Default 1. */
      readonly loss?: number;
    }
  /** The daemon is stopped for `stoppedMs` each time that it has run for about a millisecond. */
  | { readonly kind: "starve"; readonly node: number; readonly stoppedMs: number }
  | { readonly kind: "loss"; readonly node: number; readonly link: number; readonly loss: number }
  | { readonly kind: "carrier" | "kill" | "crash" | "leave" | "pause"; readonly node: number }
);

/** What the program on a node multicasts. */
export interface Sender {
  readonly node: number;
  readonly intervalMs: number;
  readonly messageBytes: number;
}

/** A network, a load and faults for real daemons with the default settings. */
export interface LabCase {
  readonly nodeCount: number;
  /** The number of knet links, or 0 for udpu. */
  readonly links: number;
  readonly sites: Sites;
  /** None in an idle ring. */
  readonly senders: readonly Sender[];
  readonly faults: readonly LabFault[];
  /** Present if the faults last or repeat. */
  readonly unstable?: {
    /** The unstable nodes, whose own pauses do not count. */
    readonly nodes: readonly number[];
    /** The nodes that have no part in any fault, and so must stay in one ring. */
    readonly healthy: readonly number[];
    readonly forMs: number;
  };
}

const IDLE_CHANCE = 0.15;
const SHORT_QUEUE_CHANCE = 0.3;
/** A queue of 100 kB, which does not hold knet's longest packet for two hosts. */
const SHORT_QUEUE = { megabitsPerSecond: 10, queueMs: 80 };
/** The nodes that carry no load send this much, so that their pauses show too. */
const PROBE = { intervalMs: 500, messageBytes: 8 };

/** Node 1 sends 70 kB every 2 s to two nodes through a short queue. */
export const SHORT_QUEUE_CASE: LabCase = {
  nodeCount: 3,
  links: 1,
  sites: { nodes: [[1], [2, 3]], lines: [{ between: [0, 1], delayMs: 0, ...SHORT_QUEUE }] },
  senders: [
    { node: 1, intervalMs: 2000, messageBytes: 70_000 },
    ...[2, 3].map((node) => ({ node, ...PROBE })),
  ],
  faults: [],
};

/**
 * Adapts the simulator's random case of this seed to a lab. It adds what the simulator seldom or never
 * draws: idle rings, long messages through short queues, and lost carriers.
 */
export function labCase(seed: number): LabCase {
  const scenario = randomCase(seed);
  const { nodeCount = 3, profile, sites = { nodes: [], lines: [] } } = scenario;
  const random = new SeededRandom(Math.imul(seed, 0x85ebca6b));
  const isIdle = random.chance(IDLE_CHANCE);
  const hasShortQueues = sites.lines.length > 0 && random.chance(SHORT_QUEUE_CHANCE);
  const load = hasShortQueues
    ? {
        senders: [1 + random.below(nodeCount)],
        sendIntervalMs: 2000,
        messageBytes: random.pick([70_000, 200_000]),
      }
    : scenario;
  const lines = sites.lines
    .filter(({ link = 0 }) => link === 0)
    .map(({ link: _, ...line }) => (hasShortQueues ? { ...line, ...SHORT_QUEUE } : line));
  return {
    nodeCount,
    links: profile?.links ?? 0,
    sites: { nodes: sites.nodes, lines },
    senders: isIdle ? [] : sendersOf(nodeCount, load),
    faults: withoutOverlaps(scenario.faults.map(labFault)),
  };
}

function sendersOf(
  nodeCount: number,
  { senders = [1], sendIntervalMs = 10, messageBytes = 8 }: Partial<Scenario>,
): Sender[] {
  return Array.from({ length: nodeCount }, (_, i) => i + 1).map((node) =>
    senders.includes(node) ? { node, intervalMs: sendIntervalMs, messageBytes } : { node, ...PROBE },
  );
}

/** @throws RangeError for a fault that only the simulator has */
export function labFault(fault: Fault): LabFault {
  const time = { atMs: fault.atMs - FAULT_MS, forMs: fault.forMs };
  switch (fault.kind) {
    case "cut":
      return { ...fault, ...time };
    case "slow":
      return { kind: "starve", node: fault.node, stoppedMs: fault.packetMs, ...time };
    case "reject":
      return { kind: fault.kind, from: fault.from, to: fault.to, ...time };
    case "kill":
    case "crash":
    case "leave":
    case "pause":
      return { kind: fault.kind, node: fault.node, ...time };
    case "link": {
      // A lab cannot delay the packets of one host, so that fault becomes a lost carrier, like a total loss.
      const { link, loss = 1 } = fault;
      const node = fault.nodes[0]!;
      return loss < 1 ? { kind: "loss", node, link, loss, ...time } : { kind: "carrier", node, ...time };
    }
    default:
      throw new RangeError(`a lab cannot inject the fault "${fault.kind}"`);
  }
}

/** Keeps only the first of several faults that strike the same node, because a dead daemon cannot be paused. */
function withoutOverlaps(faults: readonly LabFault[]): LabFault[] {
  const nodes = faults.map((fault) => ("node" in fault ? fault.node : null));
  return faults.filter((_, i) => nodes[i] === null || nodes.indexOf(nodes[i]!) === i);
}
