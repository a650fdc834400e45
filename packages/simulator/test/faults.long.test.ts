import { describe, expect, it } from "vitest";
import type { Fault } from "../src/index.ts";
import { runSimulation } from "../src/internal.ts";
import type { Profile } from "../src/profile.ts";
import type { Counts } from "../src/runtime/counts.ts";
import type { TraceEvent } from "../src/runtime/trace.ts";
import type { Workload } from "../src/workloads/workload.ts";
import { BUSY, expectPasses } from "./run-cluster.ts";

/** The name of a counter that shows that a fault has happened. */
type Counted = Exclude<keyof Counts, "faults">;

const NODES = [1, 2, 3, 4, 5];
const others = NODES.filter((id) => id !== 2);

describe("per-packet faults occur, and all properties hold", () => {
  const cases: readonly (readonly [string, Partial<Profile>, Counted])[] = [
    ["loss", { loss: 0.05 }, "lost"],
    ["duplication", { duplication: 0.1 }, "duplicated"],
    ["reordering", { reordering: 0.1 }, "reordered"],
    ["corruption", { corruption: 0.03 }, "corrupted"],
    ["refused sends", { sendFailures: 0.03 }, "sendsRefused"],
    ["nodes that are slow", { packetMs: 1 }, "waited"],
    ["clocks that are wrong", { clockSkew: 0.1, clockOffsetMs: 1e9 }, "wrongClocks"],
  ];
  for (const [name, change, counted] of cases)
    it(name, async () => {
      const { counts, deliveries } = await expectPasses({ change });
      expect(counts[counted]).toBeGreaterThan(4);
      expect(deliveries).toBeGreaterThan(500);
      expect((await expectPasses({ seconds: 1 })).counts[counted]).toBe(0);
    });

  it("delay and jitter, which make the token go round slowly", async () => {
    /** Forming a ring takes a fixed number of rotations. */
    const formedMs = async (change: Partial<Profile>) => {
      let lastMs = 0;
      const check = ({ kind, nowMs }: TraceEvent) => {
        if (kind === "regular") lastMs = nowMs;
      };
      await expectPasses({ change, check });
      return lastMs;
    };
    expect(await formedMs({ delayMs: 8, jitterMs: 6 })).toBeGreaterThan(10 * (await formedMs({})));
  });
});

describe("a scheduled fault occurs, and all properties hold", () => {
  const at = 3000;
  const cases: readonly (readonly [string, Fault, Counted | null])[] = [
    ["a partition", { kind: "partition", atMs: at, sides: [[1, 2]], forMs: 1500 }, "separated"],
    [
      "every node alone",
      { kind: "partition", atMs: at, sides: NODES.map((id) => [id]), forMs: 900 },
      "separated",
    ],
    ["a node that nobody hears", { kind: "cut", atMs: at, from: [2], to: others, forMs: 2000 }, "separated"],
    ["a node that hears nobody", { kind: "cut", atMs: at, from: others, to: [2], forMs: 2000 }, "separated"],
    ["a period of loss", { kind: "network", atMs: at, loss: 0.3, forMs: 1500 }, "lost"],
    ["a period of corruption", { kind: "network", atMs: at, corruption: 0.3, forMs: 900 }, "corrupted"],
    ["a short pause", { kind: "pause", atMs: at, node: 3, forMs: 100 }, "waited"],
    ["a pause longer than the token timeout", { kind: "pause", atMs: at, node: 3, forMs: 2000 }, "waited"],
    [
      "a node that is slow for a while",
      { kind: "slow", atMs: at, node: 1, packetMs: 6, forMs: 1500 },
      "waited",
    ],
    ["a clock that runs fast", { kind: "clock", atMs: at, node: 2, rate: 1.1, forMs: 3000 }, null],
    ["a clock that runs slowly", { kind: "clock", atMs: at, node: 2, rate: 0.9, forMs: 3000 }, null],
    ["sends that fail", { kind: "full", atMs: at, node: 4, refuses: true, forMs: 500 }, "sendsRefused"],
    ["sends that wait", { kind: "full", atMs: at, node: 4, refuses: false, forMs: 500 }, "sendsHeld"],
    ["a crash", { kind: "crash", atMs: at, node: 1, forgets: false, forMs: 900 }, "restarts"],
    [
      "a crash with loss of the ring-id file",
      { kind: "crash", atMs: at, node: 1, forgets: true, forMs: 900 },
      "amnesias",
    ],
    ["a leave", { kind: "leave", atMs: at, node: 5, forMs: 900 }, "restarts"],
  ];
  for (const [name, fault, counted] of cases)
    it(name, async () => {
      const lines: string[] = [];
      const reader = { line: (line: string) => lines.push(line) };
      const { counts } = await expectPasses({ faults: [fault], reader });
      expect(counts.faults).toEqual({ [fault.kind]: 1 });
      if (counted !== null) expect(counts[counted]).toBeGreaterThan(0);
      expect(lines.filter((line) => line.includes("  fault  ")).length).toBe(1);
    });

  it("changes the ring when it lasts longer than the token timeout, and does not when it is shorter", async () => {
    const pause = (forMs: number) => expectPasses({ faults: [{ kind: "pause", atMs: at, node: 3, forMs }] });
    expect((await pause(100)).configurations).toBe((await expectPasses({ faults: [] })).configurations);
    expect((await pause(2000)).configurations).toBeGreaterThan((await pause(100)).configurations);
  });

  it("lets a paused node rejoin without forming a singleton ring (spec totem 13.3)", async () => {
    for (const seed of [1, 2, 3]) {
      const rings: string[] = [];
      const check = ({ nowMs, nodeId, kind, text }: TraceEvent) => {
        if (kind === "regular" && nodeId === 3 && nowMs > at) rings.push(text.split(": ")[1]!);
      };
      await expectPasses({
        seed,
        seconds: 14,
        faults: [{ kind: "pause", atMs: at, node: 3, forMs: 8000 }],
        check,
      });
      expect(rings[0]).toBe("1 2 3 4 5");
    }
  });

  it("removes a leaving node without a token timeout", async () => {
    const gone: number[] = [];
    const check = ({ nowMs, nodeId, kind }: { nowMs: number; nodeId: number; kind: string }) => {
      if (kind === "regular" && nodeId === 1 && nowMs > at) gone.push(nowMs - at);
    };
    await expectPasses({ faults: [{ kind: "leave", atMs: at, node: 5, forMs: 3000 }], check });
    await expectPasses({
      faults: [{ kind: "crash", atMs: at, node: 5, forgets: false, forMs: 3000 }],
      check,
    });
    expect(gone[0]).toBeLessThan(100);
    expect(gone.some((ms) => ms > 600 && ms < 1000)).toBe(true);
  });

  it("is drawn from each rate of a profile", async () => {
    const rates = [
      "partitions",
      "cuts",
      "degradations",
      "pauses",
      "slowdowns",
      "clockChanges",
      "fullQueues",
      "crashes",
      "blackouts",
      "leaves",
    ] as const;
    const kinds = [
      "partition",
      "cut",
      "network",
      "pause",
      "slow",
      "clock",
      "full",
      "crash",
      "blackout",
      "leave",
    ];
    for (const [i, rate] of rates.entries()) {
      const { faults } = await expectPasses({ change: { [rate]: 1, load: 5 }, seconds: 6 });
      expect(new Set(faults.map(({ kind }) => kind)), rate).toEqual(new Set([kinds[i]]));
    }
  });
});

