import { stringBytes } from "@corosync/icmap/internal";
import { LINK_DEFAULTS } from "@corosync/support/defaults";
import { invalidChoice } from "../../config-error.ts";
import type { ConfigMap } from "../../config-map.ts";
import { type IpAddress, type IpFamily, ipAddress, ipv6BytesOfGroups } from "../addresses/ip-address.ts";
import { ringAddresses } from "../node-keys.ts";
import { type Link, MAX_MEMBERS, NO_NODE_ID, type TotemDraft, UNSET } from "./totem-draft.ts";
import { totemError } from "./totem-errors.ts";

/** An automatic multicast address is in 239.192.0.0/16 or ff15::/112. */
const IPV4_GROUP_PREFIX = [239, 192];
const IPV6_GROUP_PREFIX = [0xff15, 0, 0, 0, 0, 0, 0];
const MULTICAST_FIRST_OCTET = { min: 224, max: 239 };
const U16_MASK = 0xffff;
const LINK_KEY = /^totem\.interface\.(?<number>[^.]+)\.(?<name>.+)$/;

/**
 * Gives each link of this node its `bindnetaddr` from the nodelist, which wins over a configured one
 * (spec config 3.4).
 */
export function bindLinksFromNodelist(map: ConfigMap, localPosition: number): void {
  for (const { linkNumber, address } of ringAddresses(map, localPosition)) {
    map.setString(`totem.interface.${linkNumber}.bindnetaddr`, address);
  }
}

/**
 * Reads the links that have any key under `totem.interface` (spec config 3.4, "link table").
 * @throws ConfigError of step "totem"
 */
export function readInterfaceLinks(draft: TotemDraft): void {
  for (const key of draft.map.keysUnder("totem.interface.")) {
    const { number, name } = LINK_KEY.exec(key)?.groups ?? {};
    if (number === undefined) continue;
    // With udp, a link exists only if it has an address to bind.
    if (draft.transport === "udp" && name !== "bindnetaddr") continue;
    const link = draft.link(linkNumber(number));
    // The first key of a link causes the whole link to be read.
    if (!link.configured) readLink(draft, link);
  }
  // Whichever link has asked for it, C broadcasts on link 0.
  if (draft.broadcast) {
    draft.link(0).multicastAddress = ipAddress(Uint8Array.of(255, 255, 255, 255));
  }
  if (draft.transport === "udp") publishMulticast(draft);
}

/** Parses like C's atoi: text that is not a number gives link 0, and a negative number becomes far too large. */
function linkNumber(text: string): number {
  const signed = Number.parseInt(text, 10) || 0;
  const unsigned = signed >>> 0;
  return unsigned;
}

function readLink(draft: TotemDraft, link: Link): void {
  const { map } = draft;
  const prefix = `totem.interface.${link.linkNumber}.`;
  const bindKey = `${prefix}bindnetaddr`;
  if (map.string(bindKey) !== undefined) link.bindAddress = draft.resolve(bindKey, "bindnet");
  readMulticast(draft, link, prefix);
  if (map.string(`${prefix}broadcast`) === "yes") draft.broadcast = true;

  link.port = map.number(`${prefix}mcastport`, "u16") ?? defaultPort(link.linkNumber, draft.broadcast);
  link.ttl = map.number(`${prefix}ttl`, "u8") ?? LINK_DEFAULTS.ttl;
  const knetTransport = map.string(`${prefix}knet_transport`) ?? LINK_DEFAULTS.knet_transport;
  if (knetTransport !== "udp" && knetTransport !== "sctp") {
    const allowed = ["udp", "sctp"];
    throw totemError("invalid-choice", invalidChoice("knet_transport", knetTransport, allowed), {
      key: `${prefix}knet_transport`,
      value: knetTransport,
      allowed,
    });
  }
  link.knetTransport = knetTransport;
  link.configured = true;
  link.priority = map.number(`${prefix}knet_link_priority`, "u8") ?? LINK_DEFAULTS.knet_link_priority;
  link.pingIntervalMs = map.number(`${prefix}knet_ping_interval`, "u32") ?? UNSET;
  link.pingTimeoutMs = map.number(`${prefix}knet_ping_timeout`, "u32") ?? UNSET;
  link.pingPrecision = map.number(`${prefix}knet_ping_precision`, "u32") ?? LINK_DEFAULTS.knet_ping_precision;
  link.pongCount = map.number(`${prefix}knet_pong_count`, "u32") ?? LINK_DEFAULTS.knet_pong_count;
  readMembers(draft, link, prefix);
}

