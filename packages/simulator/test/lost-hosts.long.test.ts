import { describe, expect, it } from "vitest";
import { Violation } from "../src/checkers/violation.ts";
import { ReferenceViolation, runReference } from "../src/differential/compare.ts";
import { drawnFault, FAULT_KINDS } from "../src/differential/drawn-fault.ts";
import { compareRings, onRing } from "../src/differential/fault-sweep.ts";
import type { Fault } from "../src/faults/fault.ts";
import type { ScenarioOutcome } from "../src/faults/scenario.ts";
import { healthyNodes, WATCHDOG_SAFE_MS } from "../src/faults/unstable-nodes.ts";
import { checkUnstableCase, FAULT_MS, runScenario, unstableCase } from "../src/internal.ts";
import { PLAIN_QUORUM } from "../src/node/quorum-settings.ts";

/** The nightly suite `sweep unstable` raises it. */
const SEED_COUNT = Number(process.env["HOST_SEEDS"] ?? 6);
/** A few new seeds cannot be judged by a share, so only a whole sweep draws them. */
const FIRST_SEED = process.env["HOST_SEEDS"] ? Number(process.env["TEST_SEED"]) : 1;
/** By how much the sum of the lost hosts may exceed that of C. */
const HOSTS_FACTOR = 1.1;
/** The time limits. A violation of any other property fails the sweep at once. */
const TIME_LIMITS = ["L5", "U1", "U2"];
/** The share of the cases that may miss a time limit. About 1 % do, and 6 % without the quarantine. */
const SLOW_SHARE = 0.02;
/** No case may miss a time limit by more than this factor. */
const HARD_LIMIT_FACTOR = 2;
/** The exception: a mixed ring may fail to merge, or end in a storm of joins, as a ring of only C does at times. */
const UNMERGED = ["L5", "progress"];
/** The share of the cases that may do so. One of the first 1,000 does. */
const UNMERGED_SHARE = 0.01;

it("a sweep of unstable minorities does not stop the majority (spec totem 6.8)", {
  timeout: SEED_COUNT * 100_000,
}, async () => {
  const lost = { several: { ours: 0, c: 0 }, mixed: { ours: 0, c: 0 } };
  let slowCases = 0;
  let unmergedCases = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEED_COUNT; seed++) {
    const scenario = unstableCase(seed);
    const report = (text: string) =>
      console.log(
        `${text}\n  To repeat: TEST_SEED=${seed} HOST_SEEDS=1 npm test -- long -t "sweep of unstable"`,
      );
    // A ring with a C member has no quarantine, so it can only be compared with C.
    const isMixed = scenario.cTimingIds!.length > 0;
    const run = isMixed ? runScenario : checkUnstableCase;
    const outcome = await run(scenario)
      .catch((error: Error) => {
        if (!(error instanceof Violation && TIME_LIMITS.includes(error.property))) throw error;
        report(error.message);
        slowCases++;
        // The violation has ended the run before its remaining checks.
        return run({ ...scenario, limitFactor: HARD_LIMIT_FACTOR });
      })
      .catch((error: Error) => {
        report(error.message);
        if (!(isMixed && error instanceof Violation && UNMERGED.includes(error.property))) throw error;
        unmergedCases++;
      });
    if (outcome === undefined) continue;
    if (!isMixed && scenario.unstable.length === 1) continue;

    const count = ({ lostQuorum, withoutServiceMs }: ScenarioOutcome) =>
      healthyNodes(scenario).filter(
        (id) => lostQuorum.has(id) || withoutServiceMs.get(id)! > WATCHDOG_SAFE_MS,
      ).length;
    const ours = count(outcome);
    const c = await runReference(scenario).then(count, (error: Error) => {
      if (!(error instanceof ReferenceViolation)) throw error;
      report(`Not compared, because the ring of C violates ${error.message}`);
    });
    if (c === undefined) continue;
    if (ours > c) report(`${ours} healthy hosts are lost, and ${c} with C`);
    const sums = isMixed ? lost.mixed : lost.several;
    sums.ours += ours;
    sums.c += c;
  }
  console.log(`${slowCases} of ${SEED_COUNT} cases are slow, and ${unmergedCases} mixed rings do not merge`);
  console.log(`Healthy hosts lost: ${JSON.stringify(lost)}`);
  expect(unmergedCases).toBeLessThanOrEqual(UNMERGED_SHARE * SEED_COUNT);
  expect(slowCases).toBeLessThanOrEqual(SLOW_SHARE * SEED_COUNT);
  for (const [name, { ours, c }] of Object.entries(lost))
    expect(ours, `U4, ${name}`).toBeLessThanOrEqual(HOSTS_FACTOR * c);
});

