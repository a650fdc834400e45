import { SeededRandom } from "../runtime/seeded-random.ts";
import { endOf, type Fault } from "./fault.ts";
import { FAULT_MS, type Scenario } from "./scenario.ts";

/** The cuts begin within this time, so that some of them interrupt a membership change that another has caused. */
const CUTS_WITHIN_MS = 10_000;
const CUT_MIN_MS = 1000;
const CUT_MAX_MS = 25_000;
const CUTS_MAX = 6;

/**
 * Draws up to six cuts among 3 to 8 nodes, on udpu or knet, idle or busy. Even seeds have a failure timeout. The
 * scenario ends with its last cut, so its `mergeMs` is the time from the repair to one ring.
 */
export function randomCuts(seed: number): Scenario {
  const random = new SeededRandom(Math.imul(seed, 0x85ebca6b));
  const nodeCount = 3 + random.below(6);
  const ids = Array.from({ length: nodeCount }, (_, i) => i + 1);
  const faults = Array.from({ length: 1 + random.below(CUTS_MAX) }, () => drawCut(random, ids)).flat();
  return {
    seed,
    nodeCount,
    profile: {
      links: random.pick([0, 1]),
      delayMs: random.pick([1, 1, 5, 20]),
      jitterMs: random.pick([0.1, 2]),
      loss: random.pick([0, 0, 0, 0.01]),
      failureTimeoutMs: seed % 2 === 0 ? random.pick([800, 1000, 2000]) : 0,
    },
    faults,
    seconds: (Math.max(...faults.map(endOf)) - FAULT_MS) / 1000,
    senders: random.shuffled(ids).slice(0, random.pick([0, 1, 1, 1, 2, nodeCount])),
    sendIntervalMs: 150,
  };
}

function drawCut(random: SeededRandom, ids: readonly number[]): Fault[] {
  const atMs = FAULT_MS + random.below(CUTS_WITHIN_MS);
  const forMs = CUT_MIN_MS + random.below(CUT_MAX_MS - CUT_MIN_MS);
  const order = random.shuffled(ids);
  const nearCount = random.pick([1, 1, 1, 1 + random.below(ids.length - 1)]);
  const near = order.slice(0, nearCount);
  const rest = order.slice(nearCount);
  const far = rest.slice(0, random.pick([1, 1, 1 + random.below(rest.length), rest.length]));
  const there: Fault = { kind: "cut", from: near, to: far, atMs, forMs };
  const back: Fault = { kind: "cut", from: far, to: near, atMs, forMs };
  return random.pick([[there], [back], [there, back]]);
}
