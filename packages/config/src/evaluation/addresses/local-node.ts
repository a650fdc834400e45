import type { ReadonlyConfigMap } from "../../config-map.ts";
import type { ConfigEnvironment } from "../environment.ts";
import { isRingAddress, nodeKeys } from "../node-keys.ts";
import { sameAddress } from "./ip-address.ts";
import { allAddresses } from "./name-resolution.ts";

/** A name or address by which a node may be recognized as this machine. */
interface Candidate {
  readonly key: string;
  readonly position: number;
  readonly text: string;
}

/**
 * Returns the position of this machine in the nodelist, or null. The names and `ring0_addr` of the nodes are compared
 * with the host name and the interfaces in several ways, and the first match wins (spec config 3.4).
 */
export function findLocalNode(map: ReadonlyConfigMap, environment: ConfigEnvironment): number | null {
  const candidates = localNodeCandidates(map);
  return (
    byHostName(candidates, environment.hostName) ??
    byInterface(candidates, environment) ??
    byResolution(candidates, environment)
  );
}

/**
 * Returns the position of the one node that has an address of this machine on any link, or null. C looks only at link
 * 0, so it cannot start while that address is missing, as when a network manager removes it with the carrier.
 */
export function findLocalNodeOnAnyLink(
  map: ReadonlyConfigMap,
  environment: ConfigEnvironment,
): number | null {
  const positions = new Set<number>();
  for (const { key, position, name } of nodeKeys(map)) {
    const text = isRingAddress(name) ? map.string(key) : undefined;
    if (text !== undefined && isOwn(text, environment)) positions.add(position);
  }
  const [first = null] = positions;
  return positions.size === 1 ? first : null;
}

/** Returns the position of the node that a host name selects, whatever the addresses are, or null. */
export function findNodeByHostName(map: ReadonlyConfigMap, hostName: string): number | null {
  return byHostName(localNodeCandidates(map), hostName);
}

/** The names and first addresses of all nodes, in the order in which they are tried. */
export function localNodeCandidates(map: ReadonlyConfigMap): readonly Candidate[] {
  const candidates: Candidate[] = [];
  for (const { key, position, name } of nodeKeys(map)) {
    const text = name === "name" || name === "ring0_addr" ? map.string(key) : undefined;
    if (text !== undefined) candidates.push({ key, position, text });
  }
  return candidates;
}

function positionOf(candidates: readonly Candidate[], name: string): number | null {
  return candidates.find(({ text }) => text === name)?.position ?? null;
}

/** Tries the host name, dropping one label at a time from its end, and finally compares only first labels. */
function byHostName(candidates: readonly Candidate[], hostName: string): number | null {
  let name = hostName;
  for (;;) {
    const found = positionOf(candidates, name);
    if (found !== null) return found;
    const dot = name.lastIndexOf(".");
    if (dot === -1) break;
    name = name.slice(0, dot);
  }
  const labels = candidates.map((candidate) => ({ ...candidate, text: firstLabel(candidate.text) }));
  return positionOf(labels, name);
}

function byInterface(candidates: readonly Candidate[], environment: ConfigEnvironment): number | null {
  for (const { address, hostName: name } of environment.interfaces) {
    const spellings = name === null ? [address.text] : [name, firstLabel(name), address.text];
    for (const spelling of spellings) {
      const found = positionOf(candidates, spelling);
      if (found !== null) return found;
    }
  }
  return null;
}

function byResolution(candidates: readonly Candidate[], environment: ConfigEnvironment): number | null {
  return candidates.find(({ text }) => isOwn(text, environment))?.position ?? null;
}

function isOwn(text: string, environment: ConfigEnvironment): boolean {
  return allAddresses(text, environment).some((found) =>
    environment.interfaces.some(({ address }) => sameAddress(address, found)),
  );
}

function firstLabel(name: string): string {
  const dot = name.indexOf(".");
  return dot === -1 ? name : name.slice(0, dot);
}
