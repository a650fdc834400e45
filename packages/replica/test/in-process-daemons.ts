import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Cluster, connect } from "@corosync/client";
import { createCmapEngine } from "@corosync/cmap";
import { createCpgEngine } from "@corosync/cpg";
import { startExecutive } from "@corosync/executive";
import { Icmap } from "@corosync/icmap";
import { connectStream, serviceAddress } from "@corosync/ipc";
import { createQuorumEngine } from "@corosync/quorum";
import { createMemoryNetwork, createRing, type Member } from "@corosync/totem";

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
  readonly #directory = mkdtempSync(join(tmpdir(), "replica-"));
  readonly #running = new Set<MemoryNode>();

  constructor(nodeCount: number) {
    this.#members = Array.from({ length: nodeCount }, (_, i) => ({
      nodeId: i + 1,
      addresses: [`127.0.0.${i + 1}`],
    }));
  }

  async start(nodeId: number): Promise<MemoryNode> {
    const ring = await createRing({
      transport: this.#network.transport,
      settings: { tokenTimeoutMs: 500 },
      nodeId,
      members: this.#members,
      ringIdDirectory: this.#directory,
      forExecutive: true,
    });
    const map = new Icmap();
    for (const [i, member] of this.#members.entries()) {
      map.setNumber(`nodelist.node.${i}.nodeid`, "u32", member.nodeId);
      map.setString(`nodelist.node.${i}.ring0_addr`, "127.0.0.1");
    }
    const services = [createCmapEngine(), createCpgEngine(), createQuorumEngine({ providers: {} })];
    // A node that starts again has the same sockets, so that programs can reconnect.
    const socketDirectory = join(this.#directory, `${nodeId}`);
    const executive = await startExecutive({ ring, services, map, socketDirectory });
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
        await ring.close();
        await executive.closed;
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
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
