import { expect, it } from "vitest";
import type { TotemSettings } from "../src/ring/totem-config.ts";
import { seededRandom } from "../src/testing/virtual-network.ts";
import { FIXED_VISIT_BYTES, FIXED_WINDOW, ShapedRing } from "./shaped-ring.ts";

const FIRST_SEED = Number(process.env["TEST_SEED"] ?? 1);
const SEEDS = Array.from({ length: Number(process.env["SLOWDOWN_SEEDS"] ?? 3) }, (_, i) => FIRST_SEED + i);
/** From best to worst. */
const OUTCOMES = ["the same ring", "a new ring of all members", "an exclusion"] as const;

function drawSlowdown(seed: number) {
  const random = seededRandom(seed);
  const pick = <T>(...choices: T[]): T => choices[Math.floor(random() * choices.length)]!;
  const count = pick(2, 3, 3, 5, 5, 8);
  const ids = Array.from({ length: count }, (_, index) => index + 1);
  const sender = pick(...ids);
  const receivers = ids.filter((id) => id !== sender);
  const side = pick("uplink", "downlink");
  return {
    count,
    senders: [sender, ...pick([], [], [pick(...receivers)], receivers)],
    delayMs: pick(0.1, 1, 2, 5, 5, 10),
    queueBytes: pick(3e5, 1e6, 4e6, 1e7),
    sendsRuns: pick(true, false),
    failureTimeoutMs: pick(800, 800, 0),
    /** The window grows by one step in each rotation. */
    loadRotations: 10 + 40 * random(),
    side: side as "uplink" | "downlink",
    slowIds:
      side === "uplink" ? pick([sender], [sender], ids) : pick([pick(...receivers)], [receivers[0]!], ids),
    /** How many timeouts a full visit of the fixed window takes after the slowdown. */
    visitTimeouts: 0.25 * 16 ** random(),
    change: { kind: pick<"join" | "leave" | null>(null, "join", "leave"), afterTimeouts: 4 * random() ** 3 },
  };
}

function outcomeOf(slowdown: ReturnType<typeof drawSlowdown>, window: TotemSettings): number {
  const { failureTimeoutMs, side, visitTimeouts } = slowdown;
  // Spec totem 10.10 names this limit.
  const change =
    side === "downlink" && visitTimeouts > 2 ? { ...slowdown.change, kind: null } : slowdown.change;
  const count = slowdown.count + (change.kind === null ? 0 : 1);
  const ring = new ShapedRing({ ...slowdown, count, settings: () => ({ failureTimeoutMs, ...window }) });
  const makeChange = change.kind === null ? null : ring.prepare(change.kind);
  ring.load(slowdown.loadRotations * (2 + 1.5 * count * slowdown.delayMs));
  const timeoutMs = ring.nodes[0]!.totem.silenceLimitMs;
  const visitBytes = FIXED_VISIT_BYTES * (side === "uplink" ? count - 1 : 1);
  for (const id of slowdown.slowIds) ring[side](id).bytesPerMs = visitBytes / (visitTimeouts * timeoutMs);
  if (makeChange !== null) {
    ring.load(change.afterTimeouts * timeoutMs);
    makeChange();
  }
  ring.load((4 + 20 * visitTimeouts) * timeoutMs, () => ring.hasExcluded);
  return ring.hasExcluded ? 2 : Math.min(ring.ringSizes.length, 1);
}

it.each(SEEDS)(
  "a grown window survives what the fixed window survives: seed %d (spec totem 10.10)",
  (seed) => {
    const slowdown = drawSlowdown(seed);
    const [fixed, grown] = [outcomeOf(slowdown, FIXED_WINDOW), outcomeOf(slowdown, {})];
    const report = `${OUTCOMES[grown]} instead of ${OUTCOMES[fixed]} after ${JSON.stringify(slowdown)}`;
    expect(grown, report).toBeLessThanOrEqual(fixed);
  },
);
