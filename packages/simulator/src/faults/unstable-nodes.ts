import { totemConfig } from "@corosync/totem/internal";
import { Violation } from "../checkers/violation.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";
import type { Fault } from "./fault.ts";
import { FAULT_MS, runScenario, type Scenario, type ScenarioOutcome } from "./scenario.ts";

/** A fault of one node that lasts or repeats. */
export type Instability = (
  | { readonly kind: "loss"; readonly incoming: number; readonly outgoing: number }
  | { readonly kind: "mtu"; readonly passesBytes: number }
  | { readonly kind: "slow"; readonly packetMs: number }
  | { readonly kind: "pause" | "kill" | "leave" }
) & {
  /** The node is faulty for `downMs`, then healthy for `upMs`, and so on. By default it is always faulty. */
  readonly period?: { readonly downMs: number; readonly upMs: number };
};

/** The longest time without service that is safe under a watchdog of 60 s, which is fed every 10 s. */
export const WATCHDOG_SAFE_MS = 45_000;

const NO_CARRIER = { kind: "loss", incoming: 1, outgoing: 1 } as const;

/** The faults of a node up to `seconds` after `FAULT_MS`. @param peers the nodes whose paths to it lose packets */
export function unstableFaults(
  node: number,
  peers: readonly number[],
  instability: Instability,
  seconds: number,
  firstMs = FAULT_MS,
): Fault[] {
  const endMs = FAULT_MS + seconds * 1000;
  const { downMs, upMs } = instability.period ?? { downMs: endMs, upMs: 0 };
  const faults: Fault[] = [];
  for (let atMs = firstMs; atMs < endMs; atMs += downMs + upMs) {
    const time = { atMs, forMs: Math.min(downMs, endMs - atMs) };
    if (instability.kind === "loss") {
      const { incoming, outgoing } = instability;
      if (incoming > 0) faults.push({ kind: "cut", from: peers, to: [node], loss: incoming, ...time });
      if (outgoing > 0) faults.push({ kind: "cut", from: [node], to: peers, loss: outgoing, ...time });
    } else if (instability.kind === "mtu")
      faults.push({ kind: "link", link: 0, nodes: [node], passesBytes: instability.passesBytes, ...time });
    else if (instability.kind === "slow")
      faults.push({ kind: "slow", node, packetMs: instability.packetMs, ...time });
    else faults.push({ kind: instability.kind, node, ...time });
  }
  return faults;
}

/** A scenario in which a minority of the nodes is unstable, and programs send on the healthy ones. */
export interface UnstableCase extends Scenario {
  readonly nodeCount: number;
  readonly unstable: readonly {
    readonly node: number;
    readonly peers: readonly number[];
    readonly instability: Instability;
  }[];
}

/** Draws a cluster, any minority of its nodes, and a fault for each of them that lasts or repeats for two minutes. */
export function unstableCase(seed: number, nodeCountMax = 16): UnstableCase {
  const random = new SeededRandom(Math.imul(seed, 0xc2b2ae35));
  const nodeCount = Math.min(
    nodeCountMax,
    random.pick([3, 3, 3, 4, 5, 5, 3 + random.below(5), 3 + random.below(14)]),
  );
  const ids = random.shuffled(Array.from({ length: nodeCount }, (_, i) => i + 1));
  const count = 1 + random.below(Math.floor((nodeCount - 1) / 2));
  const seconds = 120;
  // It has its own generator, so that the other faults of a seed do not depend on it.
  const lengths = new SeededRandom(Math.imul(seed, 0x27d4eb2f));
  const unstable = ids.slice(0, count).map((node) => {
    const drawn = drawInstability(random);
    const others = random.shuffled(ids.filter((id) => id !== node));
    const isPartial = drawn.kind === "loss" && random.chance(0.25);
    const losesByLength = drawn.kind === "loss" && !isPartial && lengths.chance(0.2);
    const instability: Instability = losesByLength
      ? { kind: "mtu", passesBytes: lengths.pick([500, 1000]), ...(drawn.period && { period: drawn.period }) }
      : drawn;
    return {
      node,
      peers: isPartial ? others.slice(0, 1 + random.below(others.length)) : others,
      instability,
    };
  });
  return {
    seed,
    nodeCount,
    unstable,
    profile: {
      links: random.pick([0, 1, 1]),
      encryption: random.pick([0, 0, 1]),
      failureTimeoutMs: random.pick([0, 0, 0, 800, 2000]),
      delayMs: random.pick([0.5, 1, 2]),
    },
    faults: unstable.flatMap(({ node, peers, instability }) =>
      unstableFaults(node, peers, instability, seconds, FAULT_MS + random.below(10_000)),
    ),
    seconds,
    senders: ids.slice(count),
    sendIntervalMs: Math.max(700, 150 * (nodeCount - count)),
    messageBytes: random.pick([64, 1000]),
    cTimingIds: random.chance(0.25) ? random.shuffled(ids).slice(0, 1 + random.below(nodeCount - 1)) : [],
  };
}

