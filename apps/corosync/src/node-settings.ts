import { resolve } from "node:path";
import {
  type Configuration,
  findBindAddress,
  knetLinks,
  localInterfaces,
  parseIpAddress,
  ringMembers,
  type ServiceSection,
} from "@corosync/config";
import { type Authkey, AuthkeyError, type CipherName, type HashName } from "@corosync/crypto";
import type { Icmap } from "@corosync/icmap";
import type { CompressionSettings } from "@corosync/knet";
import type { KnetLinks, Member, TotemConfig } from "@corosync/totem";
import { readRingKey } from "./cfg/ring-key.ts";
import { DaemonExit } from "./daemon-exit.ts";
import { EXIT } from "./exit-code.ts";
import { knetCompression } from "./knet-compression.ts";
import { nodeMap } from "./node-map.ts";
import { UNSERVED_SCTP } from "./start-faults.ts";

/** The links and the compression that knet starts with. */
export interface KnetChoice {
  readonly links: KnetLinks;
  readonly compression: CompressionSettings;
}

/** The transport: unicast to each member, multicast or broadcast, or knet links. */
export type TransportChoice = "udpu" | NonNullable<Configuration["multicast"]> | KnetChoice;

/** The settings with which a node's ring and services are started. */
export interface NodeSettings {
  readonly nodeId: number;
  readonly transport: TransportChoice;
  readonly totem: TotemConfig;
  readonly members: readonly Member[];
  /** True if the configuration does not list all members with their node ids. */
  readonly discoverMembers: boolean;
  /** Returns the local address to bind, or null while this machine has no suitable one (spec config 3.7). */
  findBindAddress(): string | null;
  readonly port: number;
  readonly cipher: CipherName;
  readonly hash: HashName;
  /** Null when neither the cipher nor the hash needs a key. */
  readonly key: Authkey | null;
  readonly stateDirectory: string;
  /** Folder of the service sockets, or null for the abstract names of libqb. */
  readonly ipcSocketDirectory: string | null;
  /** The configuration as the node's map has it. */
  readonly map: Icmap;
  /** The packages of services to load. */
  readonly services: readonly ServiceSection[];
}

/**
 * Extracts a node's startup settings from a configuration, and reads the key.
 *
 * @param warn receives problems that do not prevent the daemon from starting
 * @throws DaemonExit 8 when the configuration asks for an unsupported feature, or the key cannot be read
 */
export function nodeSettings(configuration: Configuration, warn: (text: string) => void): NodeSettings {
  const { nodeId, totem, port, crypto, system, cmap } = configuration;
  const wanted = parseIpAddress(configuration.wantedBindAddress ?? "");
  if (wanted === null) {
    throw new DaemonExit(EXIT.configuration, "This node has no address: set its ring0_addr in the nodelist.");
  }
  return {
    nodeId,
    transport: ringTransport(configuration),
    totem,
    members: ringMembers(configuration),
    discoverMembers: !configuration.membersListed,
    // Each knet link waits for its own address while the other links carry the ring.
    findBindAddress: () =>
      configuration.transport === "knet"
        ? wanted.text
        : (findBindAddress(wanted, localInterfaces())?.text ?? null),
    port,
    cipher: crypto.cipher,
    hash: crypto.hash,
    key: ringKey(configuration, warn),
    // The path must be absolute, because the daemon changes into this directory.
    stateDirectory: resolve(system.stateDirectory),
    ipcSocketDirectory: system.ipcSocketDirectory,
    map: nodeMap(cmap),
    services: configuration.services,
  };
}

function ringTransport(configuration: Configuration): TransportChoice {
  const { transport, multicast, links } = configuration;
  if (transport === "udpu") return transport;
  if (multicast !== null) return multicast;
  if (links.some(({ knet }) => knet.transport === "sctp"))
    throw new DaemonExit(EXIT.configuration, UNSERVED_SCTP);
  return { links: knetLinks(configuration), compression: knetCompression(configuration) };
}

function ringKey(configuration: Configuration, warn: (text: string) => void): Authkey | null {
  try {
    return readRingKey(configuration, warn);
  } catch (error) {
    if (!(error instanceof AuthkeyError)) throw error;
    throw new DaemonExit(EXIT.configuration, error.message, { cause: error });
  }
}
