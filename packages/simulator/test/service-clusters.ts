import { soleConnection } from "@corosync/engine";
import { QuorumDevice } from "@corosync/votequorum/internal";
import { formed } from "../src/checkers/liveness-checker.ts";
import type { Cluster } from "../src/cluster.ts";
import { configurationText } from "../src/node/configuration-text.ts";
import { PLAIN_QUORUM, type QuorumSettings } from "../src/node/quorum-settings.ts";
import type { SimulatedNode } from "../src/node/simulated-node.ts";
import type { Profile } from "../src/profile.ts";
import { runService, SERVICE_PROFILE } from "../src/simulate-service.ts";
import { FaultyWorkload } from "./service-faults.ts";

/** Well below the timeout of a quorum device. */
const DEVICE_POLL_MS = 3000;

interface ClusterKind {
  readonly name: string;
  readonly nodeCount: number;
  readonly quorum?: Partial<QuorumSettings>;
  readonly profile?: Partial<Profile>;
}

/** Leaves a service enough time between the faults to carry out an administrator's requests. */
export const FEW_RING_FAULTS: Partial<Profile> = {
  loss: 0,
  corruption: 0,
  cuts: 0,
  degradations: 0,
  slowdowns: 0,
  fullQueues: 0,
  partitions: 0.15,
  crashes: 0.1,
};

export const CLUSTERS: ClusterKind[] = [
  { name: "three nodes", nodeCount: 3 },
  { name: "five nodes", nodeCount: 5 },
  { name: "four nodes that lose disks", nodeCount: 4, profile: { amnesia: 0.3 } },
  { name: "two_node", nodeCount: 2, quorum: { switches: new Set(["two_node"]) } },
  { name: "three nodes with a quorum device", nodeCount: 3, quorum: { deviceVotes: 2 } },
  { name: "four nodes whose nodelist changes", nodeCount: 4, profile: { reloads: 1.5 } },
  { name: "three nodes that lose disks", nodeCount: 3, profile: { crashes: 0.6, amnesia: 0.7 } },
];

/**
 * Runs a service with `requireQuorum` on one of `CLUSTERS`. Its quorum device is the worst for a service: the device
 * votes for every ring, so quorate rings need not share a node.
 */
export class QuorumWorkload<State, Client, Told> extends FaultyWorkload<State, Client, Told> {
  /** Repeats the last poll of each node's device. */
  readonly #polls = new Map<SimulatedNode, () => unknown>();
  #smallestRingWithVote = 1;

  runOn({ nodeCount, profile, quorum }: Omit<ClusterKind, "name">): Promise<void> {
    return runService(this, {
      nodeCount,
      profile: { ...SERVICE_PROFILE, crashes: 0.3, ...profile },
      quorum: { ...PLAIN_QUORUM, ...quorum },
    });
  }

  override start(cluster: Cluster): void {
    super.start(cluster);
    if (cluster.context.settings.quorum.deviceVotes === undefined) return;
    this.#startDevices(cluster);
    this.#repeatPolls(cluster);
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

  /** A device that stops polling times out. The nodes would then multicast their votes during the final checks. */
  #repeatPolls(cluster: Cluster): void {
    const { scheduler } = cluster.context;
    scheduler.settlePromises();
    for (const [node, poll] of this.#polls) if (node.alive) poll();
    scheduler.queue.after(DEVICE_POLL_MS, () => this.#repeatPolls(cluster));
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
