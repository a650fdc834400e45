/**
 * Reads a consumer during faults, with subscribers that come and go on all nodes. Every event must be delivered, in
 * order, and no id may name two events, even after a loss of the state.
 */
import assert from "node:assert/strict";
import { type ConsumerSubscription, defineService } from "@corosync/service";
import type { Activity, Task } from "@corosync/service/internal";
import { afterAll, expect, it } from "vitest";
import { Violation } from "../src/checkers/violation.ts";
import type { Cluster } from "../src/cluster.ts";
import type { SeededRandom } from "../src/runtime/seeded-random.ts";
import { CLUSTERS, QuorumWorkload } from "./service-clusters.ts";
import { ServiceFaults } from "./service-faults.ts";

/** The nightly suite `sweep service-history` raises it. */
const SEED_COUNT = Number(process.env["SERVICE_SEEDS"] ?? 3);
const FIRST_SEED = Number(process.env["TEST_SEED"]);
const DURATION_MS = 8000;
const SUBSCRIBERS = 3;
const MEAN_SUBSCRIPTION_MS = 1000;
const DRAIN_MS = 10_000;
const CONSUMER = { consumer: "receipts" };

/** `order` is different in each command, even after a loss. */
type Ordered = { type: "ordered"; number: number; order: number };

const service = defineService({
  name: "orders",
  id: 20,
  requireQuorum: true,
  events: {} as Ordered,
  initial: () => ({ last: 0 }),
  timerCommands: { expire: () => undefined },
  commands: {
    order(state, order: number, { emit, timers }) {
      emit({ type: "ordered", number: ++state.last, order });
      timers.set(`${order % 3}`, 1500, "expire", undefined, { pauseDuringOutage: true });
      return state.last;
    },
  },
});
type Client = ReturnType<typeof service.createClient>;
type Sleep = (ms: number) => Promise<void>;

const totals = { seeds: 0, events: 0, repeated: 0, subscribers: 0 };
afterAll(() => {
  // The repetition of one seed is too small a sample.
  if (totals.seeds === 1) return;
  expect(totals.events).toBeGreaterThan(10 * totals.seeds);
  expect(totals.subscribers).toBeGreaterThan(totals.seeds);
  expect(totals.repeated).toBeGreaterThan(0);
});

class ConsumerWorkload extends QuorumWorkload<{ last: number }, Client, undefined> {
  /** The number of losses so far. A loss takes numbers back, so only the ids are checked after the first one. */
  #losses = 0;
  #hasConsumer = false;
  #lastOrder = 0;
  #highestAnswered = 0;
  #highestDelivered = 0;
  #subscribers = 0;
  readonly #eventsById = new Map<string, Ordered>();
  #cluster!: Cluster;

  constructor(faults: ServiceFaults) {
    super(
      service,
      {
        operate: (client, random, _told, sleepInVirtualTime) =>
          this.#operate(client, random, sleepInVirtualTime),
      },
      faults,
    );
  }

  override start(cluster: Cluster): void {
    super.start(cluster);
    this.#cluster = cluster;
  }

  /** Only the author's code can hang. All subscribers send the same command, which would then hang for ever. */
  protected override hangs(task: Task, activity: Activity): boolean {
    return !("name" in activity && activity.name === "subscribe") && super.hangs(task, activity);
  }

  protected override lossReported(): void {
    this.#losses++;
  }

  /** A cluster that has lost all its files reports nothing. */
  get #isIntact(): boolean {
    return this.#losses === 0 && this.#cluster.context.counts.amnesias < this.#cluster.ids.length;
  }

  override async settled(cluster: Cluster): Promise<void> {
    await super.settled(cluster);
    const { scheduler } = cluster.context;
    scheduler.settlePromises();
    const subscribing = this.startProgram(cluster.nodes[0]!).client.subscribe(CONSUMER);
    subscribing
      .then((subscription) => this.#read(subscription, () => true))
      .catch((error) => this.#failed(error));
    const isDrained = () => !this.#isIntact || this.#highestDelivered >= this.#highestAnswered;
    await scheduler.runUntil(scheduler.nowMs + DRAIN_MS, isDrained);
    if (!isDrained())
      throw new Violation("service", `event ${this.#highestDelivered + 1} is never delivered`);
    scheduler.settlePromises();
    void subscribing.then((subscription) => subscription.close());
    await scheduler.runUntil(scheduler.nowMs + 1000);
  }

  async #operate(client: Client, random: SeededRandom, sleepInVirtualTime: Sleep): Promise<void> {
    if (this.#subscribers < SUBSCRIBERS) void this.#subscribe(client, random, sleepInVirtualTime);
    if (!this.#hasConsumer) return;
    const number = await client.order(++this.#lastOrder);
    this.#highestAnswered = Math.max(this.#highestAnswered, number);
    this.faults.answered();
  }

  async #subscribe(client: Client, random: SeededRandom, sleepInVirtualTime: Sleep): Promise<void> {
    this.#subscribers++;
    const lifetime = sleepInVirtualTime(random.exponential(MEAN_SUBSCRIPTION_MS)).then(
      () => this.#subscribers--,
    );
    try {
      const subscription = await client.subscribe(CONSUMER);
      this.#hasConsumer = true;
      void lifetime.then(() => subscription.close());
      await this.#read(subscription, () => random.chance(0.5));
    } catch (error) {
      this.#failed(error);
    }
  }

  async #read(subscription: ConsumerSubscription<Ordered>, acknowledges: () => boolean): Promise<void> {
    let previous = 0;
    for await (const delivery of subscription) {
      if (delivery.type === "missed") {
        assert.ok(this.#cluster.context.counts.amnesias > 0, delivery.reason);
        continue;
      }
      const { id, event } = delivery;
      totals[this.#eventsById.has(id) ? "repeated" : "events"]++;
      if (previous === 0) totals.subscribers++;
      assert.deepEqual(event, this.#eventsById.getOrInsert(id, event), `the id ${id} names two events`);
      if (this.#isIntact) {
        assert.ok(event.number > previous, `event ${event.number} follows event ${previous}`);
        assert.ok(
          event.number <= this.#highestDelivered + 1,
          `event ${this.#highestDelivered + 1} is skipped`,
        );
      }
      previous = event.number;
      this.#highestDelivered = Math.max(this.#highestDelivered, event.number);
      if (acknowledges()) delivery.acknowledge();
    }
  }

  #failed(error: unknown): void {
    if (!this.isExpected(error)) this.#cluster.context.scheduler.fail(error);
  }
}

const runs = Array.from({ length: SEED_COUNT }, (_, offset) => FIRST_SEED + offset).map((seed) => ({
  seed,
  cluster: CLUSTERS[(seed - 1) % CLUSTERS.length]!,
}));

it.each(runs)(
  "a consumer gets every event in order on $cluster.name, seed $seed",
  async ({ seed, cluster }) => {
    totals.seeds++;
    await new ConsumerWorkload(new ServiceFaults({ seed, durationMs: DURATION_MS })).runOn(cluster);
  },
);
