import type { IcmapValue } from "@corosync/icmap";
import type { ReadonlyConfigMap } from "../config-map.ts";
import type { ServiceSection } from "../parser/service-section.ts";
import type { IpFamily } from "./addresses/ip-address.ts";
import type { IpVersion } from "./addresses/name-resolution.ts";
import type { LogSettings } from "./logging.ts";
import type { SystemSettings } from "./system-settings.ts";
import type { CryptoSettings } from "./totem/crypto-settings.ts";
import type { TransportName } from "./totem/totem-draft.ts";
import type { TotemTimers } from "./totem/totem-timers.ts";

/** A node and its address on one link. */
export interface ConfiguredMember {
  readonly nodeId: number;
  /** The node's `name`, or null. */
  readonly name: string | null;
  /**
   * The host name that is looked up again while the node is away. It is null for a fixed address: a numeric one, one
   * from which the node id is derived, and every address of this node or of the udp transport.
   */
  readonly hostName: string | null;
  /** The numeric address. It is null if `hostName` does not resolve, which needs the option `allowUnresolved`. */
  readonly address: string | null;
  readonly family: IpFamily | null;
}

/** One link: the only one of udp and udpu, one of up to eight of knet. */
export interface LinkSettings {
  readonly linkNumber: number;
  /** The numeric address of this node on the link, or null if it has none. */
  readonly localAddress: string | null;
  readonly port: number;
  /** The nodes on the link, in cmap order (spec config 1.5). */
  readonly members: readonly ConfiguredMember[];
  readonly knet: {
    readonly transport: "udp" | "sctp";
    readonly priority: number;
    readonly pingIntervalMs: number;
    /** The ping interval while the link is not up. */
    readonly downPingIntervalMs: number;
    readonly pingTimeoutMs: number;
    readonly pingPrecision: number;
    readonly pongCount: number;
  };
}

/** The destination of multicasts with the udp transport. */
export interface MulticastSettings {
  readonly address: string;
  readonly ttl: number;
  readonly broadcast: boolean;
}

/** A complete, valid configuration. */
export interface Configuration {
  readonly transport: TransportName;
  readonly totem: TotemTimers;
  readonly clusterName: string | null;
  /** The value of `totem.config_version`, or 0 if it is not set. */
  readonly configVersion: bigint;
  readonly nodeId: number;
  /** This node's entry in the nodelist, or null if the file has no nodelist. */
  readonly localNode: {
    /** The node's number in the nodelist. */
    readonly position: number;
    readonly name: string | null;
  } | null;
  /** The nodes on the first link, this one included, in the order of cmap. */
  readonly members: readonly ConfiguredMember[];
  /**
   * Whether a nodelist names all members. Without one, the ring may contain other nodes, and the ids in `members` are
   * provisional until those nodes are heard.
   */
  readonly membersListed: boolean;
  /**
   * The numeric local address that udp and udpu bind (spec config 3.7). It is null if no interface matches, and the
   * daemon then waits for the node's address in the nodelist.
   */
  readonly bindAddress: string | null;
  /**
   * The host or network address from which `bindAddress` was looked up. It is null if the configuration gives this node
   * no address, which C detects only at startup.
   */
  readonly wantedBindAddress: string | null;
  /** The port of the first link. */
  readonly port: number;
  readonly ipVersion: IpVersion;
  /** The differentiated services code point of `totem.ip_dscp`, or 0 for none. */
  readonly dscp: number;
  readonly linkMode: "passive" | "active" | "rr";
  readonly links: readonly LinkSettings[];
  /** The multicast settings, or null unless the transport is udp. */
  readonly multicast: MulticastSettings | null;
  readonly crypto: CryptoSettings;
  readonly logging: LogSettings;
  readonly system: SystemSettings;
  /** The keys of the quorum section, which the quorum service reads. */
  readonly quorum: ReadonlyMap<string, IcmapValue>;
  /** The packages of services to load, in this order. */
  readonly services: readonly ServiceSection[];
  /** The whole configuration as cmap keys, including those that evaluation adds. */
  readonly cmap: ReadonlyConfigMap;
  /** Our own warnings about keys and values that have no effect. MAIN logs them at startup. */
  readonly unusedKeyWarnings: readonly string[];
  /** Our own warnings about settings that put the cluster at risk. They are logged at startup and at each reload. */
  readonly riskWarnings: readonly string[];
  /** Warnings for MAIN to log, in this order. */
  readonly warnings: readonly string[];
}
