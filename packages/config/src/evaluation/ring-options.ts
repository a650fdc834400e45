import type { Icmap } from "@corosync/icmap";
import { TOTEM_DEFAULTS } from "@corosync/support/defaults";
import type { Configuration, ConfiguredMember, LinkSettings } from "./configuration.ts";
import { DISCOVER_MTU } from "./totem/totem-timers.ts";

// Converts a configuration to the options of a ring. This package does not depend on `@corosync/totem`, so the compiler
// compares the shapes where they are passed to it.

/** A node of the ring, as `Member` of `@corosync/totem` describes it. */
export interface RingMember {
  readonly nodeId: number;
  /** The numeric address on each link, or null where the node has none. udp and udpu have only link 0. */
  readonly addresses: readonly (string | null)[];
  /** The host name on each link, or null where the address is fixed. It is absent if all addresses are. */
  readonly names?: readonly (string | null)[];
}

/** The members of a ring, each with an address for each link. */
export function ringMembers({ transport, members, links }: Configuration): readonly RingMember[] {
  if (transport !== "knet") return members.map((member) => ringMember(member.nodeId, [member]));
  const byNode = new Map<number, (ConfiguredMember | undefined)[]>();
  for (const { linkNumber, members: onLink } of links) {
    for (const member of onLink) {
      const byLink = byNode.get(member.nodeId) ?? [];
      byLink[linkNumber] = member;
      byNode.set(member.nodeId, byLink);
    }
  }
  return [...byNode].map(([nodeId, byLink]) => ringMember(nodeId, byLink));
}

function ringMember(nodeId: number, byLink: readonly (ConfiguredMember | undefined)[]): RingMember {
  const addresses = Array.from(byLink, (member) => member?.address ?? null);
  const names = Array.from(byLink, (member) => member?.hostName ?? null);
  const hasNames = names.some((name) => name !== null);
  return hasNames ? { nodeId, addresses, names } : { nodeId, addresses };
}

/**
 * The links of knet, by number, as `KnetLinks` of `@corosync/totem` describes them.
 * @param published the map that has the effective MTU settings; by default that of the configuration
 */
export function knetLinks({ links, linkMode, cmap }: Configuration, published: Pick<Icmap, "number"> = cmap) {
  const byNumber: (ReturnType<typeof knetLink> | undefined)[] = [];
  for (const link of links) byNumber[link.linkNumber] = knetLink(link);
  const mtuSearchIntervalS =
    published.number("runtime.config.totem.knet_pmtud_interval", "u32") ?? TOTEM_DEFAULTS.knet_pmtud_interval;
  return {
    links: Array.from(byNumber, (link) => link ?? null),
    policy: linkMode,
    mtuBytes: published.number("runtime.config.totem.knet_mtu", "u32") ?? DISCOVER_MTU,
    mtuSearchIntervalMs: mtuSearchIntervalS * 1000,
  };
}

function knetLink({ port, knet }: LinkSettings) {
  return {
    port,
    priority: knet.priority,
    pingIntervalMs: knet.pingIntervalMs,
    downPingIntervalMs: knet.downPingIntervalMs,
    pongTimeoutMs: knet.pingTimeoutMs,
    pongCount: knet.pongCount,
    latencySamples: knet.pingPrecision,
  };
}
