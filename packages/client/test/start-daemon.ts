import { createCpgEngine } from "@corosync/cpg";
import type { ServiceEngine } from "@corosync/engine";
import { TestConnector, TestNode, type TestRing } from "@corosync/engine/testing";
import { CsError } from "@corosync/ipc";
import { createQuorumEngine } from "@corosync/quorum";
import { createVotequorumEngine } from "@corosync/votequorum";
import type { OpenConnection } from "../src/connections.ts";

interface DaemonOptions {
  /** The nodes that have a vote. Without any there is no quorum provider. */
  readonly voters?: readonly number[];
  readonly provider?: () => ServiceEngine;
  /** Services besides cpg, quorum and its provider. */
  readonly services?: readonly ServiceEngine[];
}

/** Adds a node that is in no ring yet. Clients connect through `open`, and `kill` acts as SIGKILL would. */
export function startDaemon(ring: TestRing<TestNode>, nodeId: number, options: DaemonOptions = {}) {
  const { voters = [], provider = () => createVotequorumEngine(), services = [] } = options;
  const node = ring.add(new TestNode(nodeId));
  for (const [position, voter] of voters.entries())
    node.map.setNumber(`nodelist.node.${position}.nodeid`, "u32", voter);
  if (voters.length > 0) {
    node.map.setNumber("nodelist.local_node_pos", "u32", voters.indexOf(nodeId));
    node.map.setString("quorum.provider", "votes");
  }
  const quorum = createQuorumEngine({ providers: { votes: provider } });
  for (const engine of [createCpgEngine(), quorum, ...services]) node.start(engine);
  const connectors = new Map(
    node.engines.map((engine) => [engine.ipcName, new TestConnector(engine, () => ring.settle())]),
  );
  const open: OpenConnection = (service) =>
    connectors.get(service)?.connect() ??
    Promise.reject(new CsError("CS_ERR_LIBRARY", `connect to ${service}`));
  const kill = async () => {
    ring.remove(nodeId);
    const closing = [...connectors.values()].map((connector) => connector.close());
    connectors.clear();
    await Promise.all(closing);
  };
  return { node, open, kill };
}
