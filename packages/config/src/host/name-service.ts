import { lookup, lookupService } from "node:dns/promises";
import { isLinkLocal, readInterface } from "@corosync/host-network";
import type { ReadonlyConfigMap } from "../config-map.ts";
import { type IpAddress, parseIpAddress } from "../evaluation/addresses/ip-address.ts";
import { findLocalNode, localNodeCandidates } from "../evaluation/addresses/local-node.ts";
import { namesToResolve } from "../evaluation/addresses/name-resolution.ts";
import type { ConfigEnvironment, InterfaceAddress } from "../evaluation/environment.ts";

/** `lookupService` needs a port, although only the host name is used. */
const ANY_PORT = 0;

/** Looks up host names and addresses. Neither method rejects: a failed lookup gives an empty list or null. */
export interface NameService {
  /** Returns the addresses of a name, in the order of the system's resolver. */
  addresses(name: string): Promise<readonly IpAddress[]>;
  /** Returns the host name of an address, or null if the address has no name. */
  hostName(address: IpAddress): Promise<string | null>;
}

export const systemNameService: NameService = {
  async addresses(name) {
    if (name === "") return [];
    try {
      const answers = name.includes("%")
        ? zoneAddress(name)
        : await lookup(name, { all: true, verbatim: true });
      return answers.map(({ address }) => parseIpAddress(address)).filter((address) => address !== null);
    } catch {
      return [];
    }
  },
  async hostName(address) {
    try {
      return (await lookupService(address.text, ANY_PORT)).hostname;
    } catch {
      return null;
    }
  },
};

/** Also accepts a link-local address whose zone names an interface that does not exist yet. */
export const anyZoneNameService: NameService = {
  ...systemNameService,
  addresses: (name) => systemNameService.addresses(isLinkLocal(name) ? name.replace(/%[^%]+$/, "") : name),
};

/**
 * Parses an IPv6 address with a zone as the system's resolver does. An interface name is a valid zone only for
 * link-scope addresses, and a number is valid for all. As in C, the zone is then dropped.
 */
function zoneAddress(text: string): { readonly address: string }[] {
  const [address = "", zone = "", ...more] = text.split("%");
  // Link-local unicast (fe80::/10), or multicast with the scope of a link (ffx2::).
  const linkScope = /^f(e[89ab]|f[0-9a-f]2)/i.test(address);
  const known = /^[0-9]+$/.test(zone) || (linkScope && readInterface(zone) !== null);
  return known && more.length === 0 ? [{ address }] : [];
}

/**
 * Resolves in advance all names that evaluation needs, so that evaluation can be synchronous (spec config 3.4). Names
 * that could identify this node are looked up only if the simpler methods fail.
 * @returns the environment, completed with the answers
 */
export async function resolveNames(
  map: ReadonlyConfigMap,
  environment: ConfigEnvironment,
  service: NameService,
): Promise<ConfigEnvironment> {
  const names = namesToResolve(map);
  let { interfaces } = environment;
  const withoutResolver = { ...environment, resolve: () => [] };
  if (map.keysUnder("nodelist.node.").length > 0 && findLocalNode(map, withoutResolver) === null) {
    for (const { text } of localNodeCandidates(map)) names.add(text);
    interfaces = await Promise.all(
      interfaces.map(async (own): Promise<InterfaceAddress> => {
        return { ...own, hostName: await service.hostName(own.address) };
      }),
    );
  }
  const answers = new Map<string, readonly IpAddress[]>();
  const lookups = [...names].map(async (name) => {
    const addresses = await service.addresses(name);
    answers.set(name, addresses);
  });
  await Promise.all(lookups);
  return { ...environment, interfaces, resolve: (name) => answers.get(name) ?? [] };
}
