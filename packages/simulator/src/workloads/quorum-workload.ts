import { formed } from "../checkers/liveness-checker.ts";
import type { Cluster } from "../cluster.ts";
import type { SeededRandom } from "../runtime/seeded-random.ts";

/** The time allowed for synchronization, the last_man_standing window and the resulting decision. */
const DECISION_MS = 1500;

/**
 * Repeatedly partitions the nodes at random, kills and restarts some, and checks quorum once each partition is one
 * ring. About half of the rounds merge all nodes first, so that a whole cluster splits.
 */
export async function voteInPartitions(cluster: Cluster, random: SeededRandom, times: number): Promise<void> {
  const { network } = cluster.context;
  for (let i = 0; i < times; i++) {
    for (const id of cluster.ids) if (!cluster.node(id).alive) await cluster.start(id);
    network.separation.end();
    if (random.chance(0.5)) await decide(cluster, [cluster.ids]);
    if (random.chance(0.3)) kill(cluster, random);
    const components = draw(cluster, random);
    network.separation.split(components);
    await decide(cluster, components);
  }
  network.separation.end();
  for (const id of cluster.ids) if (!cluster.node(id).alive) await cluster.start(id);
  await decide(cluster, [cluster.ids]);
}

function kill(cluster: Cluster, random: SeededRandom): void {
  const dead = cluster.ids.filter(() => random.chance(0.3));
  // At least one node has to survive.
  for (const id of dead.slice(0, cluster.ids.length - 1)) {
    cluster.node(id).crash();
  }
}

/** Divides the living nodes at random into one to three components. */
function draw(cluster: Cluster, random: SeededRandom): number[][] {
  const count = 1 + random.below(3);
  const components = Array.from({ length: count }, (): number[] => []);
  for (const id of cluster.ids) if (cluster.node(id).alive) components[random.below(count)]!.push(id);
  return components.filter(({ length }) => length > 0);
}

async function decide(cluster: Cluster, components: readonly (readonly number[])[]): Promise<void> {
  const { scheduler, checks, config } = cluster.context;
  // Rings that are idle look for others only now and then.
  await scheduler.runUntil(scheduler.nowMs + config.holdMs + config.mergeMs + config.tokenTimeoutMs);
  await formed(cluster, components);
  await scheduler.runUntil(scheduler.nowMs + DECISION_MS);
  await formed(cluster, components);
  checks.votes.settled(
    cluster.nodes.filter(({ alive }) => alive),
    components,
  );
}
