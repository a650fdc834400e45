import assert from "node:assert/strict";
import { defineService, soleConnection } from "@corosync/service";
import { QuorumDevice } from "@corosync/votequorum/internal";
import { afterAll, expect, it } from "vitest";
import { formed } from "../src/checkers/liveness-checker.ts";
import type { Cluster } from "../src/cluster.ts";
import { configurationText } from "../src/node/configuration-text.ts";
import { PLAIN_QUORUM, type QuorumSettings } from "../src/node/quorum-settings.ts";
import type { SimulatedNode } from "../src/node/simulated-node.ts";
import type { Profile } from "../src/profile.ts";
import type { SeededRandom } from "../src/runtime/seeded-random.ts";
import { runService, SERVICE_PROFILE } from "../src/simulate-service.ts";
import type { ServiceSimulation } from "../src/workloads/service-workload.ts";
import { CallHolders } from "./call-holders.ts";
import { FaultyWorkload, ServiceFaults } from "./service-faults.ts";

/** The nightly suite `sweep service-history` raises it. */
const SEED_COUNT = Number(process.env["SERVICE_SEEDS"] ?? 15);
const FIRST_SEED = Number(process.env["TEST_SEED"]);
const DURATION_MS = 10_000;

interface Sequence {
  last: number;
  /** The id of each caller's last call. */
  readonly calls: Map<string, number>;
}

type OnLoss = "wait" | "continue";

function sequence(version: number, onLoss: OnLoss) {
  return defineService({
    name: "sequence",
    id: 20,
    version,
    requireQuorum: true,
    onLoss,
    initial: (): Sequence => ({ last: 0, calls: new Map() }),
    upgrades: version === 1 ? {} : { 2: (state) => ({ ...state, last: state.last + 1000 }) },
    commands: {
      next(state, call: string, { caller, timers }) {
        const callId = CallHolders.idOf(call);
        if (callId <= (state.calls.get(caller) ?? 0))
          throw new RangeError(`call ${callId} is repeated or overtaken`);
        state.calls.set(caller, callId);
        if (state.last % 10 === 0) timers.set(`${state.last}`, 200, "skip");
        return ++state.last;
      },
    },
    timerCommands: { skip: (state) => void state.last++ },
    queries: { last: ({ last }) => last },
    callerLeft: (state, caller) => void state.calls.delete(caller),
  });
}

type Client = ReturnType<ReturnType<typeof sequence>["createClient"]>;

/** A call that has been answered, and the sequence of the ring that its node was in then. */
interface Answer {
  readonly callId: number;
  readonly ring: number;
}

/** The answers by the numbers that they have handed out. */
type Told = Map<number, Answer>;

let lastCallId = 0;

type Program = SequenceWorkload["programs"][number];

const ringOf = (node: SimulatedNode) => node.executive.quorum.ringId.sequence;

/** Returns a function for the highest of these numbers that has not been lost by the time of its call. */
function highestOf(told: Told, isIncluded: (answer: Answer) => boolean): () => number {
  const answers = [...told].filter(([, answer]) => isIncluded(answer));
  return () => Math.max(0, ...answers.map(([number, answer]) => (told.get(number) === answer ? number : 0)));
}

async function takeNumber(
  { client, node }: Program,
  told: Told,
  holders: CallHolders,
  bytes: number,
): Promise<void> {
  const highestBefore = highestOf(told, () => true);
  const callId = ++lastCallId;
  const number = await client.next(CallHolders.textOf(callId, bytes));
  assert.ok(!told.has(number), `${number} was handed out twice`);
  assert.ok(number > highestBefore(), `${number} was handed out after ${highestBefore()}`);
  told.set(number, { callId, ring: ringOf(node) });
  holders.acknowledged(callId);
}

/** A query may miss only the commands of later rings than its node's, which have formed without that node. */
async function readLast({ client, node }: Program, told: Told): Promise<void> {
  const highest = highestOf(told, ({ ring }) => ring <= ringOf(node));
  const last = await client.last();
  assert.ok(last >= highest(), `node ${node.nodeId} read ${last} after ${highest()} was handed out`);
  totals.queries++;
}

const LOADS = [
  { name: "an idle", callsOf: (random: SeededRandom) => (random.chance(0.3) ? 1 : 0) },
  { name: "a used", callsOf: () => 1 },
  { name: "a busy", callsOf: (random: SeededRandom) => random.below(12) },
];

/** These commands make the journals grow until snapshots are due. Such a run is slow, so few runs have this load. */
const LARGE_COMMANDS = { name: "a loaded", callsOf: () => 1, bytes: 300_000 };

interface ClusterKind {
  readonly name: string;
  readonly nodeCount: number;
  readonly quorum?: Partial<QuorumSettings>;
  readonly profile?: Partial<Profile>;
}

const CLUSTERS: ClusterKind[] = [
  { name: "three nodes", nodeCount: 3 },
  { name: "five nodes", nodeCount: 5 },
  { name: "four nodes that lose disks", nodeCount: 4, profile: { amnesia: 0.3 } },
  { name: "two_node", nodeCount: 2, quorum: { switches: new Set(["two_node"]) } },
  { name: "three nodes with a quorum device", nodeCount: 3, quorum: { deviceVotes: 2 } },
  { name: "four nodes whose nodelist changes", nodeCount: 4, profile: { reloads: 1.5 } },
  { name: "three nodes that lose disks", nodeCount: 3, profile: { crashes: 0.6, amnesia: 0.7 } },
];

/** Runs the worst quorum device for a service: it votes for every ring, so quorate rings need not share a node. */
class SequenceWorkload extends FaultyWorkload<Sequence, Client, Told> {
  /** Repeats the last poll of each node's device. */
  readonly #polls = new Map<SimulatedNode, () => unknown>();
  #smallestRingWithVote = 1;
  readonly holders = new CallHolders();