/** `npm test -- faults` runs the whole comparison. */
it("a drawn rack failure costs each ring of the comparison that rack, and one failover", async () => {
  const seed = FAULT_KINDS.indexOf("rack");
  const scenario = drawnFault(seed);
  const cost = {
    fenced: 0,
    allFenced: scenario.suspects.flat(2).length,
    reset: 0,
    downSeconds: expect.closeTo(10, -1),
    stale: 0,
  };
  expect(await compareRings({ ...scenario, seconds: 20 }, seed)).toEqual({
    C: cost,
    "C again": cost,
    ours: cost,
    mixed: cost,
  });
});

// Chance decides a single run. Five in six end well, and one in three without the probation of links.
it("a lossy line between two sites with a quorum device usually costs only the site without the tie breaker", async () => {
  const line = { kind: "cut", loss: 0.55, atMs: FAULT_MS, forMs: 90_000 } as const;
  let goodRuns = 0;
  for (let seed = 1; seed <= 20; seed++) {
    const { lostQuorum, downtimeMs } = await runScenario({
      seed,
      nodeCount: 4,
      profile: { links: 1, delayMs: 0.5 },
      quorum: { ...PLAIN_QUORUM, deviceVotes: 1 },
      faults: [
        { ...line, from: [1, 2], to: [3, 4] },
        { ...line, from: [3, 4], to: [1, 2] },
      ],
      seconds: 90,
      sendIntervalMs: 1000,
    });
    if ([...lostQuorum].sort().join() === "3,4" && downtimeMs.get(1)! < 30_000) goodRuns++;
  }
  expect(goodRuns).toBeGreaterThan(12);
});

describe.each([
  ["knet", 1],
  ["udpu", 0],
])("on %s, our node 2 among C nodes, whose path to node 3 is broken (spec totem 6.8)", (_, links) => {
  const FAILOVER_MS = 8030;
  const cut = { kind: "cut", atMs: FAULT_MS, forMs: 80_000 } as const;
  const run = (faults: readonly Fault[]) =>
    runScenario({
      nodeCount: 3,
      profile: { links, delayMs: 0.5 },
      quorum: PLAIN_QUORUM,
      cTimingIds: [1, 3],
      faults: [{ ...cut, from: [2], to: [3] }, { ...cut, from: [3], to: [2] }, ...faults],
      seconds: 100,
      senders: [1, 2, 3],
      sendIntervalMs: 1000,
    });

  it("stalls the others at most once in three failovers, even after a reboot", async () => {
    const reboot = {
      kind: "crash",
      node: 2,
      forgets: false,
      atMs: FAULT_MS + 10_000,
      forMs: 10_000,
    } as const;
    const { lostQuorum, downtimeMs } = await run([reboot]);
    expect([...lostQuorum]).toEqual([]);
    // The exclusion, and up to three attempts in the minute that follows the reboot.
    expect(downtimeMs.get(1)).toBeLessThan(4 * FAILOVER_MS);
  });

  it("returns when node 1 needs it for quorum, even if it has missed the joins that say so", async () => {
    const atMs = FAULT_MS + 15_000;
    const { withoutServiceMs } = await run([
      { kind: "crash", node: 3, forgets: false, atMs, forMs: 65_000 },
      { kind: "cut", from: [1], to: [2], atMs, forMs: FAILOVER_MS + 2000 },
    ]);
    expect(withoutServiceMs.get(1)).toBeLessThan(3 * FAILOVER_MS);
  });
});

it("a run of the comparison has a limit on its events, so that no storm holds up the sweep", async () => {
  const idle = { faults: [], seconds: 3600, senders: [1], suspects: [] };
  expect(onRing(idle, "C", 1).maxEvents).toBeLessThan(Number.POSITIVE_INFINITY);
  await expect(runScenario(onRing({ ...idle, maxEvents: 1000 }, "C", 1))).rejects.toMatchObject({
    property: "progress",
  });
});
