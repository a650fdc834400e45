/**
 * Steps the hosts' clocks, and compares the service's time with virtual time.
 *
 * In some runs, only a fixed minority has wrong clocks. In the other runs, all clocks are stepped together, and an
 * administrator sets the time back. Each step is an hour or more, so the drift of the monotonic clocks cannot hide it.
 */
import assert from "node:assert/strict";
import type { InlineRunner, Machine } from "@corosync/service/internal";
import { afterAll, expect, it } from "vitest";
import type { Cluster } from "../src/cluster.ts";
import { PROFILES } from "../src/profile.ts";
import { SeededRandom } from "../src/runtime/seeded-random.ts";
import { runService } from "../src/simulate-service.ts";
import { ServiceWorkload } from "../src/workloads/service-workload.ts";
import { Administrator } from "./administrator.ts";
import { type Lease, type Leases, leases } from "./clock-service.ts";

/** The nightly suite `sweep service-history` raises it. */
const SEED_COUNT = Math.ceil(Number(process.env["SERVICE_SEEDS"] ?? 10) / 5);
const FIRST_SEED = Number(process.env["TEST_SEED"]);
const DURATION_MS = 20_000;
const HOUR_MS = 3_600_000;
/** The time of day at the beginning of a run, which leaves room for steps backwards. */
const BASE_MS = 100_000 * HOUR_MS;
const STEP_SIZES_MS = [HOUR_MS, 24 * HOUR_MS, 8760 * HOUR_MS];
/** Much more than the drift in a run, and much less than a step. */
const SLACK_MS = 30_000;
/** How long a round may take to follow the clocks. */
const FOLLOW_MS = 2500;
const LEASE_MS = { short: 6000, long: HOUR_MS / 2 };
/** A timer counts from its sender's estimate of the time, which lags if that node's monotonic clock is slow. */
const LAG_MS = 2500;
const FASTEST_RATE = 1.1;
/** A merge passes over a time that is ahead of the other nodes by more than this. */
const FAR_AHEAD_MS = 60_000;

type Client = ReturnType<ReturnType<typeof leases>["createClient"]>;

interface Run {
  readonly seed: number;
  readonly nodeCount: number;
  readonly requireQuorum: boolean;
  readonly stepped: "a minority" | "all nodes";
}

const totals = { seeds: 0, answers: 0, steps: 0, followed: 0, expiries: 0 };
afterAll(() => {
  const { seeds, ...others } = totals;
  // A few seeds are too small a sample.
  if (seeds < 4) return;
  for (const [kind, count] of Object.entries(others)) expect(count, kind).toBeGreaterThan(seeds);
});

class ClockWorkload extends ServiceWorkload<Leases, Client, undefined> {
  #admin!: Administrator;
  readonly #random: SeededRandom;
  /** The ids of the nodes whose clocks are stepped. */
  #steppedIds: readonly number[] = [];
  /** The offset of the majority's clocks from virtual time, and the highest such offset since the last reset. */
  #offsetMs = BASE_MS;
  #highestOffsetMs = BASE_MS;
  /** The virtual times of the last step of the majority's clocks, the last round's start, and the last reset's end. */
  readonly #lastMs = { step: 0, round: 0, reset: -1 };
  /** The virtual times at which a round has continued from a state that was read from disk. */
  readonly #outagesMs: number[] = [];
  /** The virtual time at which each lease has first expired. */
  readonly #expiries = new Map<number, { readonly lease: Lease; readonly atMs: number }>();
  #lastId = 0;

  constructor(readonly kind: Run) {
    super(
      leases(kind.requireQuorum),
      {
        operate: (client, random) => this.#operate(client, random),
        check: (state) => this.#check(state),
        checkAtEnd: (state) => this.#checkTimers(state),
      },
      { seed: kind.seed, durationMs: DURATION_MS },
    );
    this.#random = new SeededRandom(kind.seed ^ 0xc10c);
  }

