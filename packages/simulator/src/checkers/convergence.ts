import type { Cluster } from "../cluster.ts";
import type { NetworkConditions } from "../network/network-conditions.ts";
import { SeededRandom } from "../runtime/seeded-random.ts";
import { voteInPartitions } from "../workloads/quorum-workload.ts";
import { formed, isAnyAlone, merged, merging, staysIdle, wakesUp } from "./liveness-checker.ts";
import { Violation } from "./violation.ts";

const PERFECT: NetworkConditions = {
  delayMs: 0,
  jitterMs: 0,
  loss: 0,
  duplication: 0,
  reordering: 0,
  corruption: 0,
};

/** The time allowed for synchronization and for draining the queues after a ring has formed. */
const DRAIN_MS = 1500;
/** The time allowed for the last messages to arrive and the ring to become idle. */
const QUIET_MS = 3000;
/** The time between messages that keep a ring busy. It is shorter than the merge timeout, which each message restarts. */
const BUSY_INTERVAL_MS = 100;

/**
 * Ends all faults and checks that the cluster recovers. First the nodes are kept in one or two components, and one node
 * may die. Each component must form a ring (L1), and the rings must merge once the network heals (L2). The final ring
 * must deliver all messages (M7, M8), stay stable (L4) and be quiet when it is idle (L3).
 * @param becomesIdle false leaves out the checks of the final ring, which assume that nothing sends any more
 * @param addsFaults false leaves out the components and the death of a node
 * @param recover waits for services that need longer than the ring to recover
 */
export async function settle(
  cluster: Cluster,
  becomesIdle = true,
  addsFaults = true,
  recover?: () => Promise<void> | undefined,
): Promise<void> {
  const { scheduler, profile, seed, checks } = cluster.context;
  const random = new SeededRandom(seed ^ 0x5e771e);
  await endFaults(cluster);
  const wasCalm = cluster.isOneRing();
  if (addsFaults && (!wasCalm || profile.crashes + profile.blackouts > 0))
    await settlePartitioned(cluster, random);
  if (profile.voting > 0) await voteInPartitions(cluster, random, profile.voting);
  await formedUnderLoad(cluster, [cluster.ids]);
  await recover?.();
  await scheduler.runUntil(scheduler.nowMs + DRAIN_MS);
  if (!becomesIdle) return void (await scheduler.runUntil(scheduler.nowMs + 3 * QUIET_MS));
  await keepsOneRing(cluster, async () => {
    for (const client of cluster.nodes.flatMap(({ clients }) => clients)) client.send(100, 1);
    await scheduler.runUntil(scheduler.nowMs + QUIET_MS);
    await staysIdle(cluster);
    await wakesUp(cluster);
    await scheduler.runUntil(scheduler.nowMs + QUIET_MS);
  });
  checks.votes.settled(cluster.nodes, [cluster.ids]);
  checks.checkQuiescent(cluster.nodes);
}

/**
 * Ends all faults, and checks only that the nodes form one ring (L5). The caller's load continues meanwhile.
 * @param faultsEndMs when the last fault has ended, or would end
 */
export async function settleRing(cluster: Cluster, faultsEndMs: number, limitFactor?: number): Promise<void> {
  const wholeSinceMs = Math.min(faultsEndMs, cluster.context.scheduler.nowMs);
  await endFaults(cluster);
  await merged(cluster, wholeSinceMs, limitFactor);
}

async function endFaults(cluster: Cluster): Promise<void> {
  const { network, profile, checks } = cluster.context;
  checks.rings.tokenCopiesMin = Number.POSITIVE_INFINITY;
  network.separation.end();
  network.healLinks();
  network.conditions = { ...PERFECT, delayMs: profile.delayMs, jitterMs: profile.jitterMs };
  for (const id of cluster.ids) await heal(cluster, id);
}

/** L1, while one client in each component keeps sending. A busy ring sends no merge detects. */
async function formedUnderLoad(cluster: Cluster, components: readonly (readonly number[])[]): Promise<void> {
  const { scheduler } = cluster.context;
  let isForming = true;
  const send = (): void => {
    if (!isForming) return;
    scheduler.settlePromises();
    for (const ids of components) {
      const clients = ids.flatMap((id) => (cluster.node(id).paused ? [] : cluster.node(id).clients));
      clients.find(({ gone, group }) => !gone && group !== null)?.send(100, 1);
    }
    scheduler.queue.after(BUSY_INTERVAL_MS, send);
  };
  scheduler.queue.after(BUSY_INTERVAL_MS, send);
  await formed(cluster, components);
  isForming = false;
}

async function settlePartitioned(cluster: Cluster, random: SeededRandom): Promise<void> {
  const { scheduler, network, checks } = cluster.context;
  const dead = cluster.ids.length > 1 && random.chance(0.6) ? cluster.node(random.pick(cluster.ids)) : null;
  if (dead !== null) {
    dead.crash();
  }
  const living = cluster.ids.filter((id) => cluster.node(id).alive);
  const side = living.filter(() => random.chance(0.5));
  const components = [side, living.filter((id) => !side.includes(id))].filter(({ length }) => length > 0);
  network.separation.split(components);
  await formedUnderLoad(cluster, components);
  for (const client of cluster.nodes.flatMap(({ clients }) => clients)) client.send(100, 2);
  await scheduler.runUntil(scheduler.nowMs + DRAIN_MS);
  // A quorum timer can fire just after an inquorate ring has formed, while the probes still show the earlier faults.
  // That node then stays in a ring of its own once (spec totem 6.8).
  if (isAnyAlone(cluster)) {
    await formedUnderLoad(cluster, components);
    await scheduler.runUntil(scheduler.nowMs + DRAIN_MS);
  }
  checks.votes.settled(cluster.nodes, components);
  network.separation.end();
  if (components.length > 1) await merging(cluster, living);
  if (dead !== null) await heal(cluster, dead.nodeId);
}

/** Starts the node if it is dead, and ends its slowness and send faults. */
async function heal(cluster: Cluster, id: number): Promise<void> {
  if (!cluster.node(id).alive) await cluster.start(id);
  const node = cluster.node(id);
  node.packetMs = 0;
  node.parts.sends.becomeReliable();
}

/** L4: nothing changes the ring while `work` is done. */
async function keepsOneRing(cluster: Cluster, work: () => Promise<void>): Promise<void> {
  const { checks } = cluster.context;
  const before = checks.configurations;
  await work();
  if (checks.configurations !== before || !cluster.isOneRing())
    throw new Violation("L4", `the ring changed without a cause: ${cluster.describeStates()}`);
}
