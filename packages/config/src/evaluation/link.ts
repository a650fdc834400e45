import type { IpAddress } from "./ip-address.ts";

/** The values of `totem.transport`. */
export type Transport = "udpu" | "udp" | "knet";

/** The values of `totem.link_mode`. */
export const LINK_MODES: readonly string[] = ["passive", "active", "rr"];

/** The maximum number of links in a cluster (INTERFACE_MAX). */
export const MAX_LINKS = 8;
/** The maximum number of nodes in a cluster (PROCESSOR_COUNT_MAX). */
export const MAX_MEMBERS = 384;
export const DEFAULT_PORT = 5405;
export const DEFAULT_PING_PRECISION = 2048;
export const DEFAULT_PONG_COUNT = 2;

/** A node's address on a link. */
export interface LinkMember {
  readonly nodeId: number;
  readonly position: number;
  readonly address: IpAddress;
}

/** The settings of one link, while they are put together. */
export class Link {
  configured = false;
  /** Decides the interface: `bindnetaddr`, which a nodelist overrides with the node's address. */
  bindAddress: IpAddress | null = null;
  localAddress: IpAddress | null = null;
  multicastAddress: IpAddress | null = null;
  port = 0;
  ttl = 0;
  knetTransport: "udp" | "sctp" = "udp";
  priority = 0;
  pingIntervalMs = 0;
  pingTimeoutMs = 0;
  pingPrecision = 0;
  pongCount = 0;
  members: LinkMember[] = [];

  constructor(readonly linkNumber: number) {}

  /** Replaces missing or zero values with defaults. It is called for links on which this node has an address. */
  fillDefaults(): void {
    this.priority ||= 1;
    this.pingPrecision ||= DEFAULT_PING_PRECISION;
    this.pongCount ||= DEFAULT_PONG_COUNT;
    this.port ||= DEFAULT_PORT + this.linkNumber;
  }
}

export function newLinks(): Link[] {
  return Array.from({ length: MAX_LINKS }, (_, linkNumber) => new Link(linkNumber));
}