  constructor(faults: ServiceFaults, onLoss: OnLoss, options: ServiceSimulation<Sequence, Client, Told>) {
    super(sequence(2, onLoss), options, faults);
  }

  /** No start is forced while a node is absent, so a command may be lost only together with all disks that had it. */
  protected override lossReported(): void {
    for (const [number, { callId }] of this.told) if (!this.holders.remain(callId)) this.told.delete(number);
  }

  override start(cluster: Cluster): void {
    super.start(cluster);
    // A cluster that has lost all its files cannot know that it had a state, and reports nothing.
    this.holders.start(cluster, () => this.told.clear());
    if (cluster.context.settings.quorum.deviceVotes !== undefined) this.#startDevices(cluster);
  }

  /** The final checks of quorum know no device, so from now on it votes for a majority only. */
  override end(): void {
    super.end();
    this.#smallestRingWithVote = 2;
    for (const poll of this.#polls.values()) poll();
  }

  /** Random files may leave the nodes expecting more votes than they have. They then get their first file back. */
  override async settled(cluster: Cluster): Promise<void> {
    const { profile, settings } = cluster.context;
    if (profile.reloads > 0 && !cluster.nodes.every(({ executive }) => executive.quorum.quorate)) {
      for (const node of cluster.nodes) {
        node.disk.configuration = configurationText(settings);
        node.crash();
      }
      for (const nodeId of cluster.ids) await cluster.start(nodeId);
      await formed(cluster, [cluster.ids]);
    }
    await super.settled(cluster);
  }

  #startDevices(cluster: Cluster): void {
    for (const node of cluster.nodes) {
      if (!node.alive || node.executive.synchronizing || this.#polls.has(node)) continue;
      this.#polls.set(node, () => undefined);
      this.#runDevice(node).catch((error) => cluster.context.scheduler.fail(error));
    }
    cluster.context.scheduler.queue.after(10, () => this.#startDevices(cluster));
  }

  async #runDevice(node: SimulatedNode): Promise<void> {
    const device = await QuorumDevice.register(soleConnection(await node.open("votequorum")), "arbiter");
    for await (const event of device.events) {
      if (event.type !== "members") continue;
      // A poll for a ring that has ended is refused.
      const poll = () =>
        device.poll(event.members.length >= this.#smallestRingWithVote, event.ringId).catch(() => undefined);
      this.#polls.set(node, poll);
      await poll();
    }
  }
}

const runs = Array.from({ length: SEED_COUNT }, (_, offset) => FIRST_SEED - 1 + offset).map((index) => ({
  seed: index + 1,
  load: index % 13 === 7 ? LARGE_COMMANDS : { ...LOADS[index % LOADS.length]!, bytes: 0 },
  cluster: CLUSTERS[index % CLUSTERS.length]!,
  isUpgraded: index % 2 === 1,
  onLoss: (index % 5 < 2 ? "continue" : "wait") as OnLoss,
}));

// A single run may have no quorate ring, but a service that never answered would pass all of them.
const totals = {
  seeds: 0,
  answers: 0,
  queries: 0,
  snapshots: 0,
  kills: 0,
  hangs: 0,
  diskFaults: 0,
  cleanStops: 0,
};
afterAll(() => {
  const { seeds, answers, queries, snapshots, ...faults } = totals;
  // The repetition of one seed is too small a sample.
  if (seeds === 1) return;
  expect(answers).toBeGreaterThan(50 * seeds);
  expect(queries).toBeGreaterThan(20 * seeds);
  expect(snapshots).toBeGreaterThanOrEqual(Math.floor(seeds / 100));
  for (const [kind, count] of Object.entries(faults)) expect(count, kind).toBeGreaterThan(seeds);
});

it.each(runs)(
  "no number is handed out twice or missed by a query in $load.name ring of $cluster.name, seed $seed",
  async ({ seed, load, cluster, isUpgraded, onLoss }) => {
    totals.seeds++;
    const operate = async (client: Client, random: SeededRandom, told: Told) => {
      const program = workload.programs.find((each) => each.client === client);
      if (program === undefined) return;
      const outcomes = await Promise.allSettled(
        Array.from({ length: load.callsOf(random) }, () =>
          takeNumber(program, told, workload.holders, load.bytes),
        ),
      );
      for (const outcome of outcomes) {
        if (outcome.status === "fulfilled") {
          totals.answers++;
          faults.answered();
        } else if (outcome.reason instanceof assert.AssertionError) throw outcome.reason;
      }
      const readers = workload.programs.filter(({ node }) => node.alive && !node.paused);
      if (readers.length === 0) return;
      await readLast(random.pick(readers), told).catch((error) => {
        if (error instanceof assert.AssertionError) throw error;
      });
    };
    const profile = { ...SERVICE_PROFILE, crashes: 0.3, ...cluster.profile };
    const faults = new ServiceFaults({ seed, durationMs: DURATION_MS });
    const workload: SequenceWorkload = new SequenceWorkload(faults, onLoss, {
      operate,
      told: () => new Map(),
      checkAtEnd: ({ calls }) => assert.equal(calls.size, 0),
      ...(isUpgraded && { upgradeFrom: sequence(1, onLoss) }),
    });
    await runService(workload, {
      nodeCount: cluster.nodeCount,
      profile,
      quorum: { ...PLAIN_QUORUM, ...cluster.quorum },
    });
    for (const kind of ["kills", "hangs", "diskFaults", "cleanStops"] as const)
      totals[kind] += faults.counts[kind];
    totals.snapshots += workload.holders.snapshots;
  },
);