  override start(cluster: Cluster): void {
    super.start(cluster);
    const random = this.#random;
    const { ids } = cluster;
    const minority = random.shuffled(ids).slice(0, Math.floor((ids.length - 1) / 2));
    this.#steppedIds = this.kind.stepped === "all nodes" ? ids : minority;
    for (const nodeId of ids) cluster.disk(nodeId).timeOfDayOffsetMs = BASE_MS;
    this.#admin = new Administrator(cluster, this.service.ipcName);
    const pausesMs = this.kind.stepped === "all nodes" ? [300, 1500, 4000] : [300, 1500];
    this.#admin.repeat(
      () => random.pick(pausesMs),
      () => this.#disturb(),
    );
  }

  override end(): void {
    super.end();
    this.#admin.hasEnded = true;
  }

  override async settled(cluster: Cluster): Promise<void> {
    await cluster.context.scheduler.runUntil(this.#admin.nowMs + 2 * LEASE_MS.short);
    await super.settled(cluster);
  }

  protected override runner(createMachine: () => Machine, delayMs: () => number): InlineRunner {
    return super.runner(() => this.#watched(createMachine()), delayMs);
  }

  #watched(machine: Machine): Machine {
    let isFromDisk = false;
    return {
      run: (task) => {
        if (task.type === "prepare") {
          const usesOwnState = task.parts.length > 1 || task.parts[0]!.source === null;
          if (isFromDisk && usesOwnState) this.#outagesMs.push(this.#admin.nowMs);
          isFromDisk ||= task.isFromDisk === true;
        } else if (task.type === "start") {
          isFromDisk = false;
          this.#lastMs.round = this.#admin.nowMs;
        }
        return machine.run(task);
      },
    };
  }

  async #disturb(): Promise<void> {
    const { cluster, nowMs } = this.#admin;
    const random = this.#random;
    // A new state starts at the time of the clocks that are present.
    if (this.servedAtMs === null) return;
    if (this.#highestOffsetMs > this.#offsetMs && random.chance(0.6)) return this.#reset();
    const offsetMs = BASE_MS + random.pick([-1, 0, 1, 1]) * random.pick(STEP_SIZES_MS);
    cluster.event(
      0,
      "fault",
      0,
      () => `the clocks of ${this.#steppedIds} are off by ${offsetMs - BASE_MS} ms`,
    );
    for (const nodeId of this.#steppedIds) cluster.disk(nodeId).timeOfDayOffsetMs = offsetMs;
    totals.steps++;
    if (this.kind.stepped === "a minority") return;
    this.#lastMs.step = nowMs;
    this.#offsetMs = offsetMs;
    this.#highestOffsetMs = Math.max(this.#highestOffsetMs, offsetMs);
  }

  async #reset(): Promise<void> {
    const admin = this.#admin;
    const beganMs = admin.nowMs;
    this.#lastMs.reset = Number.POSITIVE_INFINITY;
    const result = await admin.ask(this.#random.pick(admin.cluster.nodes), (client) => client.resetTime());
    this.#lastMs.reset = admin.nowMs;
    // Without `requireQuorum`, the reset may have reached only a partition.
    if (result !== null && this.kind.requireQuorum && this.#knewClocksAt(beganMs))
      this.#highestOffsetMs = this.#offsetMs;
  }

  /** Returns true if the current round had had enough time to learn the majority's clocks. */
  #knewClocksAt(atMs: number): boolean {
    return atMs > Math.max(this.#lastMs.step, this.#lastMs.round) + FOLLOW_MS;
  }

  async #operate(client: Client, random: SeededRandom): Promise<void> {
    if (random.chance(0.7)) return;
    const sentAtMs = this.#admin.nowMs;
    const highestBeforeMs = this.#highestOffsetMs;
    const delayMs = random.pick([LEASE_MS.short, LEASE_MS.long]);
    const { now, members } = await client.take({ id: ++this.#lastId, sentAtMs, delayMs });
    totals.answers++;
    const isPartitionOfWrongClocks =
      this.kind.stepped === "a minority" && members.every((nodeId) => this.#steppedIds.includes(nodeId));
    if (isPartitionOfWrongClocks) return;
    const aheadMs = now - this.#admin.nowMs - Math.max(highestBeforeMs, this.#highestOffsetMs);
    assert.ok(aheadMs < SLACK_MS, `now is ${aheadMs} ms ahead of the majority's clocks on nodes ${members}`);
    if (!this.#knewClocksAt(sentAtMs)) return;
    const behindMs = sentAtMs + this.#offsetMs - now;
    assert.ok(behindMs < SLACK_MS, `now is ${behindMs} ms behind the majority's clocks on nodes ${members}`);
    totals.followed++;
  }

  #check({ decrease, expired }: Leases): void {
    const atMs = this.#admin.nowMs;
    for (const lease of expired) this.#expiries.getOrInsert(lease.id, { lease, atMs });
    if (decrease === null || this.#lastMs.reset >= decrease.sinceMs) return;
    const mayBeMerge = !this.kind.requireQuorum && this.#lastMs.round >= decrease.sinceMs;
    assert.ok(mayBeMerge && decrease.byMs > FAR_AHEAD_MS, `now has decreased by ${decrease.byMs} ms`);
  }

  #checkTimers({ pending }: Leases): void {
    const late = pending.values().find(({ delayMs }) => delayMs === LEASE_MS.short);
    assert.equal(late, undefined, `the timer that was set at ${late?.sentAtMs} ms has not fired`);
    // The clocks measure an outage. A service with `requireQuorum` then has a majority's clocks.
    const trustsWrongClocks = this.kind.stepped === "all nodes" || !this.kind.requireQuorum;
    for (const { lease, atMs } of this.#expiries.values()) {
      const { sentAtMs, delayMs } = lease;
      // A node that receives the state may run its timers before the state's holder does.
      const hadOutage = this.#outagesMs.some((ms) => ms >= sentAtMs && ms < atMs + FOLLOW_MS);
      if (hadOutage && trustsWrongClocks) continue;
      assert.ok(
        atMs - sentAtMs > delayMs / FASTEST_RATE - LAG_MS,
        `a timer of ${delayMs} ms was set at ${Math.round(sentAtMs)} ms, and has fired at ${Math.round(atMs)} ms`,
      );
      totals.expiries++;
    }
  }
}

const runs = Array.from({ length: SEED_COUNT }, (_, offset) => FIRST_SEED + offset).map(
  (seed): Run => ({
    seed,
    nodeCount: seed % 5 === 0 ? 5 : 3,
    requireQuorum: seed % 2 === 1,
    stepped: seed % 4 < 2 ? "all nodes" : "a minority",
  }),
);

it.each(runs)(
  "now and the timers keep their rules if $stepped of $nodeCount step the clocks, requireQuorum $requireQuorum, seed $seed",
  async (run) => {
    totals.seeds++;
    // Few faults leave rounds that last long enough to follow the clocks.
    const rate = run.stepped === "all nodes" ? 0.05 : 0.15;
    await runService(new ClockWorkload(run), {
      nodeCount: run.nodeCount,
      profile: {
        ...PROFILES.calm,
        load: 0,
        tokenTimeoutMs: PROFILES.chaos.tokenTimeoutMs,
        clockSkew: 0.05,
        partitions: 3 * rate,
        crashes: rate,
        pauses: rate,
        blackouts: rate / 3,
      },
      // Timers may still be due.
      becomesIdle: false,
    });
  },
);
