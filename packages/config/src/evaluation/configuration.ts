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
  /** The node's `name` in the nodelist, or null if it has none. */
  readonly name: string | null;
  /**
   * The node's host name, which the daemon resolves again while the node is absent from the cluster. Null if the
   * address is fixed, which is the case when:
   *
   * - the configured address is numeric;
   * - the node id is derived from the address;
   * - the member is the local node; or
   * - the transport is udp.
   */
  readonly hostName: string | null;
  /**
   * The node's numeric address. Null if `hostName` does not resolve, which is accepted only with the option
   * `allowUnresolved`.
   */
  readonly address: string | null;
  readonly family: IpFamily | null;
}

/**
 * The settings of a link, which is one network path between the nodes. The transports udp and udpu have exactly one
 * link, and knet has up to eight.
 */
export interface LinkSettings {
  readonly linkNumber: number;
  /** The numeric address of this node on the link, or null if it has none. */
  readonly localAddress: string | null;
  readonly port: number;
  /** The nodes that have an address on this link, sorted by the bytes of their configuration keys (spec config 1.5). */
  readonly members: readonly ConfiguredMember[];
  readonly knet: {
    readonly transport: "udp" | "sctp";
    readonly priority: number;
    readonly pingIntervalMs: number;
    /** The interval between pings while the link is not up, in milliseconds. */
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

/** A validated corosync.conf, evaluated for one host, with defaults applied and host names resolved. */
export interface Configuration {
  readonly transport: TransportName;
  readonly totem: TotemTimers;
  readonly clusterName: string | null;
  /** The value of `totem.config_version`, or 0 if it is not set. */
  readonly configVersion: bigint;
  readonly nodeId: number;
  /** This node's entry in the nodelist, or null if the file has no nodelist. */
  readonly localNode: {
    /**
     * The index of this node's section in the nodelist, counted from 0. This is the N in `nodelist.node.N`, not the
     * node id.
     */
    readonly position: number;
    readonly name: string | null;
  } | null;
  /** The nodes on the first link, including the local node, sorted by the bytes of their configuration keys. */
  readonly members: readonly ConfiguredMember[];
  /**
   * True if the file has a nodelist, which names all members. Without a nodelist, the ring may contain nodes that are
   * not in `members`, and the id of another node in `members` is provisional until a packet from that node arrives.
   */
  readonly membersListed: boolean;
  /**
   * The numeric local address to which the transports udp and udpu bind (spec config 3.7). Null if no network interface
   * matches. The daemon then waits until the host has the address that the nodelist gives for this node.
   */
  readonly bindAddress: string | null;
  /**
   * The configured host or network address that was used to find `bindAddress`. Null if the configuration gives this
   * node no address, an error that C Corosync detects only at startup.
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
  /** The service packages that the daemon loads, in the order of loading. */
  readonly services: readonly ServiceSection[];
  /**
   * The whole configuration as dotted keys, as in the daemon's configuration map (cmap). It includes derived keys, such
   * as the timeouts in effect under `runtime.config.totem`.
   */
  readonly cmap: ReadonlyConfigMap;
  /**
   * Warnings about keys and values that have no effect. The daemon logs them at startup; C Corosync does not give these
   * warnings.
   */
  readonly unusedKeyWarnings: readonly string[];
  /**
   * Messages about values that are accepted, but not read as they seem, such as `secauth: On`, which means "off". The
   * daemon logs them as errors at startup and at each reload, and continues; C Corosync does not give these messages.
   */
  readonly valueErrors: readonly string[];
  /**
   * Warnings about settings that put the cluster at risk. The daemon logs them at startup and at each reload; C
   * Corosync does not give these warnings.
   */
  readonly riskWarnings: readonly string[];
  /**
   * Warnings about outdated settings in the `totem` section, and about byte order marks. The daemon logs them in this
   * order, under the subsystem MAIN.
   */
  readonly warnings: readonly string[];
}
