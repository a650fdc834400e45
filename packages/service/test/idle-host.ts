import type { ServiceEngine, ServiceHost } from "@corosync/engine";
import { TestClient, TestNode } from "@corosync/engine/testing";
import type { ServiceOutline } from "../src/definition/definition.ts";

export const OUTLINE: ServiceOutline = {
  name: "jobs",
  id: 20,
  requireQuorum: true,
  waitsAfterLoss: false,
  hasCallerLeft: false,
  version: 3,
  operations: [],
  commands: [],
  queries: [],
  validated: [],
};

/** Returns a node whose engine does nothing, the host of that engine, and a function that connects a client to it. */
export function idleHost() {
  const hosts: ServiceHost[] = [];
  const start = (host: ServiceHost) => void hosts.push(host);
  const engine = { id: OUTLINE.id, name: OUTLINE.name, start } as ServiceEngine;
  const node = new TestNode();
  node.start(engine);
  return { node, host: hosts[0]!, connect: () => new TestClient(engine) };
}