describe("sequence numbers close to 2^32", () => {
  it("wrap for messages, tokens and rings without loss", async () => {
    const { counts } = await expectPasses({ change: { wrapWithin: 200 } });
    expect(counts.sequenceWraps).toBeGreaterThan(0);
    expect(counts.tokenSequenceWraps).toBeGreaterThan(0);
  });

  it("wrap while rings change and packets are lost", async () => {
    let rings = 0;
    for (let seed = 1; seed <= 3; seed++) {
      const { counts } = await expectPasses({
        seed,
        change: { wrapWithin: 60, loss: 0.03, partitions: 0.8, crashes: 0.3 },
      });
      expect(counts.sequenceWraps).toBeGreaterThan(0);
      rings += counts.ringSequenceWraps;
    }
    expect(rings).toBeGreaterThan(0);
  });
});

describe("processes", () => {
  it("join, leave and die in many groups", async () => {
    const { counts } = await expectPasses({ change: { churn: 0.6, groups: 30, processes: 8 } });
    expect(counts.joins).toBeGreaterThan(50);
    expect(counts.leaves).toBeGreaterThan(10);
    expect(counts.deaths).toBeGreaterThan(10);
  });

  it("multicast from 1 B to 1 MiB, as much as the ring takes", async () => {
    const sizes: number[] = [];
    const { counts } = await expectPasses({
      change: { load: 150, burst: 40, messageBytes: 1_048_576 },
      seconds: 4,
      check: ({ kind, text }) => {
        if (kind === "send") sizes.push(Number(/, (\d+) B/.exec(text)![1]));
      },
    });
    expect(Math.min(...sizes)).toBe(1);
    expect(counts.longestMessageBytes).toBeGreaterThan(500_000);
    expect(counts.messageBytes).toBeGreaterThan(5_000_000);
  });
});

it("a ring that ends without a scheduled fault violates L4", async () => {
  const workload: Workload = {
    engines: () => [],
    start: (cluster) => cluster.context.scheduler.queue.after(2000, () => cluster.node(2).leave()),
    end: () => {},
    settled: async () => {},
  };
  const { violation } = await runSimulation({
    seed: 1,
    nodeCount: 3,
    durationMs: 4000,
    profile: BUSY,
    workload,
  });
  expect(violation).toMatchObject({ property: "L4" });
});
