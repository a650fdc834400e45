import type { KeyFlaw } from "@corosync/crypto/internal";
import { LINK_DEFAULTS, MAX_LINKS, TOTEM_DEFAULTS } from "@corosync/support/defaults";
import { PARSE_ERROR_PREFIX } from "../../config-error.ts";
import type { ConfigMap, ReadonlyConfigMap } from "../../config-map.ts";
import { type IpAddress, parseIpAddress } from "../addresses/ip-address.ts";
import { type IpVersion, resolveAddress } from "../addresses/name-resolution.ts";
import type { ConfigEnvironment } from "../environment.ts";
import { ringKeys } from "../node-keys.ts";
import { totemError } from "./totem-errors.ts";
import type { WarningKind } from "./totem-warnings.ts";

/**
 * Totem's configuration while it is being read. Each step fills in more of it. The steps keep the order of the C daemon,
 * because that decides which error a file gets, and `read-totem.ts` alone runs them.
 */
export class TotemDraft {
  readonly links: readonly Link[] = newLinks();
  readonly ipVersion: IpVersion;
  nodeId = NO_NODE_ID;
  /** Whether a link that has been read has `broadcast: yes`. As in C, it applies to the whole ring. */
  broadcast = false;
  /** The kinds of warnings found. Each is reported once when reading is done. */
  readonly warnings = new Set<WarningKind>();
  /** What is wrong with the key in the key file, if that file is used. */
  keyFileFlaw: KeyFlaw | null = null;

  constructor(
    readonly map: ConfigMap,
    readonly environment: ConfigEnvironment,
    readonly transport: TransportName,
    /** Whether this is a 2.x file without a nodelist, whose members discover each other. */
    readonly withoutNodelist: boolean,
    /** Whether another node's host name may have no address. */
    readonly allowUnresolved: boolean,
  ) {
    this.ipVersion = ipVersion(map, transport, withoutNodelist);
  }

  get configuredLinks(): readonly Link[] {
    return this.links.filter(({ configured }) => configured);
  }

  /** @throws ConfigError if there is no link with that number */
  link(linkNumber: number): Link {
    const link = this.links[linkNumber];
    if (link !== undefined) return link;
    const max = MAX_LINKS - 1;
    const relatedKeys = [
      ...ringKeys(this.map, linkNumber),
      ...this.map.keysUnder(`totem.interface.${linkNumber}.`),
    ];
    const message = `A link number must be between 0 and ${max}, but is ${linkNumber}`;
    const details = { value: String(linkNumber), relatedKeys, min: 0, max };
    throw totemError("link-number-too-large", message, details, PARSE_ERROR_PREFIX);
  }

  /**
   * Resolves the name or address under a key.
   * @param role the C daemon's term for the address in its message
   * @throws ConfigError if it cannot be resolved
   */
  resolve(key: string, role: "node" | "bindnet" | "mcast"): IpAddress {
    const { map } = this;
    const value = map.string(key) ?? "";
    const address = resolveAddress(value, this.ipVersion, this.environment);
    if (address !== null) return address;
    // A bindnetaddr that is not from the file is a copy of this node's address in the nodelist.
    const isCopy = map.position(key) === undefined;
    const original = isCopy ? ringKeys(map).find((one) => map.string(one) === value) : key;
    throw totemError("unresolved-address", `Cannot resolve ${role} address '${value}'`, {
      key: original ?? key,
      value,
    });
  }
}

/** Returns `totem.ip_version`, which the parser has checked, or its default. */
export function ipVersion(map: ReadonlyConfigMap, transport: string, withoutNodelist: boolean): IpVersion {
  const configured = map.string("totem.ip_version") as IpVersion | undefined;
  if (configured !== undefined) return configured;
  if (transport !== "udp") return TOTEM_DEFAULTS.ip_version;
  if (!withoutNodelist) return "ipv4";
  // The IPv6 example in C's corosync_overview(8) sets no ip_version.
  return parseIpAddress(map.string("totem.interface.0.bindnetaddr") ?? "")?.family ?? "ipv4";
}

/** The values of `totem.transport`. */
export type TransportName = "udpu" | "udp" | "knet";

/** The values of `totem.link_mode`. */
export const LINK_MODES: readonly string[] = ["passive", "active", "rr"];

/** The id of a node that has none yet. A `nodeid: 0` in the file means the same. */
export const NO_NODE_ID = 0;
/** A numeric setting of a link that is not configured. As in C, a 0 in the file cannot be told from it. */
export const UNSET = 0;
/** The maximum number of nodes in a cluster (PROCESSOR_COUNT_MAX). */
export const MAX_MEMBERS = 384;

/** A node's address on a link. */
export interface LinkMember {
  readonly nodeId: number;
  readonly position: number;
  /** The name that is looked up again while the node is away. */
  readonly hostName?: string;
  /** Null if `hostName` does not resolve. */
  readonly address: IpAddress | null;
}

/** The settings of one link, while they are put together. */
export class Link {
  /** Whether the link is in use, because an interface section or a node names it. */
  configured = false;
  /** Decides the interface: `bindnetaddr`, which a nodelist overrides with the node's address. */
  bindAddress: IpAddress | null = null;
  localAddress: IpAddress | null = null;
  multicastAddress: IpAddress | null = null;
  port = UNSET;
  ttl = UNSET;
  knetTransport: "udp" | "sctp" = LINK_DEFAULTS.knet_transport;
  priority = UNSET;
  pingIntervalMs = UNSET;
  pingTimeoutMs = UNSET;
  pingPrecision = UNSET;
  pongCount = UNSET;
  members: LinkMember[] = [];

  constructor(readonly linkNumber: number) {}

  /** Replaces missing or zero values with defaults. It is called for links on which this node has an address. */
  fillDefaults(): void {
    this.priority ||= LINK_DEFAULTS.knet_link_priority;
    this.pingPrecision ||= LINK_DEFAULTS.knet_ping_precision;
    this.pongCount ||= LINK_DEFAULTS.knet_pong_count;
    this.port ||= LINK_DEFAULTS.mcastport + this.linkNumber;
  }
}

function newLinks(): Link[] {
  return Array.from({ length: MAX_LINKS }, (_, linkNumber) => new Link(linkNumber));
}
