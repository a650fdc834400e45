/**
 * Takes and restores backups during faults. A backup must hold every command that was acknowledged before the backup
 * began, even if all disks are full. After a restore, the service must have the old state or the backup.
 */
import assert from "node:assert/strict";
import { readBackup } from "@corosync/service/internal";
import { afterAll, expect, it } from "vitest";
import type { Cluster } from "../src/cluster.ts";
import type { SimulatedNode } from "../src/node/simulated-node.ts";
import { idsIn } from "./id-list.ts";
import { IdWorkload } from "./id-workload.ts";
import { FEW_RING_FAULTS } from "./service-clusters.ts";
import { ServiceFaults } from "./service-faults.ts";
import { StepCrashes } from "./step-crashes.ts";

/** The nightly suite `sweep service-history` raises it. */
const SEED_COUNT = Math.ceil(Number(process.env["SERVICE_SEEDS"] ?? 5) / 5);
const FIRST_SEED = Number(process.env["TEST_SEED"]);
const DURATION_MS = 12_000;
const MEAN_PAUSE_MS = 200;
/** The disks fill up one after another, so that the first node misses commands. */
const FILL_INTERVAL_MS = 150;

/** A restore whose effect has not been checked yet. */
interface Restore {
  readonly backupIds: readonly number[];
  /** The ids that the state had to have when the restore began. */
  readonly oldIds: readonly number[];
  isConfirmed: boolean;
}

const totals = { seeds: 0, backups: 0, backupsOfFullDisks: 0, restores: 0, crashes: 0 };
afterAll(() => {
  const { seeds, ...others } = totals;
  // A few seeds are too small a sample.
  if (seeds < 4) return;
  for (const [kind, count] of Object.entries(others)) expect(count, kind).toBeGreaterThan(seeds / 4);
});

class RestoreWorkload extends IdWorkload {
  crashes!: StepCrashes;
  #backup: Uint8Array | null = null;
  #restore: Restore | null = null;
  /** The state that was read after the last restore, and the virtual time at which that query was sent. */
  #base: { readonly ids: readonly number[]; readonly atMs: number } = { ids: [], atMs: 0 };
  #isRestored = false;

  override start(cluster: Cluster): void {
    super.start(cluster);
    this.crashes = new StepCrashes(cluster, this.random, () => !this.faults.hasEnded);
    this.crashes.start();
    this.admin.repeat(
      () => this.random.exponential(MEAN_PAUSE_MS),
      () => this.#step(this.random.pick(cluster.nodes)),
    );
  }

  protected override checkLastState(ids: readonly number[]): void {
    if (this.#restore !== null) this.#checkRestore(this.#restore, ids);
    else requireAll(this.#requiredIds, ids, "the last state");
    if (this.#isRestored) this.requireListed("restore");
  }

  get #requiredIds(): number[] {
    const { ids, atMs } = this.#base;
    return [...ids, ...this.acknowledged.keys().filter((id) => this.acknowledged.get(id)! >= atMs)];
  }

  async #step(node: SimulatedNode): Promise<void> {
    if (this.#restore !== null) await this.#readAfter(this.#restore, node);
    else if (this.#backup !== null && this.random.chance(0.4)) await this.#restoreOn(node, this.#backup);
    else if (this.isServing(node) && this.random.chance(0.3)) await this.#backUpFullDisks();
    else await this.#backUp(node);
  }

  /** Returns false if the node gives no backup. */
  async #backUp(node: SimulatedNode): Promise<boolean> {
    const required = this.#requiredIds;
    const chunks = await this.admin.ask(node, async (admin) => Array.fromAsync((await admin.backup()).bytes));
    if (chunks === null) return false;
    const backup = Buffer.concat(chunks);
    requireAll(required, idsIn(backup), `a backup of node ${node.nodeId}`);
    // An older backup differs more from the current state.
    if (this.#backup === null || this.random.chance(0.3)) this.#backup = backup;
    totals.backups++;
    return true;
  }

  async #backUpFullDisks(): Promise<void> {
    const { admin, random } = this;
    const nodes = random.shuffled(admin.cluster.nodes);
    const endMs = admin.nowMs + (nodes.length + 1) * FILL_INTERVAL_MS;
    for (const { nodeId, disk } of nodes) {
      if (admin.hasEnded) return;
      admin.cluster.event(nodeId, "fault", 0, () => "full disk");
      disk.services.fullUntilMs = endMs;
      await admin.sleep(FILL_INTERVAL_MS);
    }
    for (const node of nodes)
      if ((await this.#backUp(node)) && !this.isServing(node)) totals.backupsOfFullDisks++;
  }

  async #restoreOn(node: SimulatedNode, file: Uint8Array): Promise<void> {
    // A restore forces a service that is waiting, which the sweep of forced starts covers.
    if (!this.isServing(node)) return;
    const restore = { backupIds: idsIn(file), oldIds: this.#requiredIds, isConfirmed: false };
    this.#restore = restore;
    this.admin.cluster.event(node.nodeId, "fault", 0, () => "restore");
    const result = await this.admin.ask(node, async (admin) =>
      admin.restore(await readBackup([file]), { replacesData: true }),
    );
    restore.isConfirmed = result !== null;
  }

  async #readAfter(restore: Restore, node: SimulatedNode): Promise<void> {
    if (!this.isServing(node)) return;
    const atMs = this.admin.nowMs;
    const ids = await this.admin.ask(node, (admin) => admin.show(["ids"]) as Promise<number[]>);
    if (ids === null) return;
    this.#checkRestore(restore, ids);
    this.#restore = null;
    this.#base = { ids, atMs };
  }

  #checkRestore({ backupIds, oldIds, isConfirmed }: Restore, ids: readonly number[]): void {
    const isOld = oldIds.every((id) => ids.includes(id));
    if (isOld && !isConfirmed) return;
    assert.deepEqual(ids.slice(0, backupIds.length), backupIds, "the state is neither old nor the backup");
    const left = oldIds.filter((id) => ids.includes(id) && !backupIds.includes(id));
    assert.deepEqual(left, [], "a restore has left commands that the backup lacks");
    this.#isRestored = true;
    totals.restores++;
  }
}

function requireAll(required: readonly number[], ids: readonly number[], subject: string): void {
  const missing = required.filter((id) => !ids.includes(id));
  assert.ok(missing.length === 0, `${subject} lacks the acknowledged commands ${missing}`);
}

const runs = Array.from({ length: SEED_COUNT }, (_, offset) => FIRST_SEED + offset).map((seed) => ({
  seed,
  nodeCount: seed % 4 === 0 ? 5 : 3,
}));

it.each(runs)(
  "backups are complete, and a restore leaves the old or the new state on $nodeCount nodes, seed $seed",
  async ({ seed, nodeCount }) => {
    totals.seeds++;
    const workload = new RestoreWorkload(new ServiceFaults({ seed, durationMs: DURATION_MS }));
    await workload.runOn({ nodeCount, profile: FEW_RING_FAULTS });
    totals.crashes += workload.crashes.count;
  },
);
