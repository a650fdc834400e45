import assert from "node:assert/strict";
import { defineService } from "@corosync/service";
import { afterAll, expect, it } from "vitest";
import type { Cluster } from "../src/cluster.ts";
import type { SeededRandom } from "../src/runtime/seeded-random.ts";
import type { ServiceSimulation } from "../src/workloads/service-workload.ts";
import { CallHolders } from "./call-holders.ts";
import { type Counted, checkEvents } from "./event-gaps.ts";
import { CLUSTERS, QuorumWorkload } from "./service-clusters.ts";
import { ServiceFaults } from "./service-faults.ts";
import { ServicePurges } from "./service-purges.ts";

/** The nightly suite `sweep service-history` raises it. */
const SEED_COUNT = Number(process.env["SERVICE_SEEDS"] ?? 8);
const FIRST_SEED = Number(process.env["TEST_SEED"]);
const DURATION_MS = 10_000;

interface Sequence {
  last: number;
  events: number;
  /** The id of each caller's last call. */
  readonly calls: Map<string, number>;
  /** The idempotency keys of the commands that have run. */
  readonly keys: Set<string>;
}

interface Request {
  readonly call: string;
  readonly key: string | undefined;
  /** True if a second caller sends the same request, whose id may then be lower than that caller's last id. */
  readonly isSentTwice: boolean;
}

type OnLoss = "wait" | "continue";

function emitNext(state: Sequence, { emit }: { emit(event: Counted): void }): void {
  emit({ type: "counted", count: ++state.events });
}

function sequence(version: number, onLoss: OnLoss) {
  return defineService({
    name: "sequence",
    id: 20,
    version,
    requireQuorum: true,
    onLoss,
    events: {} as Counted,
    initial: (): Sequence => ({ last: 0, events: 0, calls: new Map(), keys: new Set() }),
    upgrades: version === 1 ? {} : { 2: (state) => ({ ...state, last: state.last + 1000 }) },
    commands: {
      next(state, { call, key, isSentTwice }: Request, { caller, timers, emit }) {
        const callId = CallHolders.idOf(call);
        if (!isSentTwice) {
          if (callId <= (state.calls.get(caller) ?? 0))
            throw new RangeError(`call ${callId} is repeated or overtaken`);
          state.calls.set(caller, callId);
        }
        if (key !== undefined) {
          if (state.keys.has(key)) throw new RangeError(`the command with the key ${key} has run twice`);
          state.keys.add(key);
        }
        if (state.last % 10 === 0) timers.set(`${state.last}`, 200, "skip");
        emitNext(state, { emit });
        return ++state.last;
      },
    },
    timerCommands: { skip: (state) => void state.last++ },
    queries: { last: ({ last }) => last },
    callerLeft: (state, caller) => void state.calls.delete(caller),
    // This event belongs to the entry that starts a round, and so is the first one after a state transfer.
    membersChanged: (state, _change, context) => emitNext(state, context),
  });
}

type Client = ReturnType<ReturnType<typeof sequence>["createClient"]>;

/** A call that has been answered. */
interface Answer {
  readonly callId: number;
  readonly key: string | undefined;
}

interface Told {
  /** The answers by the numbers that they have handed out. */
  readonly answers: Map<number, Answer>;
  /** The highest result of a query. A loss replaces the object. */
  read: { last: number };
}

let lastCallId = 0;

type Program = SequenceWorkload["programs"][number];

/** Returns a function for the highest number told so far that has not been lost by the time of its call. */
function highestOf(told: Told): () => number {
  const { read } = told;
  const { last } = read;
  const answers = [...told.answers];
  return () =>
    Math.max(
      told.read === read ? last : 0,
      ...answers.map(([number, answer]) => (told.answers.get(number) === answer ? number : 0)),
    );
}

/** One wish for a number. With a key, it may be sent several times. */
interface Wish {
  readonly callId: number;
  readonly key?: string;
  readonly isSentTwice?: boolean;
  readonly bytes: number;
  readonly highestBefore: () => number;
}

async function takeNumber(
  { client }: Program,
  { answers }: Told,
  holders: CallHolders,
  { callId, key, isSentTwice = false, bytes, highestBefore }: Wish,
): Promise<void> {
  const options = key === undefined ? {} : { idempotencyKey: key };
  const number = await client.next({ call: CallHolders.textOf(callId, bytes), key, isSentTwice }, options);
  const first = key === undefined ? undefined : [...answers].find(([, answer]) => answer.key === key);
  if (first !== undefined) {
    assert.equal(number, first[0], `the key ${key} has got the numbers ${first[0]} and ${number}`);
    totals.repeats++;
    return;
  }
  assert.ok(!answers.has(number), `${number} was handed out twice`);
  assert.ok(number > highestBefore(), `${number} was handed out after ${highestBefore()}`);
  answers.set(number, { callId, key });
  holders.acknowledged(callId);
}

