/**
 * Forces a service to start while nodes are absent, so that it may get two histories. The commands of one history are then
 * lost. Their journals must be kept, and the service must report a loss that is later than those commands.
 */
import assert from "node:assert/strict";
import { LOSS_NOTICE } from "@corosync/service/internal";
import { afterAll, expect, it } from "vitest";
import type { Cluster } from "../src/cluster.ts";
import type { SimulatedNode } from "../src/node/simulated-node.ts";
import type { TraceEvent } from "../src/runtime/trace.ts";
import { IdWorkload } from "./id-workload.ts";
import { FEW_RING_FAULTS } from "./service-clusters.ts";
import { ServiceFaults } from "./service-faults.ts";

/** The nightly suite `sweep service-history` raises it. */
const SEED_COUNT = Math.ceil(Number(process.env["SERVICE_SEEDS"] ?? 5) / 5);
const FIRST_SEED = Number(process.env["TEST_SEED"]);
const DURATION_MS = 12_000;
const MEAN_PAUSE_MS = 100;

const totals = { seeds: 0, forcedStarts: 0, lostCommands: 0 };
afterAll(() => {
  const { seeds, ...others } = totals;
  // A few seeds are too small a sample.
  if (seeds < 4) return;
  for (const [kind, count] of Object.entries(others)) expect(count, kind).toBeGreaterThan(seeds / 4);
});

class ForcedWorkload extends IdWorkload {
  #mayBeForced = false;
  /** The virtual time at which each loss was first stored, by the id of its epoch. */
  readonly #lossesMs = new Map<string, number>();
  /** The time of the loss that the last write has named, or null. */
  #lastLossMs: number | null = null;

  override start(cluster: Cluster): void {
    super.start(cluster);
    for (const nodeId of cluster.ids)
      cluster.disk(nodeId).services.watchers.add({ appended: (line) => this.#noteLoss(line) });
    this.admin.repeat(
      () => this.random.exponential(MEAN_PAUSE_MS),
      () => this.#force(this.random.pick(cluster.nodes)),
    );
  }

  override observe(event: TraceEvent): void {
    if (!(this.#mayBeForced && event.text.includes(LOSS_NOTICE))) super.observe(event);
  }

  protected override checkLastState(ids: readonly number[]): void {
    const lost = [...this.acknowledged].filter(([id]) => !ids.includes(id));
    const unreported = lost.filter(([, sentAtMs]) => sentAtMs > (this.#lastLossMs ?? 0)).map(([id]) => id);
    assert.ok(unreported.length === 0, `no report covers the loss of the commands ${unreported}`);
    if (lost.length > 0) this.requireListed("loss");
    totals.lostCommands += lost.length;
  }

  async #force(node: SimulatedNode): Promise<void> {
    // A node that is forced before it has stored the cluster id begins another cluster.
    if (this.acknowledged.size === 0 || this.servedAtMs === null || this.isServing(node)) return;
    await this.admin.ask(node, async (admin) => {
      const forecast = await admin.forecast();
      this.#mayBeForced = true;
      this.admin.cluster.event(node.nodeId, "fault", 0, () => "forced start");
      await admin.force(forecast);
      totals.forcedStarts++;
    });
  }

  #noteLoss(line: Uint8Array): void {
    const text = new TextDecoder().decode(line);
    // A compressed line of missed entries is followed by a batch.
    if (!text.includes("{")) return;
    const { loss } = JSON.parse(text.slice(text.indexOf("{"))).copy;
    this.#lastLossMs = loss === null ? null : this.#lossesMs.getOrInsert(loss.epoch.id, this.admin.nowMs);
  }
}

const runs = Array.from({ length: SEED_COUNT }, (_, offset) => ({ seed: FIRST_SEED + offset }));

it.each(runs)("commands that a forced start loses are kept and reported, seed $seed", async ({ seed }) => {
  totals.seeds++;
  // The quorum device makes a single node quorate, without which that node cannot be forced.
  await new ForcedWorkload(new ServiceFaults({ seed, durationMs: DURATION_MS })).runOn({
    nodeCount: 3,
    quorum: { deviceVotes: 2 },
    profile: { ...FEW_RING_FAULTS, partitions: 0.6 },
  });
});
