import type { Configuration, LinkSettings } from "./configuration.ts";

/** A node of the ring, as `Member` of `@corosync/totem` describes it. */
export interface RingMember {
  readonly nodeId: number;
  /** The numeric address on each link, or null where the node has none. udp and udpu have only link 0. */
  readonly addresses: readonly (string | null)[];
}

/** The members of a ring, each with an address for each link. */
export function ringMembers({ transport, members, links }: Configuration): readonly RingMember[] {
  if (transport !== "knet") return members.map(({ nodeId, address }) => ({ nodeId, addresses: [address] }));
  const byNode = new Map<number, (string | null)[]>();
  for (const { linkNumber, members: onLink } of links) {
    for (const { nodeId, address } of onLink) {
      const addresses = byNode.get(nodeId) ?? [];
      while (addresses.length < linkNumber) addresses.push(null);
      addresses[linkNumber] = address;
      byNode.set(nodeId, addresses);
    }
  }
  return [...byNode].map(([nodeId, addresses]) => ({ nodeId, addresses }));
}

/** The links of knet, by number, as `KnetLinks` of `@corosync/totem` describes them. */
export function knetLinks({ links, linkMode, cmap }: Configuration) {
  const byNumber: (ReturnType<typeof knetLink> | undefined)[] = [];
  for (const link of links) byNumber[link.linkNumber] = knetLink(link);
  return {
    links: Array.from(byNumber, (link) => link ?? null),
    policy: linkMode,
    mtuBytes: cmap.number("runtime.config.totem.knet_mtu", "u32") ?? 0,
    mtuSearchIntervalMs: (cmap.number("runtime.config.totem.knet_pmtud_interval", "u32") ?? 30) * 1000,
  };
}

function knetLink({ port, knet }: LinkSettings) {
  return {
    port,
    priority: knet.priority,
    pingIntervalMs: knet.pingIntervalMs,
    pongTimeoutMs: knet.pingTimeoutMs,
    pongCount: knet.pongCount,
    latencySamples: knet.pingPrecision,
  };
}
