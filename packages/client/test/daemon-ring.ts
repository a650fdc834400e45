import { createCpgEngine } from "@corosync/cpg";
import { type ConnectionHandler, CsError, type MemoryTransport, memoryTransport } from "@corosync/ipc";
import { createQuorumEngine } from "@corosync/quorum";
import { requestHeader, type ServiceEngine } from "@corosync/service";
import { ACCEPTED, FLOW_CONTROL } from "@corosync/service/internal";
import { TestNode, TestRing } from "@corosync/service/testing";
import { createVotequorumEngine } from "@corosync/votequorum";
import type { OpenConnection } from "../src/connections.ts";

/** One daemon: the engines of cpg, quorum, votequorum and what the test adds, with transports in memory. */
class DaemonNode extends TestNode {
  readonly #transports = new Map<string, MemoryTransport>();

  readonly open: OpenConnection = (service) =>
    this.#transports.get(service)?.connect() ??
    Promise.reject(new CsError("CS_ERR_LIBRARY", `connect to ${service}`));

  constructor(
    readonly cluster: DaemonRing,
    nodeId: number,
    more: readonly ServiceEngine[],
  ) {
    super(nodeId);
    const { voters } = cluster;
    for (const [position, voter] of voters.entries())
      this.map.setNumber(`nodelist.node.${position}.nodeid`, "u32", voter);
    if (voters.length > 0) {
      this.map.setNumber("nodelist.local_node_pos", "u32", voters.indexOf(nodeId));
      this.map.setString("quorum.provider", "votes");
    }
    const providers = { votes: cluster.provider };
    for (const engine of [createCpgEngine(), createQuorumEngine({ providers }), ...more]) this.start(engine);
    for (const engine of this.engines)
      if (engine.ipcName !== null)
        this.#transports.set(engine.ipcName, memoryTransport(this.#handler(engine)));
  }

  /** As in an executive: while services synchronize, requests that need the ring wait. */
  override setSynchronizing(synchronizing: boolean): void {
    super.setSynchronizing(synchronizing);
    for (const { server } of this.#transports.values()) {
      server.setFlowControl(synchronizing ? FLOW_CONTROL.offForBulk : FLOW_CONTROL.open);
      if (!synchronizing) server.resume();
    }
  }

  /** Stops the daemon as SIGKILL would. */
  async die(): Promise<void> {
    const transports = [...this.#transports.values()];
    this.#transports.clear();
    await Promise.all(transports.map(({ server }) => server.close()));
  }

  #handler(engine: ServiceEngine): ConnectionHandler {
    return {
      accept: () => ACCEPTED,
      connectionOpened: (connection) => engine.connectionOpened?.(connection),
      request: (connection, request) => {
        const id = request.i32(requestHeader.at.id);
        const handler = engine.requests[id];
        if (handler === undefined) throw new Error(`${engine.name} has no request ${id}`);
        if (handler.flowControl && this.synchronizing) return "later";
        const outcome = handler.handle(connection, request);
        this.cluster.settle();
        return outcome;
      },
      connectionClosed: (connection) => {
        engine.connectionClosed?.(connection);
        this.cluster.settle();
      },
    };
  }
}

/** A ring of daemons. */
export class DaemonRing extends TestRing<DaemonNode> {
  /** @param voters the nodes that have a vote; without any there is no provider of quorum */
  constructor(
    readonly voters: readonly number[],
    readonly provider: () => ServiceEngine = createVotequorumEngine,
  ) {
    super();
  }

  /** A node starts, and is in no ring yet. @param more services besides cpg, quorum and votequorum */
  start(nodeId: number, ...more: readonly ServiceEngine[]): DaemonNode {
    return this.add(new DaemonNode(this, nodeId, more));
  }

  /** The node is gone; the others notice when they form a ring. */
  async kill(nodeId: number): Promise<void> {
    const node = this.addedNode(nodeId);
    this.remove(nodeId);
    await node.die();
  }
}
