import assert from "node:assert/strict";
import type { ServiceEngine } from "@corosync/engine";
import type { Cluster } from "../src/cluster.ts";
import { SeededRandom } from "../src/runtime/seeded-random.ts";
import { Administrator } from "./administrator.ts";
import { type IdClient, type IdList, idList, OverwrittenIds } from "./id-list.ts";
import { QuorumWorkload } from "./service-clusters.ts";
import type { ServiceFaults } from "./service-faults.ts";

/**
 * Adds ids to `idList` while an administrator is at work. No node may overwrite a journal that has an acknowledged command
 * which the new state lacks.
 */
export abstract class IdWorkload extends QuorumWorkload<IdList, IdClient, undefined> {
  /** The virtual time at which each acknowledged command was sent, by its id. */
  readonly acknowledged = new Map<number, number>();
  protected admin!: Administrator;
  protected readonly random: SeededRandom;
  readonly #overwritten = new OverwrittenIds();
  /** The engines of each node's last incarnation. */
  readonly #engines = new Map<number, readonly ServiceEngine[]>();
  #lastId = 0;

  constructor(faults: ServiceFaults) {
    super(
      idList,
      {
        operate: (client) => this.#add(client),
        checkAtEnd: ({ ids }) => {
          this.#overwritten.check(this.acknowledged.keys());
          this.checkLastState(ids);
        },
      },
      faults,
    );
    this.random = new SeededRandom(faults.run.seed ^ 0xad31);
  }

  protected abstract checkLastState(ids: readonly number[]): void;

  override engines(nodeId: number): readonly ServiceEngine[] {
    const engines = super.engines(nodeId);
    this.#engines.set(nodeId, engines);
    return engines;
  }

  override start(cluster: Cluster): void {
    super.start(cluster);
    this.admin = new Administrator(cluster, this.service.ipcName);
    for (const nodeId of cluster.ids) this.#overwritten.watch(nodeId, cluster.disk(nodeId).services);
  }

  override end(): void {
    super.end();
    this.admin.hasEnded = true;
  }

  /** Requires that all nodes list a problem of this kind, however often they have restarted. */
  protected requireListed(kind: "loss" | "restore"): void {
    for (const [nodeId, [engine]] of this.#engines) {
      const isListed = engine!.status!().problems.some((problem) => problem.kind === kind);
      assert.ok(isListed, `node ${nodeId} does not list the ${kind}`);
    }
  }

  async #add(client: IdClient): Promise<void> {
    const id = ++this.#lastId;
    const sentAtMs = this.admin.nowMs;
    await client.add(id);
    this.acknowledged.set(id, sentAtMs);
  }
}
