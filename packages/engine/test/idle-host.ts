import type { ServiceEngine, ServiceHost } from "../src/index.ts";
import { TestClient, TestNode } from "../src/testing/index.ts";

/** Returns a node whose engine does nothing, the host of that engine, and a function that connects a client to it. */
export function idleHost() {
  const hosts: ServiceHost[] = [];
  const engine = { id: 20, name: "idle", start: (host) => void hosts.push(host) } as ServiceEngine;
  const node = new TestNode();
  node.start(engine);
  return { node, host: hosts[0]!, connect: () => new TestClient(engine) };
}
