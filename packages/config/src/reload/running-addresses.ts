import { nodeKey } from "@corosync/icmap";
import { type IpAddress, parseIpAddress } from "../evaluation/addresses/ip-address.ts";
import { allAddresses, isHostName } from "../evaluation/addresses/name-resolution.ts";
import type { Configuration } from "../evaluation/configuration.ts";
import type { ConfigEnvironment } from "../evaluation/environment.ts";
import type { RingMember } from "../evaluation/ring-options.ts";

// A reload cannot change the addresses that a link is using. These functions compare them with those of the new file.

/** The host names of this node, each with the address that its sockets are bound to. */
function ownNames({
  cmap,
  localNode,
  links,
}: Configuration): readonly { name: string; address: IpAddress }[] {
  if (localNode === null) return [];
  return links.flatMap(({ linkNumber, localAddress }) => {
    const name = cmap.string(nodeKey(localNode.position, `ring${linkNumber}_addr`));
    if (name === undefined || !isHostName(name) || localAddress === null) return [];
    const address = parseIpAddress(localAddress);
    return address === null ? [] : [{ name, address }];
  });
}

/** This node keeps its addresses until it restarts, so a reload does not depend on what its own names resolve to. */
export function withOwnAddresses(environment: ConfigEnvironment, running: Configuration): ConfigEnvironment {
  const own = new Map(ownNames(running).map(({ name, address }) => [name, [address]]));
  return { ...environment, resolve: (name) => own.get(name) ?? environment.resolve(name) };
}

/** Returns a warning for each name of this node that has moved away from the address that the node uses. */
export function ownAddressChanges(running: Configuration, environment: ConfigEnvironment): readonly string[] {
  return ownNames(running).flatMap(({ name, address }) => {
    const answers = allAddresses(name, environment).map(({ text }) => text);
    if (answers.length === 0 || answers.includes(address.text)) return [];
    return `The name ${name} of this node resolves to ${answers.join(", ")}, but this node uses ${address.text} until it is restarted`;
  });
}

/**
 * Describes changes to the knet transport or to a node's address on an existing link
 * (spec config 8, step 8). A host name that stays the same is no change, wherever it points now.
 * @param current the members of the ring, with the addresses that their names have now
 * @returns the descriptions, and the nodes whose addresses would change
 */
export function addressChanges(
  running: Configuration,
  current: readonly RingMember[],
  next: Configuration,
): { readonly changes: readonly string[]; readonly nodeIds: ReadonlySet<number> } {
  const changes: string[] = [];
  const nodeIds = new Set<number>();
  const currentById = new Map(current.map((member) => [member.nodeId, member]));
  for (const link of next.links) {
    const before = running.links.find(({ linkNumber }) => linkNumber === link.linkNumber);
    if (before === undefined) continue;
    const { linkNumber } = link;
    if (before.knet.transport !== link.knet.transport) {
      changes.push(
        `Link ${linkNumber} keeps its knet_transport, although the file sets a different transport.`,
      );
    }
    const listedById = new Map(before.members.map((member) => [member.nodeId, member]));
    for (const { nodeId, hostName, address } of link.members) {
      const listed = listedById.get(nodeId);
      if (listed === undefined || (hostName !== null && hostName === listed.hostName)) continue;
      const addresses = currentById.get(nodeId)?.addresses;
      // With udp and udpu, the ring numbers its only link 0.
      const ringLink = running.transport === "knet" ? linkNumber : 0;
      const inUse = addresses?.[ringLink] ?? null;
      // A name may resolve differently than when the file was read, so the address in use is compared.
      const old = listed.hostName === null ? listed.address : inUse;
      if (old === null || address === null || old === address) continue;
      nodeIds.add(nodeId);
      changes.push(`Link ${linkNumber} keeps the address ${old}, although the file has ${address}.`);
    }
  }
  return { changes, nodeIds };
}