function drawInstability(random: SeededRandom): Instability {
  // From 0.1 s to 50 s, with each order of magnitude equally likely.
  const duration = () => Math.round(100 * 500 ** random.next());
  const period = { downMs: duration(), upMs: duration() };
  const loss = random.below(21) / 20;
  const sometimes = random.chance(0.3) ? { period } : {};
  return random.pick<Instability>([
    { kind: "loss", incoming: loss, outgoing: 0, ...sometimes },
    { kind: "loss", incoming: 0, outgoing: loss, ...sometimes },
    { kind: "loss", incoming: loss, outgoing: random.below(21) / 20, ...sometimes },
    { ...NO_CARRIER, period },
    { kind: "pause", period },
    { kind: "kill", period },
    { kind: "slow", packetMs: random.pick([5, 20, 50, 200, 1000]), ...sometimes },
  ]);
}

/** The nodes without a fault. If only some paths of a node are faulty, their other ends are just as much to blame. */
export function healthyNodes({ nodeCount, unstable, senders = [] }: UnstableCase): readonly number[] {
  const involved = unstable.flatMap(({ peers }) => (peers.length < nodeCount - 1 ? peers : []));
  return senders.filter((id) => !involved.includes(id));
}

/**
 * Runs a case, and checks that the unstable nodes do not stop the healthy ones (spec totem 19). Several unstable nodes
 * can cost a healthy host, which only a sum over many cases can judge.
 * @throws Violation
 */
export async function checkUnstableCase(scenario: UnstableCase): Promise<ScenarioOutcome> {
  const { nodeCount, unstable, profile, limitFactor = 1 } = scenario;
  const outcome = await runScenario(scenario);
  const { tokenTimeoutMs, consensusMs } = totemConfig(nodeCount);
  const longestMs = Math.round(Math.max(0, ...outcome.outages.map(({ ms }) => ms)));
  // The rule acts after a failover and 8 s, and the lossy node then has to be told.
  const oneNodeMs = tokenTimeoutMs + consensusMs + 12_000;
  const longestMaxMs = limitFactor * (unstable.length === 1 ? oneNodeMs : WATCHDOG_SAFE_MS);
  if (longestMs > longestMaxMs)
    throw new Violation("U1", `the longest outage is ${longestMs} ms, but the limit is ${longestMaxMs} ms`);
  // Outages may repeat for ever, as long as the deliveries in between make up for their part beyond the timeout.
  const allowedMs = profile?.failureTimeoutMs || tokenTimeoutMs;
  const excessMaxMs = 2 * (longestMaxMs - allowedMs);
  let excessMs = 0;
  let resumedMs = 0;
  for (const { atMs, ms } of outcome.outages) {
    excessMs = Math.max(0, excessMs - (atMs - resumedMs)) + Math.max(0, ms - allowedMs);
    resumedMs = atMs + ms;
    if (excessMs > excessMaxMs)
      throw new Violation(
        "U2",
        `the outages add up to an excess of ${Math.round(excessMs)} ms, but the limit is ${excessMaxMs} ms`,
      );
  }
  if (unstable.length > 1) return outcome;
  const healthy = healthyNodes(scenario);
  for (const { atMs, nodeId, members } of outcome.rings) {
    const missing = healthy.find((id) => !members.split(" ").includes(String(id)));
    if (healthy.includes(nodeId) && missing !== undefined)
      throw new Violation(
        "U3",
        `node ${nodeId} installs a ring of ${members} after ${Math.round(atMs)} ms, without the healthy node ${missing}`,
      );
  }
  return outcome;
}
