import { describe, expect, it } from "vitest";
import { Scheduler } from "../runtime/scheduler.ts";
import { formed, merging, staysIdle, type WatchedCluster, wakesUp } from "./liveness-checker.ts";

const TIMES = {
  tokenTimeoutMs: 1000,
  consensusMs: 1200,
  joinMs: 50,
  holdMs: 180,
  mergeMs: 200,
  failureTimeoutMs: 0,
  quarantineMs: 5000,
};

/** A cluster of three nodes that follows the test's script. */
class HandMade implements WatchedCluster {
  readonly ids = [1, 2, 3];
  readonly linkUpMs = 0;
  readonly separations = new Map<number, { kind: string }>();
  ringConfigs = [TIMES, TIMES, TIMES];
  readonly nodes: WatchedCluster["nodes"][number][] = [{ pausedForMs: 0, clients: [] }];
  readonly context = {
    faultsMs: 0,
    scheduler: new Scheduler(),
    profile: { clockSkew: 0, delayMs: 1, jitterMs: 1 },
    checks: { rings: { tokens: { passed: 0 }, order: { messages: 0 } } },
  };
  #rings: readonly (readonly number[])[] = [[1], [2], [3]];
  readonly #totems = new Map(
    this.ids.map((id) => [id, { state: "operational", ringId: { sequence: 4 * id } }]),
  );

  at(ms: number, work: () => void): this {
    this.context.scheduler.queue.after(ms, work);
    return this;
  }

  ringsAt(ms: number, ...rings: readonly (readonly number[])[]): this {
    return this.at(ms, () => {
      this.#rings = rings;
    });
  }

  stateAt(ms: number, id: number, state: string, sequence = 4 * id): this {
    return this.at(ms, () => this.#totems.set(id, { state, ringId: { sequence } }));
  }

  isOneRing(ids: readonly number[]): boolean {
    return this.#rings.some((ring) => ring.join() === ids.join());
  }

  node(id: number) {
    return { totem: { ...this.#totems.get(id)!, separations: this.separations } };
  }

  describeStates(): string {
    return `rings ${this.#rings.map((ids) => ids.join("+")).join(" ")}`;
  }
}

describe("L1: every component becomes one ring within a bound", () => {
  // 1000 + (3 + 2) * 1200 + 10 * 50, and 2000 for the synchronization.
  const BOUND_MS = 9500;

  it("accepts an existing ring, and one that forms at the last moment", async () => {
    await formed(new HandMade(), [[1], [2], [3]]);
    await formed(new HandMade().ringsAt(BOUND_MS, [1, 2, 3]), [[1, 2, 3]]);
  });

  it("detects a ring that never forms, forms too late, or lacks a node", async () => {
    const whole = [[1, 2, 3]];
    await expect(formed(new HandMade(), whole)).rejects.toThrow(
      "L1: no ring of 1+2+3 after 9500 ms: rings 1 2 3",
    );
    await expect(formed(new HandMade().ringsAt(BOUND_MS + 1, [1, 2, 3]), whole)).rejects.toThrow(/^L1: /);
    await expect(formed(new HandMade().ringsAt(10, [1, 2], [3]), whole)).rejects.toThrow(/^L1: /);
  });

  it("allows for a quarantine only after faults that can justify it", async () => {
    const lateAfter = (faultsMs: number) => {
      const cluster = new HandMade().ringsAt(BOUND_MS + TIMES.quarantineMs, [1, 2, 3]);
      cluster.separations.set(3, { kind: "quarantined" });
      cluster.context.faultsMs = faultsMs;
      return formed(cluster, [[1, 2, 3]]);
    };
    await lateAfter(8001);
    await expect(lateAfter(8000)).rejects.toThrow(/^L1: /);
  });

  it.each([
    {
      what: "three failovers and two probe intervals for a self-quarantine",
      kind: "withdrawn",
      allowedMs: 12_400,
    },
    {
      what: "one failover and two probe intervals for a ring of a node's own",
      kind: "alone",
      allowedMs: 4400,
    },
  ])("allows $what", async ({ kind, allowedMs }) => {
    const lateBy = (ms: number) => {
      const cluster = new HandMade().ringsAt(BOUND_MS + ms, [1, 2, 3]);
      cluster.separations.set(3, { kind });
      return formed(cluster, [[1, 2, 3]]);
    };
    await lateBy(allowedMs);
    await expect(lateBy(allowedMs + 1)).rejects.toThrow(/^L1: /);
  });

  it("requires all components at the same time", async () => {
    const parts = [[1, 2], [3]];
    await formed(new HandMade().ringsAt(10, [1, 2], [3]), parts);
    await expect(formed(new HandMade().ringsAt(10, [1, 2]), parts)).rejects.toThrow(
      /^L1: no ring of 1\+2 and 3 /,
    );
    const inTurn = new HandMade().ringsAt(10, [1, 2]).ringsAt(20, [1], [2], [3]);
    await expect(formed(inTurn, parts)).rejects.toThrow(/^L1: /);
  });

  it("extends the bound exactly for slow clocks, paused nodes and long timeouts", async () => {
    const changes: [extraMs: number, change: (cluster: HandMade) => void][] = [
      [1500, (cluster) => Object.assign(cluster.context.profile, { clockSkew: 0.1 })],
      [700, (cluster) => cluster.nodes.push({ pausedForMs: 700, clients: [] })],
      [3000, (cluster) => cluster.ringConfigs.push({ ...TIMES, tokenTimeoutMs: 4000 })],
    ];
    for (const [extraMs, change] of changes)
      for (const lateMs of [0, 1]) {
        const cluster = new HandMade().ringsAt(BOUND_MS + extraMs + lateMs, [1, 2, 3]);
        change(cluster);
        const verdict = formed(cluster, [[1, 2, 3]]);
        if (lateMs === 0) await verdict;
        else await expect(verdict).rejects.toThrow(/^L1: /);
      }
  });
});

describe("L2: rings that can reach each other merge within the hold and merge timeouts", () => {
  // 180 + 200, plus seven packet delays of 2, plus 1.
  const BOUND_MS = 395;

  it("accepts a node that changes its ring at the last moment", async () => {
    await merging(new HandMade().stateAt(BOUND_MS, 2, "gather"), [1, 2, 3]);
    await merging(new HandMade().stateAt(BOUND_MS, 2, "operational", 16), [1, 2, 3]);
  });

  it("detects rings that merge too late or never", async () => {
    await expect(merging(new HandMade(), [1, 2, 3])).rejects.toThrow(
      "L2: rings did not begin to merge within 395 ms: rings 1 2 3",
    );
    await expect(merging(new HandMade().stateAt(BOUND_MS + 1, 2, "gather"), [1, 2, 3])).rejects.toThrow(
      /^L2: /,
    );
    await expect(merging(new HandMade().stateAt(10, 2, "operational"), [1, 2, 3])).rejects.toThrow(/^L2: /);
  });

  it("ignores a node outside the given set", async () => {
    // With six packet delays the bound is 393 ms.
    await merging(new HandMade().stateAt(393, 2, "gather"), [1, 2]);
    await expect(merging(new HandMade().stateAt(10, 3, "gather"), [1, 2])).rejects.toThrow(/^L2: .* 393 ms/);
  });
});

describe("L3: an idle ring is quiet, and wakes up for a message", () => {
  /** Makes the token rotate this many times, spread evenly over the 2000 ms that are watched. */
  function rotating(rotations: number): HandMade {
    const cluster = new HandMade();
    const { tokens } = cluster.context.checks.rings;
    tokens.passed = 1000; // before it was watched
    for (let i = 1; i <= rotations; i++)
      cluster.at((2000 / rotations) * i, () => {
        tokens.passed += 3;
      });
    return cluster;
  }

  it("accepts one rotation per hold interval, plus two", async () => {
    await staysIdle(rotating(0));
    await staysIdle(rotating(13));
  });

  it("detects a token that rotates faster", async () => {
    await expect(staysIdle(rotating(14))).rejects.toThrow(
      /^L3: the idle ring makes 14 rotations in 2000 ms, 13\.1/,
    );
    const slower = rotating(13);
    slower.ringConfigs = [{ ...TIMES, holdMs: 200 }];
    await expect(staysIdle(slower)).rejects.toThrow(/^L3: .* 13 rotations in 2000 ms, 12 at most/);
  });

  /** Makes a cluster that orders a client's message after `ms`, or never for null. The token moves meanwhile. */
  function answering(ms: number | null) {
    const cluster = new HandMade();
    const { order } = cluster.context.checks.rings;
    order.messages = 7; // before it sent
    cluster.at(5, () => cluster.context.checks.rings.tokens.passed++);
    const wrong = () => {
      throw new Error("this client can not send");
    };
    cluster.nodes.push({
      pausedForMs: 0,
      clients: [
        { gone: true, group: {}, send: wrong },
        { gone: false, group: null, send: wrong },
        {
          gone: false,
          group: {},
          send: () => {
            if (ms !== null) cluster.at(ms, () => order.messages++);
          },
        },
      ],
    });
    return cluster;
  }

  it("accepts a message sent after five packet delays, and a cluster without clients", async () => {
    await wakesUp(answering(11));
    await wakesUp(new HandMade());
  });

  it("detects a delayed message", async () => {
    await expect(wakesUp(answering(12))).rejects.toThrow(
      "L3: the idle ring lets a message wait for more than 11 ms",
    );
    await expect(wakesUp(answering(null))).rejects.toThrow(/^L3: /);
  });
});
