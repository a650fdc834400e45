import { CfgClient } from "@corosync/cfg";
import { soleConnection } from "@corosync/engine";
import { expect, it } from "vitest";
import type { Cluster } from "../src/cluster.ts";
import { PROFILES, runSimulation } from "../src/internal.ts";
import { configurationText } from "../src/node/configuration-text.ts";

const SAMPLE_MS = 5;
const [THREE, FOUR] = [
  [1, 2, 3],
  [1, 2, 3, 4],
];

async function pass({ context: { scheduler } }: Cluster, ms: number): Promise<void> {
  scheduler.settlePromises();
  await scheduler.runUntil(scheduler.nowMs + ms);
}

/** Writes a file with this nodelist to the first three nodes, and has them reload. */
function reload(cluster: Cluster, nodeIds: readonly number[]): void {
  const text = configurationText({ ...cluster.context.settings, nodeIds });
  for (const id of THREE) cluster.disk(id).configuration = text;
  void cluster
    .node(1)
    .open("cfg")
    .then((connection) => new CfgClient(soleConnection(connection)).reload());
}

/** Waits for a ring of these nodes, and returns for how long node 2 could not deliver messages meanwhile. */
async function stallUntil(cluster: Cluster, members: readonly number[]): Promise<number> {
  let stallMs = 0;
  while (!cluster.isOneRing(members)) {
    const { totem, executive } = cluster.node(2);
    const waitsForUnlisted = totem.members.length > cluster.node(2).daemon.ring.members.length;
    if (totem.state !== "operational" || executive.synchronizing || waitsForUnlisted) stallMs += SAMPLE_MS;
    await pass(cluster, SAMPLE_MS);
  }
  return stallMs;
}

it.each([1, 2])(
  "with early exclusion, stalls the ring only briefly when a running node is removed by a reload, and when one is added (seed %d)",
  async (seed) => {
    const stallsMs: number[] = [];
    const scenario = async (cluster: Cluster) => {
      reload(cluster, THREE);
      stallsMs.push(await stallUntil(cluster, THREE));
      cluster.node(4).crash();
      reload(cluster, FOUR);
      // The members ping the absent node at long intervals, each at its own times.
      await pass(cluster, 1000 + 130 * seed);
      await cluster.start(4);
      stallsMs.push(await stallUntil(cluster, FOUR));
    };
    const { violation } = await runSimulation({
      seed,
      nodeCount: 4,
      durationMs: 100,
      profile: { ...PROFILES.calm, links: 1, load: 0, tokenTimeoutMs: 0, trustPortUnreachable: 1 },
      workload: { engines: () => [], start: () => undefined, end: () => undefined, settled: scenario },
    });
    expect(violation).toBeNull();
    expect(stallsMs).toHaveLength(2);
    expect(Math.max(...stallsMs)).toBeLessThanOrEqual(250);
  },
);
