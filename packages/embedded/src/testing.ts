import { mkdir } from "node:fs/promises";
import { resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { memoryStorage } from "@corosync/engine/internal";
import type { ClusterNode, NodePlatform } from "@corosync/executive/internal";
import { service as lockService } from "@corosync/lock";
import { CHECKED_LATER, checkOptions, type OptionSchemas, STRING } from "@corosync/support";
import { createMemoryNetwork, type Member, type TotemSettings } from "@corosync/totem";
import { connectNode, type EmbeddedCluster } from "./embedded-cluster.ts";
import type { ServiceOption } from "./load-services.ts";
import { startNode } from "./start-node.ts";

/** Short timeouts are safe here: the nodes share one thread, so whatever delays one of them delays all. */
const SETTINGS = { failureTimeoutMs: 200, joinMs: 30, mergeMs: 30 } satisfies TotemSettings;
/** The `ringIdDirectory` of a node whose ring ids and service states are kept in memory. It is never opened. */
const NO_DIRECTORY = "";
/** The partition of the hosts that are not cut off. */
const MAIN_PARTITION = 0;
const NODES_MAX = 32;
const POLL_MS = 2;

/** The options of `openTestCluster`. */
export interface TestClusterOptions {
  /** Timeouts and other settings of the ring. By default, a node that is cut off or killed is excluded after 200 ms. */
  readonly settings?: TotemSettings;
  /** Your own services, which every node runs. */
  readonly services?: readonly ServiceOption[];
  /**
   * A directory in which each node gets a subdirectory as its `stateDirectory`. Replicated maps are then kept on disk,
   * and survive when a majority of the nodes is killed. Remove the directory after the test. By default, a node's copy
   * of the maps is lost when the node stops. The state of `services` is kept in memory in either case, and survives
   * `restart`.
   */
  readonly stateDirectory?: string;
}

const OPTIONS: OptionSchemas<TestClusterOptions> = {
  settings: CHECKED_LATER,
  services: CHECKED_LATER,
  stateDirectory: STRING,
};

/** One node of a test cluster. Pass the node to your code in place of the result of `openCluster`. */
export interface TestNode extends EmbeddedCluster {
  /** The node's id, which is its index in `TestCluster.nodes` plus 1. */
  readonly nodeId: number;
}

/**
 * A cluster on an in-memory network, with methods that inject faults. `openTestCluster` returns this object.
 *
 * Each fault takes effect when its method is called. The method's promise resolves when the nodes that can still reach
 * each other have formed a ring, and know whether they have quorum. A method rejects with a RangeError if it is given a
 * node that is not in `nodes`.
 */
export interface TestCluster extends AsyncDisposable {
  /**
   * All nodes in the order of their ids, including nodes that have stopped. `restart` replaces the element of the
   * restarted node.
   */
  readonly nodes: readonly TestNode[];
  /** Partitions the network, so that the given nodes can reach each other but no other node. */
  cut(...nodes: readonly TestNode[]): Promise<void>;
  /** Removes all network partitions that `cut` has created. */
  heal(): Promise<void>;
  /**
   * Stops a node as if its process had been killed. Everything that was opened on the node ends with CS_ERR_LIBRARY,
   * except that maps end with a `ClosedError`.
   */
  kill(node: TestNode): Promise<void>;
  /**
   * Restarts a node. If the node is still running, it is first closed cleanly, as in a deployment. If the network is
   * partitioned, the node stays on the same side.
   * @returns the new node, on which the program has to open its maps, groups and locks again
   */
  restart(node: TestNode): Promise<TestNode>;
  /** Stops all nodes. Afterwards the test cluster no longer keeps the process alive. */
  close(): Promise<void>;
}

/** One run of a node, from its start until it stops. */
interface Incarnation {
  readonly node: ClusterNode;
  readonly client: TestNode;
  /** The members of the ring in which the services were last synchronized. */
  members: readonly number[];
  hasStopped: boolean;
}

/** What outlives a node's restart. */
interface Host {
  readonly nodeId: number;
  ringSequence: number;
  readonly serviceStorage: NodePlatform["serviceStorage"];
  /** Hosts reach each other if this number is the same. */
  partition: number;
  incarnation: Incarnation | null;
}

class MemoryCluster implements TestCluster {
  readonly nodes: TestNode[] = [];
  readonly #options: TestClusterOptions;
  readonly #network = createMemoryNetwork();
  readonly #hosts: readonly Host[];
  readonly #members: readonly Member[];
  #lastPartition = MAIN_PARTITION;
  #isClosed = false;

  constructor(nodeCount: number, options: TestClusterOptions) {
    this.#options = options;
    this.#hosts = Array.from({ length: nodeCount }, (_, index) => ({
      nodeId: index + 1,
      ringSequence: 0,
      serviceStorage: memoryStorage(),
      partition: MAIN_PARTITION,
      incarnation: null,
    }));
    // The ring ignores the address. Replicas use it to transfer states of more than 1 MiB.
    this.#members = this.#hosts.map(({ nodeId }) => ({ nodeId, addresses: ["127.0.0.1"] }));
  }

  async open(): Promise<void> {
    for (const host of this.#hosts) await this.#start(host);
    await this.#settle();
  }

  async cut(...nodes: readonly TestNode[]): Promise<void> {
    this.#lastPartition++;
    for (const host of nodes.map((node) => this.#hostOf(node))) host.partition = this.#lastPartition;
    this.#applyPartitions();
    await this.#settle();
  }

  async heal(): Promise<void> {
    for (const host of this.#hosts) host.partition = MAIN_PARTITION;
    this.#applyPartitions();
    await this.#settle();
  }

  async kill(node: TestNode): Promise<void> {
    await kill(this.#hostOf(node));
    while (node.connected) await delay(POLL_MS);
    await this.#settle();
  }

  async restart(node: TestNode): Promise<TestNode> {
    const host = this.#hostOf(node);
    await node.close();
    const restarted = await this.#start(host);
    await this.#settle();
    return restarted;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    // The nodes are killed at once. Otherwise each replica would wait to hand its vote to another that is closing too.
    await Promise.all([...this.nodes.map((node) => node.close()), ...this.#hosts.map(kill)]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #hostOf(node: TestNode): Host {
    const host = this.#hosts[this.nodes.indexOf(node)];
    if (host !== undefined) return host;
    throw new RangeError("The argument must be an element of `nodes`. After a restart, use the new node.");
  }

  async #start(host: Host): Promise<TestNode> {
    const { nodeId } = host;
    const { settings, services = [], stateDirectory: parent } = this.#options;
    const stateDirectory = parent === undefined ? undefined : resolve(parent, `node-${nodeId}`);
    if (stateDirectory !== undefined) await mkdir(stateDirectory, { recursive: true });
    const { node, leave, open } = await startNode(
      {
        nodeId,
        members: this.#members,
        transport: async (input) => {
          const transport = await this.#network.transport(input);
          transport.block(this.#unreachableFrom(host));
          return transport;
        },
        settings: { ...SETTINGS, ...settings },
        ringIdDirectory: NO_DIRECTORY,
        services,
      },
      {
        engines: [lockService.createEngine(new Map())],
        platform: {
          serviceStorage: host.serviceStorage,
          ringIds: () => ({
            load: () => host.ringSequence,
            store: (sequence) => {
              host.ringSequence = sequence;
            },
          }),
        },
      },
    );
    const state = { members: [] as readonly number[], hasStopped: false };
    node.executive.onSynchronized(({ members }) => {
      state.members = members;
    });
    const end = async () => {
      if (state.hasStopped) return null;
      state.hasStopped = true;
      return await leave();
    };
    const cluster = await connectNode({ open }, { end, stateDirectory, isTemporary: parent === undefined });
    const client = Object.assign(cluster, { nodeId });
    host.incarnation = Object.assign(state, { node, client });
    this.nodes[nodeId - 1] = client;
    this.#applyPartitions();
    if (!this.#isClosed) return client;
    await this.close();
    throw new Error("The test cluster was closed.");
  }

  #unreachableFrom({ partition }: Host): number[] {
    return this.#hosts.filter((other) => other.partition !== partition).map(({ nodeId }) => nodeId);
  }

  #applyPartitions(): void {
    for (const host of this.#hosts) host.incarnation?.node.ring.transport.block(this.#unreachableFrom(host));
  }

  /** Waits until each running node is in a ring with exactly those that it reaches. */
  async #settle(): Promise<void> {
    const runs = ({ incarnation }: Host) => incarnation?.hasStopped === false && incarnation.client.connected;
    const isSettled = (host: Host) => {
      if (host.incarnation === null || !runs(host)) return true;
      const { node, members } = host.incarnation;
      const reached = this.#hosts.filter((other) => runs(other) && other.partition === host.partition);
      const hasRing =
        members.length === reached.length && reached.every(({ nodeId }) => members.includes(nodeId));
      const isMajority = reached.length > this.#hosts.length / 2;
      return hasRing && !node.executive.synchronizing && node.executive.quorum.quorate === isMajority;
    };
    while (!this.#hosts.every(isSettled)) await delay(POLL_MS);
    // The events of the last change have yet to reach the clients.
    await delay(POLL_MS);
  }
}

async function kill({ incarnation }: Host): Promise<void> {
  if (incarnation === null || incarnation.hasStopped) return;
  incarnation.hasStopped = true;
  const { node } = incarnation;
  // The ring closes first, so that the others do not hear how the node's clients leave.
  await node.ring.close();
  await node.close();
}

/**
 * Starts a cluster inside the current thread, for testing your own code. The nodes run the real protocol and the lock
 * service, and communicate over an in-memory network instead of sockets. The nodes use real timers, so do not use fake
 * timers in the test.
 * @param nodeCount the number of nodes, from 1 to 32
 * @returns the cluster, once all nodes have joined one ring
 * @throws RangeError if the count or a setting is invalid; TypeError if an option is invalid
 * @example
 * ```ts
 * import { openTestCluster } from "@corosync/embedded/testing";
 * import { replicatedMap } from "@corosync/replica";
 *
 * const cluster = await openTestCluster(3);
 * const maps = await Promise.all(cluster.nodes.map((node) => replicatedMap<number>(node, "stock")));
 * await cluster.kill(cluster.nodes[2]!);
 * await maps[0]!.set("tea", 5); // two of three nodes are still a majority
 * console.log(await maps[1]!.read("tea")); // 5
 * await cluster.close();
 * ```
 */
export async function openTestCluster(
  nodeCount: number,
  options: TestClusterOptions = {},
): Promise<TestCluster> {
  if (!Number.isInteger(nodeCount) || nodeCount < 1 || nodeCount > NODES_MAX)
    throw new RangeError(`nodeCount must be an integer from 1 to ${NODES_MAX}, but is ${nodeCount}`);
  checkOptions(options, OPTIONS);
  const cluster = new MemoryCluster(nodeCount, options);
  try {
    await cluster.open();
    return cluster;
  } catch (error) {
    await cluster.close();
    throw error;
  }
}
