import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Cluster, connect } from "@corosync/client";
import { createCmapEngine } from "@corosync/cmap";
import { createCpgEngine } from "@corosync/cpg";
import { createExecutive } from "@corosync/executive";
import { Icmap } from "@corosync/icmap";
import { connectStream, listenStream, serviceAddress } from "@corosync/ipc";
import { createQuorumEngine } from "@corosync/quorum";
import { createMemoryNetwork, type Member } from "@corosync/totem";
import { openTotem, totemConfig } from "@corosync/totem/internal";

/** A running node: the ring and the engines of the daemon, in this process. */
export interface MemoryNode {
  readonly cluster: Cluster;
  /** The directory through which other programs on this machine connect to the node. */
  readonly socketDirectory: string;
  readonly map: Icmap;
  /** Stops the node as if its machine had lost power. */
  die(): Promise<void>;
}

/** Nodes on a network in memory. */
export class InProcessDaemons {
  readonly #network = createMemoryNetwork();
  readonly #members: readonly Member[];
  readonly #sequences = new Map<number, number>();
  /** A node that starts again has the same sockets, so that programs can reconnect. */
  readonly #directories = new Map<number, string>();
  readonly #running = new Set<MemoryNode>();

  constructor(readonly nodeCount: number) {
    this.#members = Array.from({ length: nodeCount }, (_, i) => ({ nodeId: i + 1, addresses: [`${i + 1}`] }));
  }

  async start(nodeId: number): Promise<MemoryNode> {
    const driver = await openTotem({
      transport: this.#network.transport,
      config: totemConfig(this.nodeCount, { tokenTimeoutMs: 500 }),
      nodeId,
      members: this.#members,
      ringIds: {
        load: () => this.#sequences.get(nodeId) ?? 0,
        store: (sequence) => void this.#sequences.set(nodeId, sequence),
      },
      log: () => undefined,
      onFatal: (error) => {
        throw error;
      },
    });
    const map = new Icmap();
    for (const [i, member] of this.#members.entries()) {
      map.setNumber(`nodelist.node.${i}.nodeid`, "u32", member.nodeId);
      map.setString(`nodelist.node.${i}.ring0_addr`, "127.0.0.1");
    }
    const executive = createExecutive({
      totem: driver.totem.groups,
      services: [createCmapEngine(), createCpgEngine(), createQuorumEngine({ providers: {} })],
      map,
      log: () => undefined,
      random: () => Math.floor(Math.random() * 2 ** 32),
      nowMs: () => performance.now(),
      setTimer: (ms, expired) => {
        const timer = setTimeout(expired, ms);
        return () => clearTimeout(timer);
      },
    });
    const socketDirectory = this.#directories.get(nodeId) ?? mkdtempSync(join(tmpdir(), "replica-"));
    this.#directories.set(nodeId, socketDirectory);
    await executive.serve((service, handler) =>
      listenStream({ service, handler, address: serviceAddress(service, socketDirectory) }),
    );
    driver.start();
    // With connections of its own, a cluster runs its stores in this thread, which starts faster and uses the sources.
    const cluster = await connect({
      open: (service) => connectStream({ address: serviceAddress(service, socketDirectory) }),
    });
    const node: MemoryNode = {
      cluster,
      socketDirectory,
      map,
      die: async () => {
        if (!this.#running.delete(node)) return;
        const noticed = cluster.connected && new Promise((resolve) => cluster.on("disconnected", resolve));
        await driver.close();
        await executive.close(AbortSignal.abort());
        await noticed;
        await new Promise(setImmediate);
        await cluster.close();
      },
    };
    this.#running.add(node);
    return node;
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#running].map((node) => node.die()));
    for (const directory of this.#directories.values()) rmSync(directory, { recursive: true });
    this.#directories.clear();
  }
}
