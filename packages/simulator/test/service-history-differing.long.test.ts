import assert from "node:assert/strict";
import { type ServiceDefinition, ServiceError } from "@corosync/service";
import type { Activity, Task } from "@corosync/service/internal";
import { afterAll, expect, it } from "vitest";
import type { Cluster } from "../src/cluster.ts";
import type { SeededRandom } from "../src/runtime/seeded-random.ts";
import type { TraceEvent } from "../src/runtime/trace.ts";
import { CallHolders } from "./call-holders.ts";
import { Claims, ledger, type Order } from "./differing-ledger.ts";
import { CLUSTERS, QuorumWorkload } from "./service-clusters.ts";
import { ServiceFaults } from "./service-faults.ts";

/** The nightly suite `sweep service-history` raises it. */
const SEED_COUNT = Math.ceil(Number(process.env["SERVICE_SEEDS"] ?? 12) / 3);
const FIRST_SEED = Number(process.env["TEST_SEED"]);
const DURATION_MS = 10_000;
/** The fee changes this often. A node keeps the fee with which it has started. */
const DEPLOYMENT_INTERVAL_MS = 2500;
const DIFFERING_SHARE = 0.25;
const KEYED_SHARE = 0.3;
/** How long the last calls may take on all nodes together. */
const LAST_CALLS_MS = 10_000;
const EFFECTS = ["state", "state", "result", "event", "refusal", "timer"] as const;

type Ledger = ReturnType<typeof ledger>;
type Client = ReturnType<Ledger["createClient"]>;
type Program = LedgerWorkload["programs"][number];

// A single run may have no quorate ring, but a service that never answered or never differed would pass all of them.
const totals = { seeds: 0, answers: 0, differingAnswers: 0, events: 0, queries: 0, repeats: 0, reports: 0 };
afterAll(() => {
  const { seeds, ...others } = totals;
  // The repetition of one seed is too small a sample.
  if (seeds === 1) return;
  for (const [kind, count] of Object.entries(others)) expect(count, kind).toBeGreaterThan(seeds);
});

/** Runs other code on each node, and compares all answers, events and query results with each other. */
class LedgerWorkload extends QuorumWorkload<{ lines: string[] }, Client, Claims> {
  #cluster: Cluster | null = null;
  #lastId = 0;
  #isSettled = false;
  /** The claims to which each caller's subscription adds. A reported loss replaces the claims. */
  readonly #subscribed = new WeakMap<Client, Claims>();
  /** The answered orders that have an idempotency key, so that their stored results can be read again. */
  readonly #keyed: Order[] = [];

  constructor(
    faults: ServiceFaults,
    isUpgraded: boolean,
    readonly hasDifferingHooks: boolean,
  ) {
    const forClients = (version: number) => ledger(version, { nodeId: 0, fee: () => 0 }, false);
    super(
      forClients(2),
      {
        operate: (client, random, claims) => this.#operate(client, random, claims),
        told: () => new Claims(),
        ...(isUpgraded && { upgradeFrom: forClients(1) }),
      },
      faults,
    );
  }