/** A query sees everything that any caller was told before the query began, even if its node is paused or cut off. */
async function readLast({ client, node }: Program, told: Told): Promise<void> {
  const { read } = told;
  const highest = highestOf(told);
  if (node.paused) totals.pausedQueries++;
  const last = await client.last();
  assert.ok(last >= highest(), `node ${node.nodeId} read ${last} after a caller was told ${highest()}`);
  read.last = Math.max(read.last, last);
  totals.queries++;
}

function throwIfAssertion(error: unknown): void {
  if (error instanceof assert.AssertionError) throw error;
}

/** The share of the wishes that are sent twice with a key, and that of the others which only the client repeats. */
const KEYED_SHARE = 0.2;
/** How long a caller waits for a command with a key, before it tries again. */
const MEAN_PATIENCE_MS = 500;

/** How long a short subscription lasts, and the pause before the next one. */
const RESTLESS = { meanMs: 200, meanPauseMs: 50 };

const LOADS = [
  { name: "an idle", callsOf: (random: SeededRandom) => (random.chance(0.3) ? 1 : 0) },
  { name: "a used", callsOf: () => 1 },
  { name: "a busy", callsOf: (random: SeededRandom) => random.below(12) },
];

/** These commands make the journals grow until snapshots are due with the real sizes. Such a run is slow, so few runs have this load. */
const LARGE_COMMANDS = { name: "a loaded", callsOf: () => 1, bytes: 300_000 };

class SequenceWorkload extends QuorumWorkload<Sequence, Client, Told> {
  readonly holders = new CallHolders();
  /** A purge may count as a lost disk, after which any loss report is accepted. So only some runs have purges. */
  hasPurges = false;
  purges: ServicePurges | null = null;
  #cluster!: Cluster;
  readonly #subscribed = new Set<Program["node"]>();

  constructor(faults: ServiceFaults, onLoss: OnLoss, options: ServiceSimulation<Sequence, Client, Told>) {
    super(sequence(2, onLoss), options, faults);
  }

  /** No start is forced while a node is absent, so a command may be lost only together with all disks that had it. */
  protected override lossReported(): void {
    this.#forget(({ callId }) => !this.holders.remain(callId));
  }

  /**
   * Gives a caller's node a subscriber, unless it has one. On some nodes the subscription ends and begins again all the
   * time, so that a new subscriber finds uncommitted entries whose events nobody has wanted.
   */
  subscribe(
    { client, node }: Program,
    random: SeededRandom,
    sleepInVirtualTime: (ms: number) => Promise<void>,
  ): void {
    if (this.#subscribed.has(node)) return;
    this.#subscribed.add(node);
    const { scheduler } = this.#cluster.context;
    const failed = (error: unknown) => this.isExpected(error) || scheduler.fail(error);
    const isRestless = random.chance(0.5);
    const listen = async () => {
      while (node.alive && !this.faults.hasEnded) {
        const events = await client.subscribe();
        checkEvents(events, node.nodeId, () => totals.events++).catch(failed);
        if (!isRestless) return;
        await sleepInVirtualTime(random.exponential(RESTLESS.meanMs));
        await events.close();
        await sleepInVirtualTime(random.exponential(RESTLESS.meanPauseMs));
      }
    };
    listen().catch(failed);
  }

  #forget(isLost: (answer: Answer) => boolean): void {
    const { told } = this;
    for (const [number, answer] of told.answers) if (isLost(answer)) told.answers.delete(number);
    told.read = { last: 0 };
  }

