import { expect } from "vitest";
import type { TotemSettings } from "../src/index.ts";
import { VirtualNetwork, type VirtualNode } from "../src/testing/virtual-network.ts";

/** A node in each state, with a peer that is configured but need not exist. */
export const STATES = {
  gather: () => {
    const network = new VirtualNetwork();
    const node = network.add(1, [1, 2]);
    network.split([1], [2]);
    node.start();
    expect(node.totem.state).toBe("gather");
    return { network, node };
  },
  commit: () => stopAt("commit"),
  recovery: () => stopAt("recovery"),
  operational: (settings: TotemSettings = {}) => {
    const network = new VirtualNetwork();
    const node = network.add(1, [1, 2], settings);
    node.start();
    network.runUntil(() => network.isRing([1]), 100);
    return { network, node };
  },
} as const;

export function stopAt(state: "commit" | "recovery"): { network: VirtualNetwork; node: VirtualNode } {
  const network = new VirtualNetwork();
  const nodes = [1, 2].map((id) => network.add(id, [1, 2]));
  for (const node of nodes) node.start();
  const node = nodes[0]!;
  for (let i = 0; node.totem.state !== state; i++) {
    if (i > 100_000) throw new Error(`never in ${state}`);
    network.run(0.001);
  }
  return { network, node };
}

/** A network on which these nodes have just formed a ring. */
export function ring(ids: readonly number[], settings: TotemSettings = {}, seed = 1): VirtualNetwork {
  const network = new VirtualNetwork(seed);
  for (const id of ids) network.add(id, ids, settings).start();
  network.runUntil(() => network.isRing(ids), 2000);
  return network;
}