/** @param broadcast whether this link or one before it has `broadcast: yes` */
export function defaultPort(linkNumber: number, broadcast: boolean): number {
  return LINK_DEFAULTS.mcastport + linkNumber * (broadcast ? 2 : 1);
}

function readMulticast(draft: TotemDraft, link: Link, prefix: string): void {
  const key = `${prefix}mcastaddr`;
  if (draft.map.string(key) !== undefined) {
    link.multicastAddress = draft.resolve(key, "mcast");
    return;
  }
  const clusterName = draft.map.get("totem.cluster_name");
  if (draft.transport !== "udp" || clusterName === undefined) return;
  const family = draft.link(0).bindAddress?.family ?? "ipv4";
  link.multicastAddress = automaticMulticastAddress(stringBytes(clusterName), link.linkNumber, family);
}

/** The `member` sections of 2.x, which count only where there is no nodelist. */
function readMembers(draft: TotemDraft, link: Link, prefix: string): void {
  const { map } = draft;
  const keys = map.keysUnder(`${prefix}member.`);
  if (keys.length === 0) return;
  if (map.string("nodelist.node.0.ring0_addr") !== undefined) {
    draft.warnings.add("membersIgnored");
    return;
  }
  draft.warnings.add("membersDeprecated");
  if (keys.length > MAX_MEMBERS)
    throw totemError("too-many-nodes", `Link ${link.linkNumber} has more than ${MAX_MEMBERS} members`, {
      max: MAX_MEMBERS,
    });
  link.members = keys.map((key, position) => {
    return { nodeId: NO_NODE_ID, position, address: draft.resolve(key, "node") };
  });
}

/** Writes default multicast addresses and ports into the map, for udp only (spec config 3.6). */
function publishMulticast({ map, configuredLinks }: TotemDraft): void {
  for (const { linkNumber, multicastAddress, port } of configuredLinks) {
    const prefix = `totem.interface.${linkNumber}.`;
    if (map.string(`${prefix}mcastaddr`) === undefined && multicastAddress !== null) {
      map.setString(`${prefix}mcastaddr`, multicastAddress.text);
    }
    if (map.number(`${prefix}mcastport`, "u16") === undefined) {
      map.setNumber(`${prefix}mcastport`, "u16", port);
    }
  }
}

/**
 * The multicast address of a cluster that configures none (spec config 3.6).
 * @param clusterName C adds up its bytes as signed chars
 */
export function automaticMulticastAddress(
  clusterName: Uint8Array,
  linkNumber: number,
  family: IpFamily,
): IpAddress {
  let sum = 0;
  for (const signedByte of Int8Array.from(clusterName)) sum = (2 * sum + signedByte) & U16_MASK;
  const id = (sum + linkNumber) & U16_MASK;
  if (family === "ipv6") return ipAddress(ipv6BytesOfGroups([...IPV6_GROUP_PREFIX, id]));
  const highByte = id >> 8;
  // C uses "% 0xFF", so the last byte is never 255.
  const lowByte = id % 0xff;
  return ipAddress(Uint8Array.of(...IPV4_GROUP_PREFIX, highByte, lowByte));
}

/** Whether this is a multicast address. As in C, any IPv6 address is accepted. */
export function isMulticastAddress(address: IpAddress): boolean {
  if (address.family === "ipv6") return true;
  const firstOctet = address.bytes[0]!;
  return firstOctet >= MULTICAST_FIRST_OCTET.min && firstOctet <= MULTICAST_FIRST_OCTET.max;
}