  override start(cluster: Cluster): void {
    super.start(cluster);
    this.#cluster = cluster;
    // A cluster that has lost all its files cannot know that it had a state, and reports nothing.
    this.holders.start(cluster, () => this.#forget(() => true));
    if (!this.hasPurges) return;
    this.purges = new ServicePurges(cluster, this.faults, (disk) => this.holders.emptied(disk));
    this.purges.start((node) => this.isServing(node));
  }
}

const runs = Array.from({ length: SEED_COUNT }, (_, offset) => FIRST_SEED - 1 + offset).map((index) => ({
  seed: index + 1,
  load: index % 13 === 7 ? LARGE_COMMANDS : { ...LOADS[index % LOADS.length]!, bytes: 0 },
  cluster: CLUSTERS[index % CLUSTERS.length]!,
  isUpgraded: index % 2 === 1,
  hasPurges: index % 8 < 3,
  onLoss: (index % 5 < 2 ? "continue" : "wait") as OnLoss,
}));

// A single run may have no quorate ring, but a service that never answered would pass all of them.
const totals = {
  seeds: 0,
  answers: 0,
  queries: 0,
  pausedQueries: 0,
  repeats: 0,
  events: 0,
  snapshots: 0,
  missedLines: 0,
  purges: 0,
  loadingPurges: 0,
  kills: 0,
  hangs: 0,
  diskFaults: 0,
  cleanStops: 0,
};
afterAll(() => {
  const { seeds, answers, queries, purges, loadingPurges, ...others } = totals;
  // The repetition of one seed is too small a sample.
  if (seeds === 1) return;
  expect(answers).toBeGreaterThan(50 * seeds);
  expect(queries).toBeGreaterThan(20 * seeds);
  expect(purges).toBeGreaterThanOrEqual(Math.floor(seeds / 8));
  expect(loadingPurges).toBeGreaterThanOrEqual(Math.floor(seeds / 8));
  for (const [kind, count] of Object.entries(others)) expect(count, kind).toBeGreaterThan(seeds);
});

it.each(runs)(
  "no number is handed out twice or missed by a query in $load.name ring of $cluster.name, seed $seed",
  async ({ seed, load, cluster, isUpgraded, hasPurges, onLoss }) => {
    totals.seeds++;
    // The length of an id affects the run, which must be the same when its seed is repeated alone.
    lastCallId = 0;
    const operate = async (
      client: Client,
      random: SeededRandom,
      told: Told,
      sleepInVirtualTime: (ms: number) => Promise<void>,
    ) => {
      const program = workload.programs.find((each) => each.client === client);
      if (program === undefined) return;
      workload.subscribe(program, random, sleepInVirtualTime);
      const take = async () => {
        const wish = { callId: ++lastCallId, bytes: load.bytes, highestBefore: highestOf(told) };
        const key = `key ${wish.callId}`;
        if (!random.chance(KEYED_SHARE))
          return takeNumber(
            program,
            told,
            workload.holders,
            random.chance(KEYED_SHARE) ? { ...wish, key } : wish,
          );
        // The command is repeated on any node, after the first attempt has ended or while it is under way.
        const keyed = { ...wish, key, isSentTwice: true };
        const first = takeNumber(program, told, workload.holders, keyed).catch(throwIfAssertion);
        await Promise.race([first, sleepInVirtualTime(random.exponential(MEAN_PATIENCE_MS))]);
        const others = workload.programs.filter(({ node }) => node.alive && !node.paused);
        if (faults.hasEnded || others.length === 0) return first;
        return takeNumber(random.pick(others), told, workload.holders, keyed).finally(() => first);
      };
      const outcomes = await Promise.allSettled(Array.from({ length: load.callsOf(random) }, take));
      for (const outcome of outcomes) {
        if (outcome.status === "fulfilled") {
          totals.answers++;
          faults.answered();
        } else throwIfAssertion(outcome.reason);
      }
      if (outcomes.some(({ status }) => status === "fulfilled") && faults.pauseIfDue(program.node)) {
        // The node finds the query when it resumes, before it has noticed that its ring has ended.
        do await sleepInVirtualTime(10);
        while (program.node.pausedForMs > 10);
        await readLast(program, told).catch(throwIfAssertion);
      }
      // The final checks need an idle ring.
      if (faults.hasEnded) return;
      const readers = workload.programs.filter(({ node }) => node.alive);
      if (readers.length > 0) await readLast(random.pick(readers), told).catch(throwIfAssertion);
    };
    const faults = new ServiceFaults({ seed, durationMs: DURATION_MS });
    const workload: SequenceWorkload = new SequenceWorkload(faults, onLoss, {
      operate,
      told: () => ({ answers: new Map(), read: { last: 0 } }),
      checkAtEnd: ({ calls }) => assert.equal(calls.size, 0),
      ...(isUpgraded && { upgradeFrom: sequence(1, onLoss) }),
    });
    workload.hasPurges = hasPurges;
    await workload.runOn(cluster);
    totals.purges += workload.purges?.counts.serving ?? 0;
    totals.loadingPurges += workload.purges?.counts.loading ?? 0;
    for (const kind of ["kills", "hangs", "diskFaults", "cleanStops"] as const)
      totals[kind] += faults.counts[kind];
    totals.missedLines += workload.holders.missedLines;
    totals.snapshots += workload.holders.snapshots;
  },
);