  protected override codeOf(nodeId: number, { version }: ServiceDefinition): ServiceDefinition {
    const deployed = Math.floor((this.#cluster?.context.scheduler.nowMs ?? 0) / DEPLOYMENT_INTERVAL_MS);
    // A node whose `membersChanged` differs cannot serve, so the last deployment reaches all nodes.
    const fee = () => (this.faults.hasEnded ? -1 : deployed);
    return ledger(version!, { nodeId, fee }, this.hasDifferingHooks).definition;
  }

  protected override nodesDiffered(): void {
    // The service has to cope with that.
  }

  /** The last calls only read the stored results, so they must not hang where the first calls have hung. */
  protected override hangs(task: Task, activity: Activity): boolean {
    return !this.#isSettled && super.hangs(task, activity);
  }

  override observe(event: TraceEvent): void {
    super.observe(event);
    if (event.text.includes("The nodes have differed")) totals.reports++;
  }

  override start(cluster: Cluster): void {
    this.#cluster = cluster;
    super.start(cluster);
    // A cluster that has lost all its files cannot know that it had a state, and reports nothing.
    new CallHolders().start(cluster, () => this.lossReported());
  }

  /** Each node must serve again, and must have a history that agrees with everything that was acknowledged. */
  override async settled(cluster: Cluster): Promise<void> {
    await super.settled(cluster);
    this.#isSettled = true;
    const { scheduler } = cluster.context;
    const claims = this.told;
    let isDone = false;
    const callAll = async () => {
      for (const node of cluster.nodes) {
        const program = this.startProgram(node);
        await this.#book(program, claims, { id: ++this.#lastId, cause: [], effect: "state" }, false);
        await Promise.all(this.#keyed.map((order) => this.#book(program, claims, order, true)));
        await this.#read(program, claims);
      }
      totals.repeats += this.#keyed.length;
      isDone = true;
    };
    scheduler.settlePromises();
    callAll().catch((error) => scheduler.fail(error));
    await scheduler.runUntil(scheduler.nowMs + LAST_CALLS_MS, () => isDone);
    assert.ok(isDone, "after the faults, the service does not answer on all nodes");
  }

  protected override lossReported(): void {
    super.lossReported();
    this.#keyed.length = 0;
  }

  async #operate(client: Client, random: SeededRandom, claims: Claims): Promise<void> {
    const program = this.programs.find((each) => each.client === client);
    if (program === undefined) return;
    this.#subscribe(program, claims);
    if (random.chance(0.25)) return this.#read(program, claims);
    const isDiffering = random.chance(DIFFERING_SHARE);
    const order = {
      id: ++this.#lastId,
      cause: isDiffering ? this.#drawCause(random) : [],
      effect: random.pick(EFFECTS),
    };
    const hasKey = random.chance(KEYED_SHARE);
    await this.#book(program, claims, order, hasKey);
    if (hasKey && claims === this.told) this.#keyed.push(order);
    totals[isDiffering ? "differingAnswers" : "answers"]++;
    if (isDiffering) this.faults.removeWitnessIfDue(program.node);
    else this.faults.answered();
  }

  /** Draws a difference of one node, of up to half of the nodes, of all nodes, or of the deployments. */
  #drawCause(random: SeededRandom): Order["cause"] {
    const ids = random.shuffled(this.#cluster!.ids);
    const [one, half] = [ids.slice(0, 1), ids.slice(0, Math.floor(ids.length / 2))];
    return random.pick<Order["cause"]>([one, one, half, half, "nodeId", "fee"]);
  }

  async #book({ client, node }: Program, claims: Claims, order: Order, hasKey: boolean): Promise<void> {
    const receipt = await client
      .book(order, hasKey ? { idempotencyKey: `${order.id}` } : {})
      .catch((error) => {
        if (error instanceof ServiceError) return null;
        throw error;
      });
    claims.answered(order.id, receipt, this.#describe("an answer", node));
  }

  async #read({ client, node }: Program, claims: Claims): Promise<void> {
    const { length } = claims;
    claims.read(await client.lines(), length, this.#describe("a query", node));
    totals.queries++;
  }

  #subscribe({ client, node }: Program, claims: Claims): void {
    if (this.#subscribed.get(client) === claims) return;
    this.#subscribed.set(client, claims);
    const listen = async () => {
      for await (const event of await client.subscribe()) {
        if (claims !== this.told) return;
        if (event.type !== "booked") continue;
        claims.emitted(event, this.#describe("an event", node));
        totals.events++;
      }
    };
    listen().catch((error) => this.isExpected(error) || this.#cluster!.context.scheduler.fail(error));
  }

  #describe(what: string, { nodeId }: Program["node"]): string {
    return `${what} of node ${nodeId} at ${Math.round(this.#cluster!.context.scheduler.nowMs)} ms`;
  }
}

const runs = Array.from({ length: SEED_COUNT }, (_, offset) => FIRST_SEED + offset).map((seed) => ({
  seed,
  cluster: CLUSTERS[(seed - 1) % CLUSTERS.length]!,
  isUpgraded: seed % 4 === 0,
  hasDifferingHooks: seed % 3 === 0,
}));

it.each(runs)(
  "no acknowledged result changes if the code differs in a ring of $cluster.name, seed $seed",
  async ({ seed, cluster, isUpgraded, hasDifferingHooks }) => {
    totals.seeds++;
    const faults = new ServiceFaults({ seed, durationMs: DURATION_MS });
    await new LedgerWorkload(faults, isUpgraded, hasDifferingHooks).runOn(cluster);
  },
);
