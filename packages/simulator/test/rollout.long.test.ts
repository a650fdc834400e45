import { RolloutClient, type RolloutOutcome } from "@corosync/cfg/internal";
import { MemoryDisk, MemoryStore } from "@corosync/cfg/testing";
import { CsError, soleConnection } from "@corosync/engine";
import type { RolloutPlatform } from "@corosync/executive/internal";
import { expect, it } from "vitest";
import type { Cluster } from "../src/cluster.ts";
import { PROFILES, runSimulation } from "../src/internal.ts";
import { configurationText } from "../src/node/configuration-text.ts";
import { startConfiguration } from "../src/node/node-configuration.ts";
import type { SimulatedNode } from "../src/node/simulated-node.ts";
import type { Profile } from "../src/profile.ts";
import { SeededRandom } from "../src/runtime/seeded-random.ts";
import type { Workload } from "../src/workloads/workload.ts";

const PROFILE: Profile = {
  ...PROFILES.calm,
  links: 1,
  encryption: 1,
  loss: 0.005,
  partitions: 0.2,
  cuts: 0.05,
  pauses: 0.1,
  crashes: 0.2,
  load: 1,
  tokenTimeoutMs: 1000,
};
const DISK_MS = 20;
const PROPOSAL_MS = 500;
/** Longer than a change's deadline, a failed fetch and the next one. */
const CATCH_UP_MS = 25_000;

/** Administrators who propose new files on any node, whatever happens to the ring meanwhile. */
class RolloutWorkload implements Workload {
  readonly disks = new Map<number, MemoryDisk>();
  readonly stores = new Map<number, MemoryStore>();
  readonly outcomes = new Map<string, RolloutOutcome>();
  readonly #random: SeededRandom;
  #proposals = 0;
  #ended = false;

  /**
   * @param managed the node whose file something else writes. No administrator plans a change from it
   * @param write is called once, when the first changes have been made
   */
  constructor(
    seed: number,
    readonly managed = 0,
    readonly write: (cluster: Cluster) => void = () => undefined,
  ) {
    this.#random = new SeededRandom(seed);
  }

  get committed(): readonly RolloutOutcome[] {
    return [...this.outcomes.values()].filter(({ result }) => result === "committed");
  }

  engines = () => [];

  rollout(node: SimulatedNode): RolloutPlatform {
    const { nodeId, context } = node;
    const disk = this.disks.get(nodeId) ?? new MemoryDisk(node.disk.configuration, 1);
    this.disks.set(nodeId, disk);
    const inspect = (text: string) => {
      const { configVersion, members } = startConfiguration(text, nodeId);
      return { version: String(configVersion), nodeIds: members.map((member) => member.nodeId) };
    };
    const openStore: RolloutPlatform["openStore"] = (host) => {
      const store: MemoryStore = new MemoryStore(disk, inspect, (done) => {
        node.loadedText = store.loaded;
        host.reload(done);
      });
      // The work that is left when the node dies is lost.
      const work = () => {
        if (!node.alive) return;
        if (!node.paused) store.work.shift()?.();
        node.disk.configuration = disk.text;
        context.queue.after(this.#random.exponential(DISK_MS), work);
      };
      work();
      this.stores.set(nodeId, store);
      return store;
    };
    return { openStore };
  }

  start(cluster: Cluster): void {
    cluster.context.scheduler.queue.after(3000, () => this.write(cluster));
    this.#next(cluster);
  }

  #next(cluster: Cluster): void {
    const { scheduler } = cluster.context;
    scheduler.queue.after(this.#random.exponential(PROPOSAL_MS), () => {
      if (this.#ended) return;
      const node = cluster.node(this.#random.pick(cluster.ids));
      scheduler.settlePromises();
      if (node.alive && !node.paused && node.nodeId !== this.managed)
        this.#propose(cluster, node).catch((error) => error instanceof CsError || scheduler.fail(error));
      this.#next(cluster);
    });
  }

  end(): void {
    this.#ended = true;
  }

  async settled(cluster: Cluster): Promise<void> {
    const { scheduler } = cluster.context;
    const letCatchUp = () => scheduler.runUntil(scheduler.nowMs + CATCH_UP_MS);
    await letCatchUp();
    if (this.committed.some(({ votes }) => votes.length < cluster.ids.length)) return;
    // The random faults have not made any node miss a change.
    cluster.node(2).crash();
    await letCatchUp();
    scheduler.settlePromises();
    this.#propose(cluster, cluster.node(1)).catch((error) => scheduler.fail(error));
    await letCatchUp();
    await cluster.start(2);
    await letCatchUp();
  }

  async #propose({ context }: Cluster, node: SimulatedNode): Promise<void> {
    const connection = await node.open("rollout");
    const client = new RolloutClient(soleConnection(connection));
    const { stamp: base, ring, highestVersion } = await client.state();
    const settings = { ...context.settings, version: Number(highestVersion) + 1 };
    // The comment makes the file unique, and longer than the chunks of one request.
    const text = `${configurationText(settings)}${`# proposal ${++this.#proposals}\n`.repeat(700)}`;
    const options = { isDryRun: false, holdMs: 100, needsQuorum: true };
    this.outcomes.set(text, await client.propose({ text, base, ring, replaces: [base.digest], ...options }));
    await connection.close();
  }
}

const RUN = { nodeCount: 4, durationMs: 20_000, profile: PROFILE };

it.each([2, 3])(
  "brings all nodes to one corosync.conf, and none to a refused one (seed %d)",
  async (seed) => {
    const workload = new RolloutWorkload(seed);
    expect((await runSimulation({ ...RUN, seed, workload })).violation).toBeNull();
    const files = [...workload.stores.values()].flatMap(({ disk, loaded }) => [disk.text, loaded]);
    expect(new Set(files).size).toBe(1);
    const written = new Set([...workload.disks.values()].flatMap(({ history }) => history));
    for (const [text, { result }] of workload.outcomes)
      if (result !== "unknown") expect(written.has(text), result).toBe(result === "committed");
    // Only a catch-up can have brought a node that missed a change to the same file as the others.
    expect(workload.committed.some(({ votes }) => votes.length < RUN.nodeCount)).toBe(true);
  },
);

it("never replaces a corosync.conf that something else wrote", async () => {
  let [template, committedBefore] = ["", 0];
  const workload: RolloutWorkload = new RolloutWorkload(1, 4, (cluster) => {
    template = `${configurationText(cluster.context.settings)}# template\n`;
    workload.disks.get(4)!.history.push(template);
    cluster.disk(4).configuration = template;
    committedBefore = workload.committed.length;
  });
  // The node with the old config_version keeps exiting, so the cluster does not settle.
  expect((await runSimulation({ ...RUN, seed: 1, workload, settles: "nothing" })).violation).toBeNull();
  expect(workload.committed.length).toBeGreaterThan(committedBefore);
  expect(workload.disks.get(4)!.text).toBe(template);
});
