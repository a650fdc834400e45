import { totemConfig } from "@corosync/totem";
import { endOf, type Fault } from "../faults/fault.ts";
import { FAULT_MS, type Scenario } from "../faults/scenario.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";

/** The time in which links come up and rings merge after the last failover. */
const AFTERMATH_MS = 10_000;

/** Draws a cluster of 2 to 16 nodes, and an event of ordinary maintenance that happens several times. */
export function maintenanceCase(seed: number): Scenario {
  const random = new SeededRandom(Math.imul(seed, 0x85ebca6b));
  const nodeCount = random.pick([2, 3, 3, 3, 4, 5, 2 + random.below(7), 2 + random.below(15)]);
  const ids = random.shuffled(Array.from({ length: nodeCount }, (_, i) => i + 1));
  /** Each order of magnitude is equally likely. */
  const between = (minMs: number, maxMs: number) => Math.round(minMs * (maxMs / minMs) ** random.next());
  const { tokenTimeoutMs, consensusMs } = totemConfig(
    nodeCount,
    random.chance(0.5) ? { tokenTimeoutMs: between(1000, 30_000) } : {},
  );
  const node = ids[0]!;
  const onSwitch = ids.slice(0, random.pick([nodeCount, 1 + random.below(nodeCount)]));
  const forMs = between(1000, 30_000);
  const cut = (atMs: number): Fault => ({ kind: "partition", sides: [[node]], atMs, forMs });
  const event = random.pick<(atMs: number, round: number) => Fault>([
    (atMs) => ({ kind: "pause", node, atMs, forMs }),
    cut,
    (atMs) => ({ kind: "partition", sides: onSwitch.map((id) => [id]), atMs, forMs }),
    (atMs) => ({ kind: "crash", node, forgets: false, atMs, forMs }),
    (atMs, round) => ({ kind: "leave", node: ids[round % nodeCount]!, atMs, forMs }),
    (atMs, round) => (round % 3 === 2 ? { kind: "leave", node, atMs, forMs: 1000 } : cut(atMs)),
  ]);
  const periodMs = forMs + between(2000, 20_000);
  const length = 2 + random.below(Math.ceil(70_000 / periodMs));
  const faults = Array.from({ length }, (_, round) => event(FAULT_MS + round * periodMs, round));
  const endMs = endOf(faults.at(-1)!) + tokenTimeoutMs + consensusMs + AFTERMATH_MS;
  return {
    seed,
    nodeCount,
    cTimingIds: random.chance(0.25) ? random.shuffled(ids).slice(0, 1 + random.below(nodeCount - 1)) : [],
    profile: { links: random.pick([0, 1, 1, 2]), delayMs: 1, tokenTimeoutMs },
    faults,
    seconds: Math.ceil((endMs - FAULT_MS) / 1000),
    senders: ids,
    sendIntervalMs: 1000,
  };
}
