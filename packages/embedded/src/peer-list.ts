import { createHash } from "node:crypto";
import { isIPv4, isIPv6, SocketAddress } from "node:net";
import { LINK_DEFAULTS } from "@corosync/support/defaults";

const MAX_PORT = 65_535;
/** The longest list. */
export const PEERS_MAX = 64;
const PEER = /^(?:\[(?<bracketed>[^\]]+)\]|(?<plain>[\w.-]{1,253}))(?::(?<port>\d{1,5}))?$/;

/** An entry of the option `peers`. */
export interface Peer {
  /** `host:port` in a canonical spelling, which identifies the node. */
  readonly name: string;
  /** A host name in lower case, or a numeric address. */
  readonly host: string;
  readonly port: number;
  /** Derived from `name`: 1 to 2^31 - 1. */
  readonly nodeId: number;
}

/**
 * Parses `host`, `host:port`, an IPv6 address, or `[address]:port`.
 * @param option the option to name in an error
 * @throws TypeError
 */
export function parsePeer(text: unknown, option: string): Peer {
  const trimmed = typeof text === "string" ? text.trim() : "";
  const withBrackets = isIPv6(trimmed) ? `[${trimmed}]` : trimmed;
  const { bracketed, plain, port: digits } = PEER.exec(withBrackets)?.groups ?? {};
  const host = bracketed === undefined ? plain?.toLowerCase() : canonicalIPv6(bracketed);
  const port = Number(digits ?? LINK_DEFAULTS.mcastport);
  if (host === undefined || port < 1 || port > MAX_PORT) {
    throw new TypeError(
      `${option}: ${JSON.stringify(text)} is not a host name or address with an optional port. Write it like "web-0.web", "10.0.0.1:5405" or "[fd00::1]:5405".`,
    );
  }
  if (host === "0.0.0.0" || host === "::")
    throw new TypeError(`${option}: other nodes cannot send to ${host}. Use this host's name or address.`);
  const name = isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`;
  return { name, host, port, nodeId: nodeIdOf(name) };
}

/** The first 31 bits of the name's hash. No node may have the id 0. */
function nodeIdOf(name: string): number {
  const digest = createHash("sha256").update(name).digest();
  const first31Bits = digest.readUInt32BE() >>> 1;
  return Math.max(1, first31Bits);
}

/** Whether a host is given by its IP address rather than by a name. */
export function isNumeric(host: string): boolean {
  return isIPv4(host) || isIPv6(host);
}

function canonicalIPv6(address: string): string | undefined {
  return isIPv6(address) && !address.includes("%")
    ? new SocketAddress({ address, family: "ipv6" }).address
    : undefined;
}

/**
 * Parses a list of peers, and sorts it by name.
 * @throws TypeError for an invalid entry; RangeError when there are too many, or two have the same name or node id,
 *   or addresses of different families
 */
export function parsePeers(texts: unknown): readonly Peer[] {
  if (!Array.isArray(texts) || texts.length === 0) {
    throw new TypeError(
      `peers: must be an array of all instances, such as ["web-0.web", "web-1.web", "web-2.web"], but is ${JSON.stringify(texts)}.`,
    );
  }
  if (texts.length > PEERS_MAX)
    throw new RangeError(`peers: has ${texts.length} entries, but a cluster may have at most ${PEERS_MAX}.`);
  const peers = new Map<number, Peer>();
  for (const text of texts) {
    const peer = parsePeer(text, "peers");
    const other = peers.get(peer.nodeId);
    if (other?.name === peer.name)
      throw new RangeError(`peers: ${peer.name} is listed twice. Give each instance its own name or port.`);
    if (other !== undefined) {
      throw new RangeError(
        `peers: ${other.name} and ${peer.name} both get the node id ${peer.nodeId}. Change the name or the port of one of these instances.`,
      );
    }
    peers.set(peer.nodeId, peer);
  }
  const sorted = [...peers.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  const v4 = sorted.find(({ host }) => isIPv4(host));
  const v6 = sorted.find(({ host }) => isIPv6(host));
  if (v4 !== undefined && v6 !== undefined)
    throw new RangeError(
      `peers: ${v4.name} is IPv4, but ${v6.name} is IPv6. Use one address family for all instances.`,
    );
  return sorted;
}
